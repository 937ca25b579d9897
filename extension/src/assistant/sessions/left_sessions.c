/*
 * assistant/sessions/left_sessions.c
 *		Ends the sessions that were made with the primary, when it has long been cut off.
 *
 * A session that writes gets an error.  One that only reads, listens or holds a lock would never learn
 * that there is another primary by now.  A new session is told at once that this server is read-only.
 *
 * A commit that waits for standbys loses its connection sooner, when a write gives up waiting for the lease.  The
 * backend waits on, so nobody sees that commit (fence/wait.c).  An idle session that holds an advisory lock ends then,
 * too, because the next primary is about to grant the same lock.
 */
#include "postgres.h"

#include "base/compat.h"

#include <signal.h>

#include "access/xlog.h"
#include "miscadmin.h"
#include "replication/syncrep.h"
#include "storage/lock.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "utils/backend_status.h"
#include "utils/timestamp.h"

#include "assistant/assistant.h"
#include "assistant/sessions/left_sessions.h"
#include "base/clock.h"
#include "fence/drain.h"
#include "fence/fence.h"
#include "settings/settings.h"

/* The rest of the cluster may only be restarting. */
#define PATIENCE_IN_TIMEOUTS 10

static int
end_those_before(TimestampTz moment)
{
	int ended = 0;

	pgstat_clear_backend_activity_snapshot();
	for (int i = 1; i <= pgstat_fetch_stat_numbackends(); i++)
	{
		PgBackendStatus *status = &PgrBackendStatus(i)->backendStatus;

		/* A WAL sender with a database serves a subscriber. */
		if ((status->st_backendType == B_BACKEND ||
			 (status->st_backendType == B_WAL_SENDER && OidIsValid(status->st_databaseid))) &&
			status->st_proc_start_timestamp < moment && kill(status->st_procpid, SIGTERM) == 0)
			ended++;
	}
	pgstat_clear_backend_activity_snapshot();
	return ended;
}

static void
hang_up_on_commits(void)
{
	int ended = 0;

	/* Sessions come first in the array. */
	for (int i = 0; i < MaxConnections; i++)
	{
		volatile PGPROC *proc = &ProcGlobal->allProcs[i];
		pid_t pid = proc->pid;

		ended += pid != 0 && proc->syncRepState == SYNC_REP_WAITING && kill(pid, SIGTERM) == 0;
	}
	if (ended > 0)
		ereport(LOG, (errmsg("pg_replica closes the connections of commits that wait for standbys: %d", ended),
					  errdetail("This node refuses writes, and another one may be the primary.")));
}

/* A holder that runs a statement gets an error in place of its answer. */
static void
end_idle_lock_holders(void)
{
	LockData *all = GetLockStatusData();

	for (LockInstanceData *lock = all->locks; lock < all->locks + all->nelements; lock++)
	{
		PGPROC *holder = lock->locktag.locktag_type == LOCKTAG_ADVISORY ? BackendPidGetProc(lock->pid) : NULL;

		if (holder != NULL && holder->wait_event_info == WAIT_EVENT_CLIENT_READ)
			(void) kill(lock->pid, SIGTERM);
	}
}

void
pgr_left_sessions_tend(void)
{
	static uint32 served = 0; /* the fence's count of changes when sessions were last ended */
	static int64 closed_ms;
	static int64 hang_up_ms; /* 0: that is done */
	static TimestampTz closed_at;
	uint32 changes = pg_atomic_read_u32(&pgr_fence->changes);
	int64 now = pgr_now_ms();
	bool may_go_on = pgr_drain_is_set(); /* a switchover can be given up, and then opens the fence first */

	if (pgr_fence_is_open())
		closed_ms = 0;
	else if (closed_ms == 0)
	{
		closed_ms = pgr_now_ms();
		closed_at = GetCurrentTimestamp();
		hang_up_ms = RecoveryInProgress() ? 0 : closed_ms + pgr_fence_renewal_patience_ms();
	}
	else if (changes != served && now - closed_ms >= (int64) PATIENCE_IN_TIMEOUTS * pgr_election_timeout)
	{
		int ended;

		served = changes;
		ended = RecoveryInProgress() ? 0 : end_those_before(closed_at);
		if (ended > 0)
			ereport(LOG, (errmsg_plural("pg_replica has ended %d session that began while this node was the primary",
										"pg_replica has ended %d sessions that began while this node was the primary",
										ended, ended),
						  errdetail("It has refused writes for a long time, and another node may be the primary.")));
	}
	if (closed_ms == 0 || hang_up_ms == 0 || may_go_on)
		return;
	if (now < hang_up_ms)
		pgr_assistant_turn_within(hang_up_ms - now);
	else
	{
		hang_up_ms = 0;
		hang_up_on_commits();
		end_idle_lock_holders();
	}
}
