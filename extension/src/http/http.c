/*
 * http/http.c
 *		The health port: a worker of its own that answers HTTP.
 *
 * Each connection asks once and has a few seconds for it.  When strangers hold
 * all places, one that has its answer makes room, or else the one that has been
 * there for longest, so whoever asks like a load balancer is always answered.
 */
#include "postgres.h"

#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/compat.h"

#include "lib/stringinfo.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "storage/ipc.h"
#include "utils/guc.h"
#include "utils/memutils.h"

#include "assistant/assistant.h"
#include "base/clock.h"
#include "base/process.h"
#include "http/http.h"
#include "settings/settings.h"
#include "state/shared_memory.h"

#define CONNECTIONS 1000
#define OTHER_DESCRIPTORS 24
#define EVENTS 64
#define TIME_TO_ASK_MS 5000
#define TIME_TO_LEAVE_MS 1000
#define PAUSE_WITHOUT_DESCRIPTORS_US 10000

typedef enum Stage
{
	UNUSED,
	ASKING,
	ANSWERED, /* not all of it is sent */
	LEAVING	  /* the client must close first: close() with unread bytes would discard the answer */
} Stage;

typedef struct Connection
{
	Stage stage;
	int fd;
	int64 since_ms;
	int64 deadline_ms;
	size_t length;
	char *request; /* PGR_HTTP_REQUEST_MAX bytes, and a zero byte behind them */
	StringInfoData answer;
} Connection;

/* Shared: 1 while there is a worker that answers. */
static pg_atomic_uint32 *begun;

static Connection connections[CONNECTIONS];
static int places = CONNECTIONS; /* fewer, if this process may not have so many descriptors */
static int places_touched = 0;	 /* the others take no memory */
static MemoryContext scratch;
static int epoll_fd;
static WaitEventSet *events_of_worker; /* to add epoll_fd to a new one, the kernel visits each connection */

/* In the postmaster, and in the assistant after each reload. */
static void
begin_if_wanted(void)
{
	uint32 none = 0;

	if (pgr_http_listen_is_valid(pgr_http_listen_at) && pg_atomic_compare_exchange_u32(begun, &none, 1))
		pgr_process_register_worker("pg_replica http", "pgr_http_main", 1);
}

void
pgr_http_init(void)
{
	/* A registered worker starts again after a crash. */
	begun = pgr_shared_lasting_part(sizeof(pg_atomic_uint32));
	pgr_assistant_reloaded = begin_if_wanted;
	begin_if_wanted();
}

static void
drop(Connection *c)
{
	close(c->fd);
	if (c->answer.data != NULL)
		pfree(c->answer.data);
	c->answer.data = NULL;
	c->stage = UNUSED;
}

static Connection *
place_for_one_more(void)
{
	Connection *oldest = &connections[0];

	for (int i = 0; i < places_touched; i++)
	{
		Connection *c = &connections[i];

		if (c->stage == UNUSED)
			return c;
		if ((c->stage == LEAVING) != (oldest->stage == LEAVING) ? c->stage == LEAVING : c->since_ms < oldest->since_ms)
			oldest = c;
	}
	if (places_touched < places)
	{
		connections[places_touched].request = MemoryContextAlloc(TopMemoryContext, PGR_HTTP_REQUEST_MAX + 1);
		return &connections[places_touched++];
	}
	drop(oldest);
	return oldest;
}

/* Only so many as are served in the next turn: newcomers must not push out those whose requests wait to be read. */
static void
welcome(int listener, int64 now)
{
	for (int n = 0; n < EVENTS / 2; n++)
	{
		struct epoll_event event = {.events = EPOLLIN};
		int fd = pgr_http_accept(listener);
		Connection *c;

		if (fd < 0)
		{
			/* Asking again at once would find no more of them. */
			if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM)
				pg_usleep(PAUSE_WITHOUT_DESCRIPTORS_US);
			return;
		}
		c = place_for_one_more();
		event.data.u32 = PGR_HTTP_ADDRESSES + (uint32) (c - connections);
		c->fd = fd;
		c->stage = ASKING;
		c->since_ms = now;
		c->deadline_ms = now + TIME_TO_ASK_MS;
		c->length = 0;
		if (epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fd, &event) != 0)
			drop(c);
	}
}

static void
send_on(Connection *c)
{
	struct epoll_event event = {.data.u32 = PGR_HTTP_ADDRESSES + (uint32) (c - connections)};

	while (c->answer.cursor < c->answer.len)
	{
		ssize_t sent = send(c->fd, c->answer.data + c->answer.cursor, c->answer.len - c->answer.cursor, MSG_NOSIGNAL);

		if (sent < 0 && errno != EAGAIN && errno != EINTR)
		{
			drop(c);
			return;
		}
		if (sent < 0)
			break;
		c->answer.cursor += (int) sent;
	}
	event.events = EPOLLOUT;
	if (c->answer.cursor == c->answer.len)
	{
		event.events = EPOLLIN;
		c->stage = LEAVING;
		c->deadline_ms = pgr_now_ms() + TIME_TO_LEAVE_MS;
		(void) shutdown(c->fd, SHUT_WR);
	}
	if (epoll_ctl(epoll_fd, EPOLL_CTL_MOD, c->fd, &event) != 0)
		drop(c);
}

/* Answers, if the request is complete. */
static void
answer(Connection *c)
{
	MemoryContext before = MemoryContextSwitchTo(scratch);
	PgrHttpTarget target;
	PgrHttpFacts facts;
	const char *response;
	int32 length;

	pgr_http_target(c->request, &target);
	pgr_http_look(&facts);
	length = pgr_http_answer(c->request, (int32) c->length, &target, &facts, &response);
	MemoryContextSwitchTo(before);
	MemoryContextReset(scratch);
	if (length > 0)
	{
		initStringInfo(&c->answer);
		appendBinaryStringInfo(&c->answer, response, length);
		c->stage = ANSWERED;
		send_on(c);
	}
	pgr_http_answers_tidy();
}

static void
listen_to(Connection *c)
{
	ssize_t got = recv(c->fd, c->request + c->length, PGR_HTTP_REQUEST_MAX - c->length, 0);

	if (got < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (got <= 0)
	{
		drop(c);
		return;
	}
	c->length += got;
	c->request[c->length] = '\0';
	answer(c);
}

static void
see_off(Connection *c)
{
	ssize_t got = recv(c->fd, c->request, PGR_HTTP_REQUEST_MAX, 0);

	if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR))
		drop(c);
}

static void
serve(int64 now)
{
	struct epoll_event events[EVENTS];
	int n = epoll_wait(epoll_fd, events, EVENTS, 0);

	for (int i = 0; i < n; i++)
	{
		Connection *c = &connections[events[i].data.u32 - PGR_HTTP_ADDRESSES];

		if (events[i].data.u32 < PGR_HTTP_ADDRESSES)
			welcome((int) events[i].data.u32, now);
		else if (c->stage == ASKING)
			listen_to(c);
		else if (c->stage == ANSWERED)
			send_on(c);
		else if (c->stage == LEAVING)
			see_off(c);
	}
}

/* Drops those whose time is up, and returns when the next one's is. */
static int64
tend_deadlines(int64 now)
{
	int64 next = PG_INT64_MAX;

	for (int i = 0; i < places_touched; i++)
	{
		Connection *c = &connections[i];

		if (c->stage != UNUSED && c->deadline_ms <= now)
			drop(c);
		if (c->stage != UNUSED)
			next = Min(next, c->deadline_ms);
	}
	return next;
}

static void
set_up(void)
{
	struct rlimit files;

	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	pqsignal(SIGTERM, SignalHandlerForShutdownRequest);
	BackgroundWorkerUnblockSignals();

	if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur < CONNECTIONS + OTHER_DESCRIPTORS)
		places = Max((int) files.rlim_cur - OTHER_DESCRIPTORS, 1);
	scratch = AllocSetContextCreate(TopMemoryContext, "pg_replica http", ALLOCSET_DEFAULT_SIZES);
	epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	if (epoll_fd < 0)
		ereport(ERROR, (errmsg("pg_replica cannot wait for health checks: %m")));
	events_of_worker = PgrCreateWaitEventSet(3);
	AddWaitEventToSet(events_of_worker, WL_LATCH_SET, PGINVALID_SOCKET, MyLatch, NULL);
	AddWaitEventToSet(events_of_worker, WL_EXIT_ON_PM_DEATH, PGINVALID_SOCKET, NULL, NULL);
	/* The set of connections is itself a descriptor that can be waited for. */
	AddWaitEventToSet(events_of_worker, WL_SOCKET_READABLE, epoll_fd, NULL, NULL);
	pgr_http_answers_start();
}

static void
follow_setting(void)
{
	char *before = pstrdup(pgr_http_listen_at);

	ProcessConfigFile(PGC_SIGHUP);
	if (strcmp(before, pgr_http_listen_at) != 0)
		pgr_http_listen_anew();
	pfree(before);
	if (!pgr_http_listen_is_valid(pgr_http_listen_at))
	{
		/* 0 means: never start it again, until the assistant does. */
		pg_atomic_write_u32(begun, 0);
		proc_exit(0);
	}
	/* The next worker has a new Java runtime. */
	if (pgr_http_answers_are_bare())
		proc_exit(1);
}

void
pgr_http_main(Datum argument)
{
	set_up();
	while (!ShutdownRequestPending)
	{
		int64 now = pgr_now_ms();
		int64 next = Min(pgr_http_listen(epoll_fd, now), tend_deadlines(now));
		WaitEvent event;

		(void) WaitEventSetWait(events_of_worker, next == PG_INT64_MAX ? -1L : (long) Max(next - now, 0), &event, 1,
								PG_WAIT_EXTENSION);
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
		if (ConfigReloadPending)
		{
			ConfigReloadPending = false;
			follow_setting();
		}
		serve(pgr_now_ms());
	}

	/* 0 would mean: never start it again. */
	proc_exit(1);
}
