/*
 * fence/subscription.c
 *		Fences the changes that a subscription of this server applies, and the positions that it reports.
 *
 * Its worker is a client that writes, and its publisher sends nothing again
 * that was reported as flushed.  But the looks of fence/fence.c are not enough here:
 * COMMIT PREPARED comes without a statement and without an xid, and the
 * successor of a worker that was ended while it waited for a standby reports
 * what is on this disk.  So the worker is held where all passes: it receives
 * nothing while the fence is closed, and reports nothing before the standbys
 * have what is here.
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
#include "base/hot.h"
#include "fence/fence.h"

#define POLL_MS 5

/* Between two attempts at what fails. */
#define ATTEMPT_MS 5000

/* A standby status update of the replication protocol. */
#define REPORT_SIZE 34
#define REPORT_FLUSHED_AT 9

static WalReceiverFunctionsType original;

/* The latch stays as it is: the worker has more to do when it is set. */
static void
pause_a_moment(void)
{
	static uint32 wait_event = 0;

	if (wait_event == 0)
		wait_event = WaitEventExtensionNew("PgReplicaSubscription");
	(void) WaitLatch(NULL, WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, POLL_MS, wait_event);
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

static int
watched_receive(WalReceiverConn *conn, char **buffer, pgsocket *wait_fd)
{
	if (IsLogicalWorker())
	{
		while (!pgr_fence_is_open())
			pause_a_moment();
		pgr_commit_worker_begins(MySubscription->synccommit);
	}
	return receive(conn, buffer, wait_fd);
}

/*
 * flushed_on_standbys
 *		With allow_weaker_commit the worker waits for nobody.  It then repeats an
 *		earlier position, so that the publisher keeps what a failover can lose.
 */
static XLogRecPtr
flushed_on_standbys(XLogRecPtr flushed, XLogRecPtr here)
{
	static XLogRecPtr safe = InvalidXLogRecPtr;
	static XLogRecPtr next = InvalidXLogRecPtr;
	static XLogRecPtr next_needs = InvalidXLogRecPtr;

	if (pgr_commit_reached_standbys(next_needs))
	{
		safe = next;
		next = flushed;
		next_needs = here;
	}
	if (pgr_commit_reached_standbys(here))
		safe = next = flushed;
	return safe;
}

static void
watched_send(WalReceiverConn *conn, const char *buffer, int nbytes)
{
	uint8 report[REPORT_SIZE];

	if (IsLogicalWorker())
	{
		XLogRecPtr here = GetFlushRecPtr(NULL);

		/* The fence last, as behind a commit. */
		while (!(pgr_commit_may_be_weaker() || pgr_commit_reached_standbys(here)) || !pgr_fence_is_open())
			pause_a_moment();
		if (nbytes == REPORT_SIZE && buffer[0] == 'r')
		{
			buffer = memcpy(report, buffer, REPORT_SIZE);
			pgr_store_u64(report + REPORT_FLUSHED_AT,
						  flushed_on_standbys(pgr_load_u64(report + REPORT_FLUSHED_AT), here));
		}
	}
	send_report(conn, buffer, nbytes);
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
}
