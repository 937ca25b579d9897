/*
 * rejoin/job.c
 *		The process that does the work before a start, attempt after attempt.
 */
#include "postgres.h"

#include <signal.h>
#include <unistd.h>

#include "access/xlog_internal.h"

#include "base/clock.h"
#include "base/files.h"
#include "peers/conninfo.h"
#include "peers/other_cluster.h"
#include "rejoin/former_primary.h"
#include "rejoin/job.h"
#include "rejoin/work.h"
#include "settings/settings.h"
#include "state/identity.h"
#include "state/node_table.h"
#include "state/state_directory.h"

#define REWIND_ATTEMPTS 2
#define SOURCE_ATTEMPTS 3

/* Some minutes for an operator; then the primary may be another one. */
#define DENIED_ATTEMPTS 20
#define LOOK_FOR_ORDER_MS 100
#define PAUSE_MS 1000
#define PAUSE_LIMIT_MS 60000
/* Asking the source costs little, and an operator who has mended something wants to see it go on. */
#define REFUSED_PAUSE_LIMIT_MS 10000

/* Refusals of the source in a row, as this process has seen them.  They say nothing about whether the data can be
 * rewound. */
static uint32 refusals = 0;

/* The programs it runs, and what they run, are in its process group. */
static void
end_group(int signal_number)
{
	(void) kill(0, SIGKILL);
}

static void
save(const PgrJob *job)
{
	char problem[512];

	if (!pgr_job_file_write(job, problem, sizeof(problem)))
		ereport(FATAL, (errmsg("pg_replica cannot go on with its work: %s", problem)));
}

/* A rewind can become a clone as long as nothing of a finished rewind or clone is in the data directory. */
static bool
can_still_be_cloned(const PgrJob *job)
{
	return job->work == PGR_WORK_REWIND && (job->step <= PGR_STEP_STAGED || job->step == PGR_STEP_REWINDING);
}

static void
clone_instead(PgrJob *job, uint32 failures)
{
	job->work = PGR_WORK_CLONE;
	job->step = Min(job->step, PGR_STEP_STAGED);
	job->failures = failures;
}

/* The fork belongs to the former source, so the new one is asked for its own. */
static void
take_source(PgrJob *job, const char *source)
{
	strlcpy(job->source, source, sizeof(job->source));
	job->timeline = 0;
	job->fork = InvalidXLogRecPtr;
}

/*
 * The voter child learns from the cluster where the data is to come from, and
 * that may change while the work waits.  A clone is never taken back to a
 * rewind: the data may be damaged already.
 */
static void
take_order(PgrJob *job)
{
	PgrJob order;

	if (!pgr_order_is_new())
		return;
	pgr_order_to_job(&order);
	take_source(job, order.source);
	job->standby[0] = '\0';
	job->identity_length = order.identity_length;
	memcpy(job->identity, order.identity, order.identity_length);
	if (order.work == PGR_WORK_CLONE && can_still_be_cloned(job))
		clone_instead(job, 0);
	save(job);
}

/* A new order ends the pause at once. */
static void
pause_before_next(const PgrJob *job)
{
	bool refused = pgr_source_refusal != PGR_REFUSAL_NONE;
	/* Another source has refused nothing yet. */
	uint32 attempts = refused ? Max(refusals, 1) : job->failures;
	int64 until =
		pgr_now_ms() + pgr_clock_backoff(attempts - 1, PAUSE_MS, refused ? REFUSED_PAUSE_LIMIT_MS : PAUSE_LIMIT_MS);

	pgr_progress_phase(PGR_PHASE_WAITING);
	while (pgr_now_ms() < until && !pgr_order_is_new())
		pg_usleep(LOOK_FOR_ORDER_MS * 1000L);
}

static void
count_failure(PgrJob *job)
{
	if (pgr_source_refusal != PGR_REFUSAL_NONE && job->step != PGR_STEP_REWINDING)
	{
		refusals++;
		return;
	}
	refusals = 0;
	job->failures++;
	if (can_still_be_cloned(job) && (job->step == PGR_STEP_REWINDING || job->failures >= REWIND_ATTEMPTS))
	{
		ereport(LOG, (errmsg("pg_replica clones this node, because rewinding it failed %s",
							 job->step == PGR_STEP_REWINDING ? "half-way" : "repeatedly")));
		clone_instead(job, 1);
	}
	save(job);
}

/* A standby that fails, restarts or is promoted while it is copied is not asked again; true if so. */
static bool
leave_standby(PgrJob *job)
{
	if (job->standby[0] == '\0' || job->step >= PGR_STEP_REMOVING)
		return false;
	ereport(LOG, (errmsg("pg_replica takes the copy from node \"%s\", because node \"%s\" did not give one",
						 job->source, job->standby)));
	job->standby[0] = '\0';
	save(job);
	return true;
}

/*
 * The source is lost, or is no primary any more, or does not let us in.  Data that is as it was goes
 * on as a standby, which a leader tells from whom to take new data; true if
 * so.  Data that is not complete can only be replaced, and the primary of the
 * moment is the one that admits us.
 */
static bool
leave_source(PgrJob *job)
{
	int node = pgr_node_number(job->source);
	char problem[512];

	if (!(pgr_source_refusal == PGR_REFUSAL_LOST && refusals >= SOURCE_ATTEMPTS) &&
		!(pgr_source_refusal == PGR_REFUSAL_DENIED && refusals >= DENIED_ATTEMPTS))
		return false;
	if (job->step == PGR_STEP_ORDERED)
	{
		ereport(LOG,
				(errmsg("pg_replica gives up its work, because node \"%s\" takes no connection for it", job->source),
				 errdetail("The server starts with the data that it has, and is told by the cluster what to do.")));
		/* Half a copy takes room that the server needs. */
		(void) pgr_file_tree_remove(PGR_CLONE_DIRECTORY);
		(void) pgr_file_tree_remove(XLOGDIR "/" PGR_CLONE_DIRECTORY);
		return pgr_state_directory_remove(PGR_STORE_WORK, problem, sizeof(problem));
	}
	if (pgr_is_other_cluster(job->source))
		return false;
	refusals = 0;
	do
		node = (node + 1) % pgr_config.n_nodes;
	while ((node == pgr_config.self || pgr_config.nodes[node].name[0] == '\0') && pgr_node_count() > 1);
	take_source(job, pgr_config.nodes[node].name);
	save(job);
	return false;
}

static void
finish(const PgrJob *job)
{
	char problem[512];

	pgr_progress_phase(PGR_PHASE_FINISHING);
	if (!pgr_label_accept())
		ereport(FATAL, (errmsg("pg_replica could not write \"%s\": %m", PGR_LABEL_FILE)));
	if ((job->identity_length > 0 &&
		 !pgr_identity_write(job->identity, job->identity_length, problem, sizeof(problem))) ||
		!pgr_state_directory_remove(PGR_STORE_WORK, problem, sizeof(problem)))
		ereport(FATAL, (errmsg("pg_replica could not finish its work: %s", problem)));
}

void
pgr_job_main(void)
{
	PgrJob job;
	bool found;
	char problem[512];

	(void) signal(SIGTERM, end_group);
	pgr_conninfo_forget_environment();
	if (!pgr_job_file_read(&job, &found, problem, sizeof(problem)))
		ereport(FATAL, (errmsg("pg_replica cannot go on with its work: %s", problem)));
	/* Ended after the job file was removed, and before this could be told; or there is none yet. */
	if (!found && (pg_atomic_read_u32(&pgr_work->ended_on) == 0 || !pgr_former_primary_needs_rewind(&job)))
		_exit(0);
	for (;;)
	{
		take_order(&job);
		pg_atomic_write_u32(&pgr_work->work, job.work);
		pg_atomic_write_u32(&pgr_work->attempt, job.failures + refusals + 1);
		pgr_source_refusal = PGR_REFUSAL_NONE;
		if (job.work == PGR_WORK_REWIND ? pgr_rewind_attempt(&job) : pgr_clone_attempt(&job))
			break;
		/* Ended for a newer order: that is no failure. */
		if (pgr_order_is_new() || leave_standby(&job))
			continue;
		/* Taken out of pg_replica.nodes since: it is as good as gone. */
		if (pgr_node_number(job.source) < 0 && pgr_config.n_nodes > 0 && !pgr_is_other_cluster(job.source))
			pgr_source_refusal = PGR_REFUSAL_LOST;
		count_failure(&job);
		if (leave_source(&job))
			_exit(0);
		pause_before_next(&job);
	}
	finish(&job);
	_exit(0);
}
