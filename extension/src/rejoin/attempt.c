/*
 * rejoin/attempt.c
 *		Has Java make one attempt (pgreplica.rejoin), and carries out its calls.
 */
#include "postgres.h"

#include "common/relpath.h"
#include "miscadmin.h"
#include "utils/memutils.h"

#include "rejoin/calls.h"
#include "rejoin/work.h"
#include "runtime/core_guard.h"

/* pg_basebackup has an argument for each tablespace, and Java refuses more than 100 of those. */
#define MOST_WORDS 128

static struct
{
	const char *task;
	PgrJob *job;
	XLogRecPtr end;
	PgrRefusal refusal;
} attempt;

static void
show_failure(const char *text, PgrRefusal refusal)
{
	attempt.refusal = refusal;
	SpinLockAcquire(&pgr_work->mutex);
	strlcpy(pgr_work->failure, text, sizeof(pgr_work->failure));
	SpinLockRelease(&pgr_work->mutex);
}

static void
show_progress(uint64 done, uint64 total)
{
	pg_atomic_write_u64(&pgr_work->done_bytes, done);
	pg_atomic_write_u64(&pgr_work->total_bytes, total);
}

void
pgr_attempt_show(PgrWorkPhase phase)
{
	show_progress(0, 0);
	pg_atomic_write_u32(&pgr_work->phase, phase);
}

static bool
carry_out(char **word, StringInfo reply)
{
	PgrJob *job = attempt.job;

	if (IS("JOB"))
		return REPLY("%s", attempt.task) && REPLY("%s", job->source) && REPLY("%s", job->standby) &&
			   REPLY("%s", job->why) && REPLY("%s", job->node) && REPLY("%s", DataDir) && REPLY("%s", pgr_state_dir) &&
			   REPLY(TABLESPACE_VERSION_DIRECTORY) &&
			   REPLY("%d %u %X/%X %X/%X %d", job->step, job->timeline, LSN_FORMAT_ARGS(job->fork),
					 LSN_FORMAT_ARGS(attempt.end), job->method);
	if (IS("STEP"))
		pgr_job_file_step(job, atoi(word[1]));
	else if (IS("PHASE"))
		pgr_attempt_show(atoi(word[1]));
	else if (IS("PROGRESS"))
		show_progress(atoll(word[1]), atoll(word[2]));
	else if (IS("LOG"))
		ereport(LOG, (errmsg("%s", word[1]), word[2][0] != '\0' ? errdetail("%s", word[2]) : 0));
	else if (IS("FAILED"))
		show_failure(word[1], atoi(word[2]));
	else if (IS("SLEEP"))
		pg_usleep(atoi(word[1]) * 1000L);
	else
		return pgr_server_call(word, reply);
	return true;
}

/* NativeHost.java reads the result: the error and the length of the words, then the words. */
static const void *
answer(char *words, int32 n)
{
	static const int32 just_good[2] = {0, 0};
	char *word[MOST_WORDS + 1] = {NULL};
	StringInfoData reply;
	int32 error;
	int32 *result = NULL;

	for (int i = 0; i < Min(n, MOST_WORDS); i++, words += strlen(words) + 1)
		word[i] = words;
	initStringInfo(&reply);
	errno = 0;
	error = carry_out(word, &reply) ? 0 : errno != 0 ? errno : -1;
	if (error != 0 && reply.len == 0)
		appendBinaryStringInfo(&reply, strerror(error), strlen(strerror(error)) + 1);
	if (reply.len > 0)
	{
		result = palloc(sizeof(just_good) + reply.len);
		result[0] = error;
		result[1] = reply.len;
		memcpy(result + 2, reply.data, reply.len);
	}
	pfree(reply.data);
	return result != NULL ? result : just_good;
}

/* Java reads replies as late as it likes, so they stay until the attempt ends. */
static bool
run(const char *task, PgrJob *job)
{
	static bool java_runs = false;
	MemoryContext replies = AllocSetContextCreate(TopMemoryContext, "pg_replica attempt", ALLOCSET_DEFAULT_SIZES);
	MemoryContext before = MemoryContextSwitchTo(replies);
	char problem[600];
	int done = -1;

	attempt.task = task;
	attempt.job = job;
	java_runs = java_runs || pgr_core_guard_start(problem, sizeof(problem));
	if (!java_runs || (done = pgr_core_guard_rejoin(answer, problem, sizeof(problem))) < 0)
		ereport(FATAL, (errmsg("pg_replica cannot go on with its work: %s", problem)));
	(void) answer("DISCONNECT", 1);
	MemoryContextSwitchTo(before);
	MemoryContextDelete(replies);
	return done;
}

bool
pgr_attempt_run(PgrJob *job, PgrRefusal *refusal)
{
	bool done = run(job->work == PGR_WORK_REWIND ? "rewind" : "clone", job);

	*refusal = attempt.refusal;
	return done;
}

void
pgr_attempt_keep_wal(TimeLineID timeline, XLogRecPtr fork, XLogRecPtr end)
{
	attempt.end = end;
	(void) run("keep", &(PgrJob){.timeline = timeline, .fork = fork});
}
