/*
 * fence/subscription.c
 *		Fences the changes that a subscription of this server applies, and the positions that it reports.
 *
 * Its worker commits as in PostgreSQL, by default without waiting for the disk or
 * for a standby.  The publisher sends again whatever was not reported as flushed.
 * So a position is reported only when the standbys have the commits before it,
 * and a failover is to a subscription what a crash is on a single server.
 *
 * The worker receives nothing while the fence is closed.  The looks of fence.c are
 * not enough, because COMMIT PREPARED comes without a statement and without an xid.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "miscadmin.h"
#include "replication/logicallauncher.h"
#include "replication/logicalworker.h"
#include "replication/walreceiver.h"
#include "replication/worker_internal.h"

#include "base/bytes.h"
#include "base/clock.h"
#include "base/hot.h"
#include "fence/fence.h"
#include "wal/wal_position.h"

#define POLL_MS 5
#define LONGEST_POLL_MS 100

/* Between two attempts at what fails. */
#define ATTEMPT_MS 5000

/* The standbys confirm nothing if a position has waited for this long. */
#define STALL_MS 5000

#define DROP_SLOT "DROP_REPLICATION_SLOT"

/* A standby status update of the replication protocol. */
#define REPORT_SIZE 34
#define REPORT_FLUSHED_AT 9
#define REPORT_ASKS_AT 33

static WalReceiverFunctionsType original;

/* A position of the publisher, and the end of the local WAL that holds the commits before it. */
typedef struct Applied
{
	XLogRecPtr position;
	XLogRecPtr needs;
	int64 since_ms;
} Applied;

/* The last report of the worker, what it said, and the part of that which the publisher was told. */
static uint8 report[REPORT_SIZE];
static Applied latest;
static XLogRecPtr reported = InvalidXLogRecPtr;

static uint32
wait_event(void)
{
	static uint32 event = 0;

	if (event == 0)
		event = WaitEventExtensionNew("PgReplicaSubscription");
	return event;
}

/* The latch stays as it is: the worker has more to do when it is set. */
static void
pause_a_moment(void)
{
	(void) WaitLatch(NULL, WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, POLL_MS, wait_event());
	CHECK_FOR_INTERRUPTS();
}

/*
 * lost_publisher
 *		A publisher hangs up on a worker that is held, here or in a commit, for
 *		longer than its wal_sender_timeout.  To Postgres a lost connection is an
 *		error of the subscription, and disables one that was made with
 *		disable_on_error until somebody enables it.  So it only ends the worker.
 */
static void
lost_publisher(void)
{
	if (IsLogicalWorker())
		MySubscription->disableonerr = false;
}

static int
receive(WalReceiverConn *conn, char **buffer, pgsocket *wait_fd)
{
	int length = 0;

	PG_TRY();
	{
		length = (original.walrcv_receive)(conn, buffer, wait_fd);
	}
	PG_CATCH();
	{
		lost_publisher();
		PG_RE_THROW();
	}
	PG_END_TRY();
	return length;
}

static void
send_report(WalReceiverConn *conn, const char *buffer, int nbytes)
{
	PG_TRY();
	{
		(original.walrcv_send)(conn, buffer, nbytes);
	}
	PG_CATCH();
	{
		lost_publisher();
		PG_RE_THROW();
	}
	PG_END_TRY();
}

/* The standbys may never have the latest position of a busy worker, so an earlier one is waited for, too. */
static XLogRecPtr
flushed_on_standbys(void)
{
	static XLogRecPtr safe = InvalidXLogRecPtr;
	static Applied awaited;

	if (pgr_commit_reached_standbys(awaited.needs))
	{
		safe = Max(safe, awaited.position);
		awaited = latest;
	}
	if (pgr_commit_reached_standbys(latest.needs))
		safe = latest.position;
	return safe;
}

/* The fence last, as behind a commit. */
static void
report_flush(WalReceiverConn *conn, XLogRecPtr flushed)
{
	while (!pgr_fence_is_open())
		pause_a_moment();
	reported = flushed;
	pgr_store_u64(report + REPORT_FLUSHED_AT, flushed);
	send_report(conn, (const char *) report, REPORT_SIZE);
	report[REPORT_ASKS_AT] = false;
}

/* PostgreSQL takes the position for reported, and would sleep.  The latch brings it back to watched_receive(). */
static void
come_back_for_the_rest(void)
{
	if (reported < latest.position)
		SetLatch(MyLatch);
}

static void
watched_send(WalReceiverConn *conn, const char *buffer, int nbytes)
{
	if (!IsLogicalWorker() || nbytes != REPORT_SIZE || buffer[0] != 'r')
	{
		send_report(conn, buffer, nbytes);
		return;
	}
	/* A new worker reports as flushed all that its predecessor has committed. */
	if (report[0] == '\0')
		XLogFlush(pgr_wal_written());
	memcpy(report, buffer, REPORT_SIZE);
	if (pgr_load_u64(report + REPORT_FLUSHED_AT) != latest.position)
		latest = (Applied){pgr_load_u64(report + REPORT_FLUSHED_AT), GetFlushRecPtr(NULL), pgr_now_ms()};
	/* A publisher that stops asks again at once until all is flushed.  Silence lets its wal_sender_timeout end that. */
	if (flushed_on_standbys() == latest.position || pgr_now_ms() - latest.since_ms < STALL_MS)
		report_flush(conn, flushed_on_standbys());
	come_back_for_the_rest();
}

/* The worker has nothing to apply.  It waits for the standbys only as long as that is so. */
static void
report_the_rest(WalReceiverConn *conn, pgsocket publisher)
{
	if (flushed_on_standbys() == reported)
		(void) WaitLatchOrSocket(MyLatch, WL_LATCH_SET | WL_SOCKET_READABLE | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH,
								 publisher, Min((pgr_now_ms() - latest.since_ms) / 8 + 1, LONGEST_POLL_MS),
								 wait_event());
	if (flushed_on_standbys() > reported)
		report_flush(conn, flushed_on_standbys());
	come_back_for_the_rest();
}

static int
watched_receive(WalReceiverConn *conn, char **buffer, pgsocket *wait_fd)
{
	int length;

	while (IsLogicalWorker() && !pgr_fence_is_open())
		pause_a_moment();
	length = receive(conn, buffer, wait_fd);
	if (length == 0 && reported < latest.position)
		report_the_rest(conn, *wait_fd);
	return length;
}

/*
 * A worker that has copied a table drops its slot on the publisher, and so does DROP SUBSCRIPTION.  After that nothing
 * comes again, so the standbys must have all that was applied.
 */
static WalRcvExecResult *
watched_exec(WalReceiverConn *conn, const char *query, const int n_types, const Oid *types)
{
	if (strncmp(query, DROP_SLOT, strlen(DROP_SLOT)) == 0 && !RecoveryInProgress())
	{
		XLogRecPtr end = pgr_wal_written();

		XLogFlush(end);
		while (!pgr_commit_reached_standbys(end) || !pgr_fence_is_open())
			pause_a_moment();
	}
	return (original.walrcv_exec)(conn, query, n_types, types);
}

/*
 * try_less_often
 *		A standby asks for WAL again after a tenth of a second (settings/settings.c).  By the
 *		same setting the launcher starts what has failed, and a worker those of its
 *		tables.  Both look at it after a transaction; there it is what it is by
 *		default.
 */
static PGR_HOT void
try_less_often(XactEvent event, void *argument)
{
	if (MyBackendType == B_BG_WORKER && (IsLogicalLauncher() || IsLogicalWorker()))
		wal_retrieve_retry_interval = ATTEMPT_MS;
}

/* After the gate, which has loaded these functions. */
void
pgr_fence_subscription_init(void)
{
	RegisterXactCallback(try_less_often, NULL);
	original = *WalReceiverFunctions;
	/* In place, because a minor release of PostgreSQL may append members. */
	WalReceiverFunctions->walrcv_receive = watched_receive;
	WalReceiverFunctions->walrcv_send = watched_send;
	WalReceiverFunctions->walrcv_exec = watched_exec;
}
