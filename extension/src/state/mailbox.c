/*
 * state/mailbox.c
 *		Requests of SQL sessions to the node worker.
 *
 * Each slot belongs to one side at a time, as its state says; the worker never
 * waits for a session, and a session never for the worker to let go of a slot.
 */
#include "postgres.h"

#include "base/compat.h"

#include <signal.h>

#include "miscadmin.h"
#include "storage/latch.h"
#include "storage/proc.h"

#include "base/clock.h"
#include "base/shared_text.h"
#include "base/text.h"
#include "state/mailbox.h"
#include "state/shared_memory.h"
#include "state/wake.h"

#define EXPIRES_AFTER_MS 5000

static struct
{
	pg_atomic_uint64 next_id;
	pg_atomic_uint64 posted;   /* how many requests were put into slots */
	pg_atomic_uint64 canceled; /* the last request whose statement was canceled; 0 when the worker knows */
	PgrRequest slots[PGR_MAILBOX_SLOTS];
} *mailbox = NULL;

void
pgr_mailbox_init(void)
{
	mailbox = pgr_shared_part(sizeof(*mailbox));
	pg_atomic_init_u64(&mailbox->next_id, 1);
}

static bool
move(PgrRequest *request, PgrRequestState from, PgrRequestState to)
{
	uint32 expected = from;

	return pg_atomic_compare_exchange_u32(&request->state, &expected, to);
}

/* A free slot, or one whose session died without freeing it. */
static PgrRequest *
claim(int64 expires_ms)
{
	int64 now = pgr_now_ms();

	for (int i = 0; i < PGR_MAILBOX_SLOTS; i++)
	{
		PgrRequest *request = &mailbox->slots[i];
		uint32 state = pg_atomic_read_u32(&request->state);

		/* While a session writes the slot, expires_ms may still be that of the request before. */
		pg_read_barrier();
		if (state == PGR_REQUEST_WRITING || state == PGR_REQUEST_HELD || state == PGR_REQUEST_WITHDRAWN)
			continue;
		if (state != PGR_REQUEST_FREE &&
			(now < (int64) pg_atomic_read_u64(&request->expires_ms) || kill(request->asker_pid, 0) == 0))
			continue;
		if (!move(request, (PgrRequestState) state, PGR_REQUEST_WRITING))
			continue;
		pg_atomic_write_u64(&request->expires_ms, (uint64) expires_ms);
		return request;
	}
	return NULL;
}

/* False: the request does not fit into its slot. */
static bool
post(PgrRequest *request, const char *verb, int n_arguments, const char **arguments)
{
	size_t at = 0;

	if (n_arguments > PGR_ARGUMENTS_MAX || strlen(verb) >= sizeof(request->verb))
		return false;
	strlcpy(request->verb, verb, sizeof(request->verb));
	for (int i = 0; i < n_arguments; i++)
	{
		size_t size = strlen(arguments[i]) + 1;

		if (size > sizeof(request->arguments) - at)
			return false;
		memcpy(request->arguments + at, arguments[i], size);
		at += size;
	}
	request->n_arguments = n_arguments;
	request->arguments_size = at;
	request->asker = (int) (MyProc - ProcGlobal->allProcs);
	request->asker_pid = MyProcPid;
	request->id = pg_atomic_fetch_add_u64(&mailbox->next_id, 1);
	request->reply[0] = '\0';
	request->ok = false;
	pg_write_barrier();
	pg_atomic_write_u32(&request->state, PGR_REQUEST_POSTED);
	pg_atomic_fetch_add_u64(&mailbox->posted, 1);
	pgr_worker_wake();
	return true;
}

static bool
wait_for_answer(PgrRequest *request, int64 until)
{
	uint32 stale = pg_atomic_read_u32(&request->notice_version);
	char told[PGR_NOTICE_SIZE] = "";
	char notice[PGR_NOTICE_SIZE];

	while (pg_atomic_read_u32(&request->state) != PGR_REQUEST_ANSWERED)
	{
		int64 now = pgr_now_ms();

		if (now >= until)
			return false;
		if (pg_atomic_read_u32(&request->notice_version) != stale &&
			pgr_shared_text_copy(&request->notice_version, notice, request->notice, sizeof(notice)) &&
			strcmp(notice, told) != 0)
		{
			strlcpy(told, notice, sizeof(told));
			ereport(NOTICE, (errmsg("%s", told)));
		}
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, (long) Min(until - now, 1000),
						 PG_WAIT_EXTENSION);
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
	}
	pg_read_barrier();
	return true;
}

/* Each move is a barrier: this session is done with the slot before the next one fills it. */
static void
leave(PgrRequest *request)
{
	PgrRequestState state;

	do
		state = pg_atomic_read_u32(&request->state);
	while (!move(request, state, state == PGR_REQUEST_HELD ? PGR_REQUEST_WITHDRAWN : PGR_REQUEST_FREE));
}

/* A conflict with recovery, which the handover itself may cause, is no cancel: it has another code. */
static void
leave_after_error(PgrRequest *failed)
{
	uint64 id = failed->id;

	leave(failed);
	if (geterrcode() != ERRCODE_QUERY_CANCELED)
		return;
	pg_atomic_write_u64(&mailbox->canceled, id);
	pgr_worker_wake();
}

bool
pgr_mailbox_ask(const char *verb, int n_arguments, const char **arguments, int timeout_ms, char *reply, size_t size)
{
	int64 until = pgr_now_ms() + timeout_ms;
	PgrRequest *request = claim(until + EXPIRES_AFTER_MS);
	volatile bool ok = false;

	if (request == NULL)
		return pgr_fail(reply, size, "too many requests are waiting for the node worker; try again");
	PG_TRY();
	{
		if (!post(request, verb, n_arguments, arguments))
			strlcpy(reply, "the request is too long", size);
		else if (!wait_for_answer(request, until))
			snprintf(reply, size,
					 "the node worker gave no answer within %d ms; the request may still take effect, see "
					 "pg_replica.status()",
					 timeout_ms);
		else
		{
			ok = request->ok;
			strlcpy(reply, request->reply, size);
		}
	}
	PG_CATCH();
	{
		leave_after_error(request);
		PG_RE_THROW();
	}
	PG_END_TRY();
	leave(request);
	return ok;
}

static void
let_go(PgrRequest *request, PgrRequestState state)
{
	if (!move(request, PGR_REQUEST_HELD, state))
		(void) move(request, PGR_REQUEST_WITHDRAWN, PGR_REQUEST_FREE);
}

PgrRequest *
pgr_mailbox_take(void)
{
	static PgrRequest copy;
	static uint64 seen = 0;
	uint64 posted = pg_atomic_read_u64(&mailbox->posted);

	/* The slots are large; usually there is no new request. */
	if (posted == seen)
		return NULL;
	pg_read_barrier();
	for (int i = 0; i < PGR_MAILBOX_SLOTS; i++)
	{
		PgrRequest *request = &mailbox->slots[i];

		if (pg_atomic_read_u32(&request->state) == PGR_REQUEST_POSTED &&
			move(request, PGR_REQUEST_POSTED, PGR_REQUEST_HELD))
		{
			copy.id = request->id;
			copy.n_arguments = request->n_arguments;
			strlcpy(copy.verb, request->verb, sizeof(copy.verb));
			memcpy(copy.arguments, request->arguments, request->arguments_size);
			let_go(request, PGR_REQUEST_TAKEN);
			return &copy;
		}
	}
	seen = posted;
	return NULL;
}

static void
answer(PgrRequest *request, bool ok, const char *text)
{
	int asker;

	if (!move(request, PGR_REQUEST_TAKEN, PGR_REQUEST_HELD))
		return;
	asker = request->asker;
	strlcpy(request->reply, text, sizeof(request->reply));
	request->ok = ok;
	let_go(request, PGR_REQUEST_ANSWERED);
	SetLatch(&ProcGlobal->allProcs[asker].procLatch);
}

void
pgr_mailbox_answer(uint64 id, bool ok, const char *text)
{
	for (int i = 0; i < PGR_MAILBOX_SLOTS; i++)
	{
		PgrRequest *request = &mailbox->slots[i];

		if (pg_atomic_read_u32(&request->state) == PGR_REQUEST_TAKEN && request->id == id)
			answer(request, ok, text);
	}
}

void
pgr_mailbox_notice(uint64 id, const char *text)
{
	for (int i = 0; i < PGR_MAILBOX_SLOTS; i++)
	{
		PgrRequest *request = &mailbox->slots[i];

		if (request->id != id || !move(request, PGR_REQUEST_TAKEN, PGR_REQUEST_HELD))
			continue;
		pgr_shared_text_begin(&request->notice_version);
		strlcpy(request->notice, text, sizeof(request->notice));
		pgr_shared_text_end(&request->notice_version);
		let_go(request, PGR_REQUEST_TAKEN);
	}
}

uint64
pgr_mailbox_take_canceled(void)
{
	return pg_atomic_exchange_u64(&mailbox->canceled, 0);
}

bool
pgr_mailbox_owes_answer(void)
{
	int64 now = pgr_now_ms();

	for (int i = 0; i < PGR_MAILBOX_SLOTS; i++)
	{
		PgrRequest *request = &mailbox->slots[i];
		PGPROC *asker = &ProcGlobal->allProcs[request->asker];

		/* The answer is sent when the session waits for what its client says next. */
		if (now < (int64) pg_atomic_read_u64(&request->expires_ms) && asker->databaseId != InvalidOid &&
			kill(request->asker_pid, 0) == 0 &&
			(pg_atomic_read_u32(&request->state) != PGR_REQUEST_FREE ||
			 asker->wait_event_info != WAIT_EVENT_CLIENT_READ))
			return true;
	}
	return false;
}

bool
pgr_mailbox_has_request_of(int asker)
{
	for (int i = 0; i < PGR_MAILBOX_SLOTS; i++)
		if (pg_atomic_read_u32(&mailbox->slots[i].state) == PGR_REQUEST_TAKEN && mailbox->slots[i].asker == asker)
			return true;
	return false;
}

void
pgr_mailbox_disown(void)
{
	const char *text = "the node worker started anew before it answered; see pg_replica.status() before asking again";

	for (int i = 0; i < PGR_MAILBOX_SLOTS; i++)
	{
		PgrRequest *request = &mailbox->slots[i];

		let_go(request, PGR_REQUEST_TAKEN);
		answer(request, false, text);
	}
}
