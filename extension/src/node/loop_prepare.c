/*
 * node/loop_prepare.c
 *		Prepares the first step of the voting loop: buffers, secret, state directory, core,
 *		network.
 */
#include "postgres.h"

#include <poll.h>

#include "base/clock.h"
#include "base/text.h"
#include "node/border.h"
#include "runtime/core.h"
#include "runtime/core_guard.h"
#include "node/loop.h"
#include "node/trace.h"
#include "peers/auth.h"
#include "peers/connections.h"
#include "settings/settings.h"
#include "state/findings.h"
#include "state/state_directory.h"
#include "state/wake.h"

#define LOCK_RETRY_MS 50
#define LOCK_LOG_AFTER_MS 2000
#define LOCK_LOG_EVERY_MS 60000

/* The process that voted before this one may need a moment to leave. */
static bool
take_lock(PgrLoop *loop, PgrLoopGoesOn goes_on)
{
	int64 since = pgr_now_ms();
	int64 logged = 0;

	while (!pgr_state_directory_lock(loop->problem, sizeof(loop->problem)))
	{
		int64 now = pgr_now_ms();
		struct pollfd wake = {.fd = pgr_wake_fd, .events = POLLIN};

		pgr_loop_heartbeat(now);
		if (now - since > LOCK_LOG_AFTER_MS && (logged == 0 || now - logged > LOCK_LOG_EVERY_MS))
		{
			logged = now;
			pgr_finding_set(PGR_FINDING_STORE, loop->problem);
			ereport(LOG, (errmsg("pg_replica does not vote: %s", loop->problem),
						  errhint("Two servers must not have the same pg_replica.state_dir.")));
		}
		if (!goes_on())
			return false;
		(void) poll(&wake, 1, LOCK_RETRY_MS);
	}
	return true;
}

bool
pgr_loop_prepare(PgrLoop *loop, PgrLoopGoesOn goes_on)
{
	char *problem = loop->problem;
	size_t size = sizeof(loop->problem);
	int64 start_number;
	int64 seed;

	loop->event.data = malloc(PGR_CORE_MAX_EVENT);
	loop->event.capacity = PGR_CORE_MAX_EVENT;
	loop->actions = malloc(PGR_CORE_MAX_ACTIONS);
	if (loop->event.data == NULL || loop->actions == NULL)
		return pgr_fail(problem, size, "no memory for the buffers of the core");
	if (!pgr_auth_load_or_keep(pgr_secret_file, problem, size))
	{
		pgr_finding_set(PGR_FINDING_SECRET, problem);
		return false;
	}
	pgr_finding_set(PGR_FINDING_SECRET, "");
	pgr_finding_set(PGR_FINDING_VERSION, "");
	if (!pgr_state_directory_open(pgr_state_dir, problem, size))
	{
		pgr_finding_set(PGR_FINDING_STORE, problem);
		return false;
	}
	if (!take_lock(loop, goes_on))
		return false;
	start_number = pgr_state_directory_next_start(problem, size);
	if (start_number == 0)
	{
		pgr_finding_set(PGR_FINDING_STORE, problem);
		return false;
	}
	pgr_finding_set(PGR_FINDING_STORE, "");
	if (!pg_strong_random(&seed, sizeof(seed)))
		return pgr_fail(problem, size, "no random number could be made");
	if (!pgr_core_guard_start(problem, size) || !pgr_border_start_event(&loop->event, seed, loop->child, problem, size))
		return false;
	loop->sync_mode = pgr_sync_mode;
	loop->sync_standbys = loop->standbys_told = pgr_sync_standbys;
	loop->mismatch_allowed = pgr_allow_collation_mismatch;
	loop->priority = pgr_priority;
	loop->crash_restart_grace = pgr_crash_restart_grace;
	loop->max_failover_lag = pgr_max_failover_lag;
	loop->last_primary_wait = pgr_last_primary_wait;
	pgr_trace_begin(loop->child);
	pgr_addresses_recall();
	pgr_connections_init(start_number);
	pgr_twins_init();
	return true;
}
