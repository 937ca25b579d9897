/*
 * memory_order_test.c
 *		The lease (P2, A5), shared texts, the published tables and the mailbox
 *		have the barriers that arm64 needs.
 *
 * A plain program: it has these files of the host inside, and runs them on the
 * model of weak_memory.h.  See run.sh beside it.
 */
#include "postgres.h"

#include "base/compat.h"

#include <limits.h>

#include "miscadmin.h"

#include "base/clock.h"
#include "check.h"
#include "weak_memory.h"

/* The model sees neither Postgres's assembler code nor what libc does, so these take their places. */
#undef pg_read_barrier
#undef pg_write_barrier
#undef pg_memory_barrier
#define pg_read_barrier() weak_barrier(WEAK_READ)
#define pg_write_barrier() weak_barrier(WEAK_WRITE)
#define pg_memory_barrier() weak_barrier(WEAK_FULL)

/* Gives the atomic variable the value "new", which may depend on "old"; and returns the old one. */
#define UPDATE(variable, new)      \
	({                             \
		uint64 old;                \
		weak_atomic_begin();       \
		old = (variable)->value;   \
		(variable)->value = (new); \
		weak_atomic_end();         \
		old;                       \
	})
#define pg_atomic_fetch_add_u32(variable, n) UPDATE(variable, old + (n))
#define pg_atomic_fetch_add_u64(variable, n) UPDATE(variable, old + (n))
#define pg_atomic_exchange_u32(variable, new) UPDATE(variable, new)
#define pg_atomic_compare_exchange_u32(variable, expected, new) \
	(UPDATE(variable, old == *(expected) ? (new) : old) == *(expected))

static void
copy_bytes(void *to, const void *from, size_t size)
{
	for (size_t i = 0; i < size; i++)
		((char *) to)[i] = ((const char *) from)[i];
}

static void
copy_text(char *to, const char *from)
{
	while ((*to++ = *from++) != '\0')
		;
}

#undef memcpy
#undef strlcpy
#define memcpy copy_bytes
#define strlcpy(to, from, size) copy_text(to, from)

static PGPROC procs[WEAK_PROCESSES];
static PROC_HDR proc_header = {.allProcs = procs};
static uint8 page_copy[128 * 1024];

#define ProcGlobal (&proc_header)
#define MyProc (&procs[weak_me()])
#define MyLatch (&MyProc->procLatch)
#define MyProcPid weak_me()
#define WaitLatch(...) weak_sleep()
#define ResetLatch(latch)
#define SetLatch(latch) weak_wake((int) (((char *) (latch) - (char *) procs) / sizeof(PGPROC)))
#define pg_usleep(microseconds) weak_pause()
#define kill(pid, signal) (-1) /* the session that had a slot before is gone */
#define palloc(size) page_copy
#define pfree(pointer)
#define geterrcode() 0
#define pgr_now_ms() ((int64) 1000)
#define pgr_now_ns() ((int64) 1000000000)
#undef CHECK_FOR_INTERRUPTS
#define CHECK_FOR_INTERRUPTS()
#undef ereport
#define ereport(...) abort()

#include "../src/base/shared_text.c"
#include "../src/fence/fence.c"
#include "../src/fence/lease.c"
#include "../src/state/mailbox.c"
#include "../src/state/published_tables.c"

#define REQUIRE(condition) weak_require(condition, #condition)
#define LATER_MS 2000
#define WORKER 0

int pgr_election_timeout = 1000;

void *
pgr_shared_part(size_t size)
{
	return weak_shared(size);
}

/* A session that waits for the lease looks again and again here. */
void
pgr_sleepers_expect(PgrNews news)
{
}

void
pgr_sleepers_sleep(int64 limit_ms, uint32 wait_event)
{
	weak_pause();
}

void
pgr_sleepers_wake(PgrNews news)
{
}

void
pgr_worker_wake(void)
{
	weak_wake(WORKER);
}

/* ---- the lease ------------------------------------------------------ */

/* Stands for the position up to which WAL is flushed. */
static volatile int *flushed;
static bool acknowledged, left_out;

static void
begin_open(void)
{
	pgr_lease_init();
	pgr_fence_set_lease(LATER_MS, 1, NULL, false);
	flushed = weak_shared(sizeof(int));
	acknowledged = left_out = false;
}

static void
close_and_report(void)
{
	pgr_fence_set_lease(0, 1, NULL, false);
	left_out = *flushed == 0;
	REQUIRE(!(acknowledged && left_out));
}

static void
flush_and_acknowledge(void)
{
	*flushed = 1;
	acknowledged = is_still_open();
	REQUIRE(!(acknowledged && left_out));
}

static void
open_with_quorum(void)
{
	pgr_fence_set_lease(LATER_MS, 7, NULL, true);
}

static void
look_at_rule(void)
{
	if (pgr_fence_is_open())
		REQUIRE(pg_atomic_read_u32(&pgr_fence->quorum) == 1 && pg_atomic_read_u64(&pgr_fence->term) == 7);
}

/* ---- shared texts and published tables ------------------------------- */

static void
write_texts(void)
{
	for (char letter = 'a'; letter <= 'b'; letter++)
	{
		pgr_shared_text_begin(&pgr_fence->why_version);
		pgr_fence->why[0] = pgr_fence->why[1] = letter;
		pgr_shared_text_end(&pgr_fence->why_version);
	}
}

static void
read_text(void)
{
	char text[2];

	if (pgr_shared_text_copy(&pgr_fence->why_version, text, pgr_fence->why, sizeof(text)))
		REQUIRE(text[0] == text[1]);
}

/* Each byte of a page is the page's length. */
static void
publish_pages(void)
{
	pgr_published_write(pgr_published, (const uint8 *) "\2\2", 2);
	pgr_published_write(pgr_published, (const uint8 *) "\3\3\3", 3);
}

static void
read_page(void)
{
	int32 length;
	uint8 *page = pgr_published_read(pgr_published, &length);

	for (int i = 0; page != NULL && i < length; i++)
		REQUIRE(page[i] == length);
}

/* ---- the mailbox ---------------------------------------------------- */

static void
begin_mailbox(void)
{
	pgr_mailbox_init();
	/* The worker remembers the count of the last run. */
	(void) pgr_mailbox_take();
	weak_owned(mailbox->slots[0].verb, &mailbox->slots[1]);
}

/* The answer to a request is its verb. */
static void
answer_two(void)
{
	for (int answered = 0; answered < 2;)
	{
		PgrRequest *slot = pgr_mailbox_take();

		if (slot == NULL)
			weak_sleep();
		else
		{
			pgr_mailbox_answer(slot->id, true, slot->verb);
			answered++;
		}
	}
}

static void
ask(void)
{
	char verb[2] = {'0' + weak_me()};
	char reply[PGR_REPLY_SIZE];

	REQUIRE(pgr_mailbox_ask(verb, 0, NULL, LATER_MS, reply, sizeof(reply)) && reply[0] == verb[0]);
}

/* This session has no patience: it leaves as soon as it has asked, unless the answer is there already. */
static void
ask_and_withdraw(void)
{
	char reply[PGR_REPLY_SIZE];

	if (pgr_mailbox_ask("w", 0, NULL, 0, reply, sizeof(reply)))
		REQUIRE(reply[0] == 'w');
}

static void
answer_until_the_patient_one(void)
{
	for (char verb = 'w'; verb == 'w';)
	{
		PgrRequest *request = pgr_mailbox_take();

		if (request == NULL)
			weak_sleep();
		else
		{
			verb = request->verb[0];
			pgr_mailbox_answer(request->id, true, request->verb);
		}
	}
}

/* For what PG_TRY names. */
sigjmp_buf *PG_exception_stack;
ErrorContextCallback *error_context_stack;

void
pg_re_throw(void)
{
	abort();
}

/* "needed" are the kinds of barriers without which the model must find a bad run: its negative controls. */
static void
explore(WeakStory story, int needed)
{
	long runs;
	const char *violated = weak_explore(&story, 0, &runs);

	CHECK_OR_SAY(violated == NULL, ": %s: run %ld violates: %s", story.name, runs, violated);
	for (int kind = WEAK_READ; kind <= WEAK_FULL; kind *= 2)
		if (needed & kind)
			CHECK_OR_SAY(weak_explore(&story, kind, &runs) != NULL, ": %s, without barriers of kind %d", story.name,
						 kind);
}

int
main(void)
{
	explore(
		(WeakStory){"what is acknowledged is reported", begin_open, {close_and_report, flush_and_acknowledge}, INT_MAX},
		WEAK_FULL);
	explore((WeakStory){"an open fence has its rule", pgr_lease_init, {open_with_quorum, look_at_rule}, INT_MAX},
			WEAK_READ | WEAK_WRITE);
	explore((WeakStory){"a text is whole", pgr_lease_init, {write_texts, read_text}, 3}, WEAK_READ | WEAK_WRITE);
	explore((WeakStory){"a page is whole", pgr_published_init, {publish_pages, read_page}, 3}, WEAK_READ | WEAK_WRITE);
	explore((WeakStory){"each session gets its answer", begin_mailbox, {answer_two, ask, ask}, 2},
			WEAK_READ | WEAK_FULL);
	explore((WeakStory){"a withdrawn request is not overwritten while it is read",
						begin_mailbox,
						{answer_until_the_patient_one, ask_and_withdraw, ask},
						2},
			WEAK_FULL);
	return verdict("memory_order_test");
}
