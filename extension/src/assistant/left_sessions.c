/*
 * assistant/left_sessions.c
 *		Ends the sessions that were made with the primary, when it has long been cut off.
 *
 * A session that writes gets an error.  One that only reads, listens or holds a lock would never learn
 * that there is another primary by now.  A new session is told at once that this server is read-only.
 */
#include "postgres.h"

#include "base/compat.h"

#include <signal.h>

#include "access/xlog.h"
#include "utils/backend_status.h"
#include "utils/timestamp.h"

#include "assistant/assistant.h"
#include "base/clock.h"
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

void
pgr_left_sessions_tend(void)
{
	static uint32 served = 0; /* the fence's count of changes when sessions were last ended */
	static int64 closed_ms;
	static TimestampTz closed_at;
	uint32 changes = pg_atomic_read_u32(&pgr_fence->changes);

	if (pgr_fence_is_open())
		closed_ms = 0;
	else if (closed_ms == 0)
	{
		closed_ms = pgr_now_ms();
		closed_at = GetCurrentTimestamp();
	}
	else if (changes != served && pgr_now_ms() - closed_ms >= (int64) PATIENCE_IN_TIMEOUTS * pgr_election_timeout)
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
}
