/*
 * http/facts.c
 *		This server at this moment, for the health port.
 *
 * Whether it can commit is what its backends go by, the lease in shared
 * memory.  So a worker that is dead, stuck or cut off, and a crash, show at
 * once, whatever was published last.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "replication/syncrep.h"
#include "replication/walreceiver.h"
#include "utils/guc.h"
#include "utils/timestamp.h"

#include "assistant/assistant.h"
#include "base/clock.h"
#include "fence/fence.h"
#include "http/http.h"
#include "node/border.h"
#include "node/worker.h"
#include "receiver/dead_stream.h"
#include "receiver/gate.h"
#include "restart/restart.h"
#include "settings/settings.h"
#include "state/findings.h"
#include "state/published_tables.h"

/* A disk may take its time before the loop turns again. */
#define HEARTBEAT_LIMIT_MS 10000

/* The operator's stop lets sessions go on, but takes no new ones. */
static bool
is_stopping(void)
{
	return pg_atomic_read_u32(&pgr_restart->operator_stop) != 0 || pgr_restart_server_is_stopping();
}

static void
look_at_worker(PgrHttpFacts *facts)
{
	int64 limit = Max(HEARTBEAT_LIMIT_MS, 5 * (int64) pgr_election_timeout);
	int64 age = pgr_now_ms() - (int64) pg_atomic_read_u64(&pgr_worker->heartbeat_ms);

	facts->heartbeat_age_ms = Max(age, 0);
	facts->worker_alive = facts->heartbeat_age_ms <= limit;
	facts->worker_starts = pg_atomic_read_u32(&pgr_worker->starts);
	facts->leader_silence_ms = (int64) pg_atomic_read_u64(&pgr_worker->leader_silence_ms);
}

static void
look_at_fence(PgrHttpFacts *facts)
{
	int64 left = ((int64) pg_atomic_read_u64(&pgr_fence->deadline) - pgr_now_ns()) / 1000000;

	facts->fence_open = pgr_fence_is_open();
	facts->lease_left_ms = Max(left, 0);
	facts->weaker_commits = pg_atomic_read_u64(&pgr_fence->weaker_commits);
	if (!facts->fence_open)
		pgr_fence_reason(facts->fence_reason, sizeof(facts->fence_reason));
}

/* Where the primary's WAL ended when this node last heard of it, by streaming or from the other nodes. */
static XLogRecPtr
end_of_primary(bool streaming)
{
	XLogRecPtr end = InvalidXLogRecPtr;

	if (streaming)
	{
		SpinLockAcquire(&WalRcv->mutex);
		end = WalRcv->latestWalEnd;
		SpinLockRelease(&WalRcv->mutex);
	}
	return Max(end, pg_atomic_read_u64(&pgr_worker->primary_lsn));
}

/* Every standby has the primary's synchronous_standby_names, for the day when it is promoted. */
static bool
is_synchronous(const char *application_name)
{
	const char *name = SyncRepConfig == NULL ? NULL : SyncRepConfig->member_names;

	for (int i = 0; name != NULL && i < SyncRepConfig->nmembers; i++, name += strlen(name) + 1)
		if (strcmp(name, application_name) == 0)
			return true;
	return false;
}

/* The core compares the collations, and knows whether the operator allows a difference. */
static bool
sorts_otherwise(void)
{
	PgrTable checks;

	(void) pgr_table_find("checks", &checks);
	for (int i = 0; i < checks.n_rows; i++)
		if (strcmp(pgr_table_value(&checks, i, "setting"), "collations") == 0)
			return strcmp(pgr_table_value(&checks, i, "ok"), "false") == 0;
	return false;
}

static void
look_at_standby(PgrHttpFacts *facts)
{
	PgrUpstream upstream;
	XLogRecPtr end;

	facts->replayed_lsn = GetXLogReplayRecPtr(&facts->timeline);
	facts->flushed_lsn = Max(facts->replayed_lsn, GetWalRcvFlushRecPtr(NULL, NULL));
	facts->streaming = pgr_gate_is_streaming() && !pgr_dead_stream_is_silent();
	facts->sorts_otherwise = (facts->streaming || facts->keeps_readers) && sorts_otherwise();
	facts->synchronous = facts->streaming && pgr_gate_upstream(&upstream) && is_synchronous(upstream.application_name);
	end = end_of_primary(facts->streaming);
	if (XLogRecPtrIsInvalid(end) && facts->keeps_readers)
		end = Max(facts->flushed_lsn, pg_atomic_read_u64(&pgr_worker->readers_lsn));
	facts->lag_bytes = XLogRecPtrIsInvalid(end)	   ? -1
					   : end > facts->replayed_lsn ? (int64) (end - facts->replayed_lsn)
												   : 0;
}

/* A no must not wait for the published tables, so only a server that can commit reads them. */
static void
look_at_identity(PgrHttpFacts *facts)
{
	PgrTable status;
	bool known = !facts->recovering && pgr_fence_is_open() && pgr_table_find("status", &status) && status.n_rows > 0;

	facts->cluster_id = known ? pgr_table_value(&status, 0, "cluster_id") : "";
	facts->started_us = PgStartTime + (POSTGRES_EPOCH_JDATE - UNIX_EPOCH_JDATE) * USECS_PER_DAY;
}

/* During a failover readers wait for the next primary's mark.  The standby stays in the pools until they give up. */
static bool
answers_reads(void)
{
	static int64 waiting_since_ms = 0;

	if (!pgr_reads_must_wait())
		waiting_since_ms = 0;
	else if (waiting_since_ms == 0)
		waiting_since_ms = pgr_now_ms();
	return pgr_reads_are_allowed() &&
		   (waiting_since_ms == 0 || pgr_now_ms() - waiting_since_ms < (int64) pgr_election_timeout * 3 / 2);
}

void
pgr_http_look(PgrHttpFacts *facts)
{
	int64 checked_ms = (int64) pg_atomic_read_u64(&pgr_published[PGR_PUBLISHED_FINDINGS].at_ms);
	char why[256];
	struct timespec wall;

	memset(facts, 0, sizeof(*facts));
	clock_gettime(CLOCK_REALTIME, &wall);
	facts->now_ms = (int64) wall.tv_sec * 1000 + wall.tv_nsec / 1000000;
	facts->node = pgr_node_name;
	facts->version = PGR_VERSION;
	facts->server_version = GetConfigOption("server_version", false, false);
	facts->sync_mode = pgr_settings_sync_mode_name();
	facts->findings_age_ms = Max(pgr_now_ms() - checked_ms, 0);
	look_at_worker(facts);
	facts->stopping = is_stopping();
	facts->keeps_readers = pgr_now_ms() < (int64) pg_atomic_read_u64(&pgr_fence->readers_until_ms);
	facts->reads_allowed = answers_reads();
	facts->excluded = !pgr_load_balance;
	facts->recovering = RecoveryInProgress();
	pgr_finding_get(PGR_FINDING_SESSIONS, why, sizeof(why));
	facts->takes_sessions = !facts->stopping && (!facts->recovering || HotStandbyActive()) && why[0] == '\0';
	if (facts->recovering)
		look_at_standby(facts);
	else
		facts->replayed_lsn = facts->flushed_lsn = GetFlushRecPtr(&facts->timeline);
	look_at_identity(facts);

	/* Last: a lease that ends meanwhile has ended. */
	look_at_fence(facts);
}
