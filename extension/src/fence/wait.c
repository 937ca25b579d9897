/*
 * fence/wait.c
 *		The wait of a commit for its standbys is not given up (promise P3).
 *
 * When such a wait is cancelled, terminated, or out of time, Postgres makes
 * the commit visible although no standby has it.  Others read it, and build
 * on it, and the next failover takes it away.  So in a synchronous mode these
 * signals end the connection, and no more: the client learns at once that the
 * outcome is unknown, and the backend goes on waiting until the commit may be
 * seen.
 *
 * A fast shutdown waits with it for a while (restart/restart.c), and is then an
 * immediate one: what waited is recovered at the next start, out of sight
 * until a quorum has it.
 *
 * A postmaster that is killed ends the wait as ever; then nobody can connect
 * to this server any more.
 */
#include "postgres.h"

#include <signal.h>
#include <sys/socket.h>

#include "base/compat.h"

#include "access/xlog.h"
#include "libpq/libpq-be.h"
#include "miscadmin.h"
#include "postmaster/postmaster.h"
#include "replication/syncrep.h"
#include "replication/walsender_private.h"
#include "storage/proc.h"

#include "base/clock.h"
#include "base/hot.h"
#include "base/process.h"
#include "fence/fence.h"
#include "settings/settings.h"

/* So long standbys may confirm nothing before commits are refused. */
#define PATIENCE_IN_TIMEOUTS 10

typedef struct Deferred
{
	int number;
	struct sigaction original;
	volatile sig_atomic_t arrived;
	volatile sig_atomic_t is_passed_on;
} Deferred;

static Deferred deferred[] PGR_HOT_DATA = {{SIGINT}, {SIGTERM}};

/* Beyond the point where this transaction could still be rolled back. */
static volatile sig_atomic_t committing PGR_HOT_DATA = 0;

/* Its client was told that nobody will answer. */
static volatile sig_atomic_t hung_up PGR_HOT_DATA = 0;

/* A library that was loaded during a commit takes our handler for PostgreSQL's, and calls it in turn. */
static void
pass_on(Deferred *which, siginfo_t *info)
{
	if (which->is_passed_on)
	{
		*(which->number == SIGINT ? &QueryCancelPending : &ProcDiePending) = true;
		InterruptPending = true;
		SetLatch(MyLatch);
		return;
	}
	which->is_passed_on = 1;
	pgr_process_call_handler(&which->original, which->number, info);
	which->is_passed_on = 0;
}

static void
on_signal(int number, siginfo_t *info, void *context)
{
	Deferred *which = number == deferred[0].number ? &deferred[0] : &deferred[1];
	int saved = errno;

	/*
	 * A transaction that sends a NOTIFY queues for a lock first, perhaps behind a commit
	 * that waits.  There it is still rolled back.
	 */
	if (!committing || MyProc->waitLock != NULL)
		pass_on(which, info);
	else
	{
		if (!which->arrived)
			pg_atomic_fetch_add_u32(&pgr_fence->commits, 1);
		which->arrived = 1;
		if (MyProc->syncRepState == SYNC_REP_WAITING && MyProcPort != NULL)
		{
			(void) shutdown(MyProcPort->sock, SHUT_RDWR);
			hung_up = 1;
		}
	}
	errno = saved;
}

/*
 * Our handlers are in place only during a commit.  Libraries such as PostGIS put their own in front of what they find,
 * or in its place, when they are loaded.  A handler that is not a function has nothing to defer.
 */
static PGR_HOT void
install(Deferred *which)
{
	struct sigaction ours = {.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO | SA_RESTART};

	(void) sigaction(which->number, &ours, &which->original);
	if (which->original.sa_handler == SIG_DFL || which->original.sa_handler == SIG_IGN)
		(void) sigaction(which->number, &which->original, NULL);
}

static PGR_HOT void
uninstall(const Deferred *which)
{
	struct sigaction found;

	if (sigaction(which->number, &which->original, &found) == 0 && found.sa_sigaction != on_signal)
		(void) sigaction(which->number, &found, NULL);
}

/* A library that was preloaded before ours is called after it, and may still write. */
static PGR_HOT bool
may_wait(bool writes)
{
	return writes || XactLastRecEnd != InvalidXLogRecPtr ||
		   (strchr(shared_preload_libraries_string, ',') != NULL && !RecoveryInProgress());
}

/*
 * pgr_wait_begins
 *		Called where an ERROR still rolls back: what arrived earlier is
 *		answered that way.  Only sessions are protected; a worker of another
 *		extension may have a handler that does not come back.
 */
PGR_HOT void
pgr_wait_begins(bool writes)
{
	if (committing || MyBackendType != B_BACKEND || !may_wait(writes))
		return;
	for (int i = 0; i < lengthof(deferred); i++)
		install(&deferred[i]);
	committing = 1;
	CHECK_FOR_INTERRUPTS();
}

PGR_HOT bool
pgr_wait_has_hung_up(void)
{
	return hung_up != 0;
}

/* A deferred signal is served as if it arrived now. */
PGR_HOT void
pgr_wait_ends(void)
{
	if (!committing)
		return;
	committing = 0;
	hung_up = 0;
	for (int i = 0; i < lengthof(deferred); i++)
	{
		uninstall(&deferred[i]);
		if (!deferred[i].arrived)
			continue;
		deferred[i].arrived = 0;
		pg_atomic_fetch_sub_u32(&pgr_fence->commits, 1);
		pass_on(&deferred[i], NULL);
	}
}

/* Whether the standbys have confirmed nothing of this kind (SYNC_REP_WAIT_...) for an election timeout. */
static bool
is_stalled(int kind)
{
	static XLogRecPtr confirmed[NUM_SYNC_REP_WAIT_MODE];
	static int64 confirmed_ms[NUM_SYNC_REP_WAIT_MODE];
	XLogRecPtr before = confirmed[kind];

	confirmed[kind] = *(volatile XLogRecPtr *) &WalSndCtl->lsn[kind];
	if (confirmed[kind] != before)
		confirmed_ms[kind] = pgr_now_ms();
	return pgr_now_ms() - confirmed_ms[kind] > pgr_election_timeout;
}

/*
 * Counts the commits that wait in vain.  One that is flushed on the standbys and still waits, waits for their replay.
 * A standby may only hesitate, or restart: so half of all sessions may wait for some time, but not nearly all.
 */
void
pgr_wait_look(void)
{
	bool no_flush = is_stalled(SYNC_REP_WAIT_FLUSH);
	bool no_replay = is_stalled(SYNC_REP_WAIT_APPLY);
	int n = 0;
	static int64 none_waited_ms = 0;

	for (int i = 0; (no_flush || no_replay) && i < MaxBackends; i++)
	{
		volatile PGPROC *proc = &ProcGlobal->allProcs[i];

		if (proc->syncRepState == SYNC_REP_WAITING &&
			(no_flush || proc->waitLSN <= WalSndCtl->lsn[SYNC_REP_WAIT_FLUSH]))
			n++;
	}
	if (n == 0 || none_waited_ms == 0)
		none_waited_ms = pgr_now_ms();
	pg_atomic_write_u32(&pgr_fence->crowded,
						n > (pgr_now_ms() - none_waited_ms > (int64) PATIENCE_IN_TIMEOUTS * pgr_election_timeout
								 ? MaxConnections / 2
								 : (MaxConnections - PGR_RESERVED_SESSIONS) * 9 / 10));
}

bool
pgr_commits_wait(void)
{
	return pg_atomic_read_u32(&pgr_fence->commits) != 0;
}
