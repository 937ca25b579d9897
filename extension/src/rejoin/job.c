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
#include "remote/conninfo.h"
#include "rejoin/former_primary.h"
#include "rejoin/job.h"
#include "rejoin/work.h"
#include "state/identity.h"
#include "state/state_directory.h"

/* The voter child answers long before; this is for one that cannot vote. */
#define ANSWER_WITHIN_MS 10000
#define LOOK_MS 10

/* The programs it runs, and what they run, are in its process group. */
static void
end_group(int signal_number)
{
	(void) kill(0, SIGKILL);
}

/* The server starts with the data that it has. */
static void
give_up(void)
{
	char problem[512];

	/* Half a copy takes room that the server needs. */
	(void) pgr_file_tree_remove(PGR_CLONE_DIRECTORY);
	(void) pgr_file_tree_remove(XLOGDIR "/" PGR_CLONE_DIRECTORY);
	if (!pgr_state_directory_remove(PGR_STORE_WORK, problem, sizeof(problem)))
		ereport(FATAL, (errmsg("pg_replica could not give up its work: %s", problem)));
	_exit(0);
}

/* The core decides what follows a failed attempt (Rejoining.java).  Without its answer the job stays as it is. */
static void
await_next_attempt(PgrJob *job, PgrRefusal refusal)
{
	int64 failed_ms = pgr_now_ms();
	PgrAttempt next;

	pgr_attempt_show(PGR_PHASE_WAITING);
	pgr_order_ask(job, refusal);
	while ((next = pgr_order_attempt()).awaits_answer)
	{
		if (pgr_now_ms() - failed_ms >= ANSWER_WITHIN_MS)
			return;
		pg_usleep(LOOK_MS * 1000L);
	}
	if (next.job.work == PGR_WORK_NONE)
		give_up();
	/* A clone begins anew, whatever a rewind has done to the data. */
	if (next.job.work != job->work)
		next.job.step = Min(job->step, PGR_STEP_STAGED);
	/* Another source has left this node's timeline at a place of its own, and is asked for it. */
	if (strcmp(next.job.source, job->source) != 0)
	{
		next.job.timeline = 0;
		next.job.fork = InvalidXLogRecPtr;
	}
	next.job.standby[0] = '\0';
	*job = next.job;
	pgr_job_file_step(job, job->step);
	while (pgr_now_ms() - failed_ms < next.after_ms)
		pg_usleep(LOOK_MS * 1000L);
}

static void
finish(const PgrJob *job)
{
	char problem[512];

	pgr_attempt_show(PGR_PHASE_FINISHING);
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
	PgrRefusal refusal;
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
		pg_atomic_write_u32(&pgr_work->work, job.work);
		(void) pg_atomic_fetch_add_u32(&pgr_work->attempt, 1);
		if (pgr_attempt_run(&job, &refusal))
			break;
		await_next_attempt(&job, refusal);
	}
	finish(&job);
	_exit(0);
}
