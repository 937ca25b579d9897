/*
 * fence/wait.c
 *		The wait of a commit for its standbys is not given up (promise P3).
 *
 * When such a wait is cancelled, terminated, or out of time, Postgres makes
 * the commit visible although no standby has it.  Others read it, and build
 * on it, and the next failover takes it away.  So in a synchronous mode these
 * signals end the connection, and no more: the client learns that the
 * outcome is unknown, and the backend goes on waiting until the commit may be
 * seen.
 *
 * SyncRepWaitForLSN() raises a WARNING before it leaves the queue of waiting
 * commits.  The wait goes on in an error context callback of that WARNING.
 *
 * In a fast shutdown the wait ends when no session is left that could see the
 * commit (restart/restart.c).  After the next start it stays out of sight until
 * a quorum has it (reads.c).
 *
 * A postmaster that is killed ends the wait as ever; then nobody can connect
 * to this server any more.
 */
#include "postgres.h"

#include <sys/socket.h>

#include "base/compat.h"

#include "libpq/libpq-be.h"
#include "miscadmin.h"
#include "postmaster/postmaster.h"
#include "replication/syncrep.h"
#include "replication/walsender_private.h"
#include "storage/proc.h"
#include "tcop/pquery.h"
#include "utils/guc.h"
#include "utils/wait_event.h"

#include "base/clock.h"
#include "base/hot.h"
#include "fence/fence.h"
#include "settings/settings.h"

/* So long standbys may confirm nothing before commits are refused. */
#define PATIENCE_IN_TIMEOUTS 10

/* A canceled commit that the standbys confirm within this time keeps its connection. */
#define GRACE_MS 100

#if PG_VERSION_NUM >= 190000
#define LOG_LEVEL log_min_messages[B_BACKEND]
#else
#define LOG_LEVEL log_min_messages
#endif

/* The commit that is under way; all zero between commits. */
static struct
{
	ErrorContextCallback context;
	int log_level; /* to put back, or 0 */
	bool counted;  /* in pgr_fence->commits */
	bool canceled;
	bool hung_up; /* its client was told that nobody will answer */
} commit PGR_HOT_DATA;

static emit_log_hook_type usual_log_hook = NULL;

long (*pgr_wait_in_shutdown)(void) = NULL;

/* The log hook for one message: the WARNING that the wait was canceled, which has become untrue. */
static void
drop_warning(ErrorData *warning)
{
	emit_log_hook = usual_log_hook;
	warning->output_to_server = false;
	warning->output_to_client = false;
}

/* False: the postmaster is gone, or a shutdown has left nobody who could see the commit. */
static bool
wait_for_standbys(void)
{
	int64 hang_up_ms = pgr_now_ms() + GRACE_MS;

	for (;;)
	{
		int64 left_ms = hang_up_ms - pgr_now_ms();

		ResetLatch(MyLatch);
		if (MyProc->syncRepState == SYNC_REP_WAIT_COMPLETE)
			return true;
		if (left_ms <= 0 && !commit.hung_up)
		{
			(void) shutdown(MyProcPort->sock, SHUT_RDWR);
			commit.hung_up = true;
		}
		if (commit.hung_up && (left_ms = pgr_wait_in_shutdown()) == 0)
			return false;
		if (WaitLatch(MyLatch, WL_LATCH_SET | WL_POSTMASTER_DEATH | (left_ms > 0 ? WL_TIMEOUT : 0), left_ms,
					  WAIT_EVENT_SYNC_REP) &
			WL_POSTMASTER_DEATH)
			return false;
	}
}

/* Called for each message during a commit.  The two SQLSTATEs are those of a canceled and a terminated wait. */
static void
keep_waiting(void *unused)
{
	if (MyProc->syncRepState == SYNC_REP_NOT_WAITING ||
		(geterrcode() != ERRCODE_WARNING && geterrcode() != ERRCODE_ADMIN_SHUTDOWN))
		return;
	commit.canceled = true;
	if (!commit.counted)
		pg_atomic_fetch_add_u32(&pgr_fence->commits, 1);
	commit.counted = true;
	if (!wait_for_standbys())
		return;
	usual_log_hook = emit_log_hook;
	emit_log_hook = drop_warning;
}

/*
 * pgr_wait_begins
 *		Called where an ERROR still rolls back: a signal that arrived earlier
 *		is answered that way.  Only sessions are protected.  The caller is in
 *		no subtransaction, so each ERROR leads to pgr_wait_ends().
 */
PGR_HOT void
pgr_wait_begins(bool writes)
{
	if (MyBackendType != B_BACKEND)
		return;
	if (writes)
		CHECK_FOR_INTERRUPTS();
	commit.context = (ErrorContextCallback){.previous = error_context_stack, .callback = keep_waiting};
	error_context_stack = &commit.context;

	/* Postgres skips a WARNING that nobody wants to see. */
	if (LOG_LEVEL > WARNING || LOG_LEVEL == LOG)
	{
		commit.log_level = LOG_LEVEL;
		LOG_LEVEL = WARNING;
	}
}

/* After an ERROR, Postgres has unwound the stack of callbacks already. */
PGR_HOT void
pgr_wait_remove_callback(void)
{
	if (error_context_stack == &commit.context)
		error_context_stack = commit.context.previous;
}

PGR_HOT bool
pgr_wait_has_hung_up(void)
{
	return commit.hung_up;
}

PGR_HOT void
pgr_wait_ends(void)
{
	if (commit.context.callback == NULL)
		return;
	pgr_wait_remove_callback();
	if (commit.log_level != 0)
		LOG_LEVEL = commit.log_level;
	if (commit.counted)
		pg_atomic_fetch_sub_u32(&pgr_fence->commits, 1);

	/*
	 * The wait has used up the cancel, which must still stop a procedure that commits in a loop.  When the statement is
	 * over, a cancel could only raise an ERROR for a commit that has succeeded.
	 */
	if (commit.canceled)
	{
		QueryCancelPending = ActivePortal != NULL;
		InterruptPending = true;
		SetLatch(MyLatch);
	}
	memset(&commit, 0, sizeof(commit));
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
