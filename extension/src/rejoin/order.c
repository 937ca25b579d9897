/*
 * rejoin/order.c
 *		The order to rewind or clone this node.
 *
 * While the server runs, the order is the job file in the state directory,
 * and is carried out before the next start.  While work is going on, the
 * helper owns that file, and takes the core's answers from shared memory.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"

#include "base/process.h"
#include "base/text.h"
#include "remote/other_cluster.h"
#include "rejoin/order.h"
#include "rejoin/work.h"
#include "settings/settings.h"
#include "state/node_table.h"
#include "state/shared_memory.h"

PgrWorkShared *pgr_work = NULL;

/* PgrWork that is ordered, as far as this process knows; -1: look. */
static int pending = -1;

void
pgr_order_init(void)
{
	pgr_work = pgr_shared_part(sizeof(PgrWorkShared));
	SpinLockInit(&pgr_work->mutex);
}

static PgrJob
new_job(PgrWork work, const char *source, const uint8 *identity, size_t identity_length, const char *why)
{
	PgrJob job = {.work = work, .step = PGR_STEP_ORDERED, .identity_length = Min(identity_length, PGR_IDENTITY_MAX)};

	strlcpy(job.node, pgr_node_name, sizeof(job.node));
	strlcpy(job.source, source, sizeof(job.source));
	memcpy(job.identity, identity, job.identity_length);
	strlcpy(job.why, why, sizeof(job.why));
	return job;
}

void
pgr_order_answer(PgrWork work, const char *source, XLogRecPtr fork, const uint8 *identity, size_t identity_length,
				 const char *why)
{
	PgrJob job = new_job(work, source, identity, identity_length, why);

	job.timeline = pg_atomic_read_u32(&pgr_work->ended_on);
	job.fork = fork;
	SpinLockAcquire(&pgr_work->mutex);
	pgr_work->next.job = job;
	SpinLockRelease(&pgr_work->mutex);
	pg_atomic_write_u32(&pgr_work->answered, 1);
}

void
pgr_order_ask(const PgrJob *job, PgrRefusal refusal)
{
	PgrAttempt *next = &pgr_work->next;

	SpinLockAcquire(&pgr_work->mutex);
	next->id++;
	next->awaits_answer = true;
	next->job = *job;
	next->refusal = refusal;
	SpinLockRelease(&pgr_work->mutex);
}

void
pgr_order_try_again(int64 id, PgrWork work, const char *source, uint32 failures, uint32 refusals, int64 after_ms)
{
	PgrAttempt *next = &pgr_work->next;

	SpinLockAcquire(&pgr_work->mutex);
	if (next->id == id)
	{
		next->awaits_answer = false;
		next->job.work = work;
		strlcpy(next->job.source, source, sizeof(next->job.source));
		next->job.failures = failures;
		next->refusals = refusals;
		next->after_ms = after_ms;
	}
	SpinLockRelease(&pgr_work->mutex);
}

PgrAttempt
pgr_order_attempt(void)
{
	PgrAttempt copy;

	SpinLockAcquire(&pgr_work->mutex);
	copy = pgr_work->next;
	SpinLockRelease(&pgr_work->mutex);
	return copy;
}

bool
pgr_order_give(PgrWork work, PgrMethod method, const char *source, const char *standby, const uint8 *identity,
			   size_t identity_length, const char *why, char *error, size_t error_size)
{
	PgrJob job = new_job(work, source, identity, identity_length, why);

	if (identity_length > PGR_IDENTITY_MAX)
		return pgr_fail(error, error_size, "an identity of %zu bytes is longer than %d", identity_length,
						PGR_IDENTITY_MAX);
	if (pgr_node_number(source) < 0 && !pgr_is_other_cluster(source))
		return pgr_fail(error, error_size, "node \"%s\" is not in pg_replica.nodes", source);
	if (pgr_is_before_start)
		return pgr_fail(error, error_size, "the server is down, and the job file belongs to the helper");
	strlcpy(job.standby, standby, sizeof(job.standby));
	job.method = method;
	/*
	 * pg_rewind takes a standby's minimum recovery point for the end of its WAL.  Records that change no page, such as
	 * the first one of a timeline, do not move that point.  This does.
	 */
	if (work == PGR_WORK_REWIND && RecoveryInProgress())
		XLogFlush(GetXLogReplayRecPtr(NULL));
	if (!pgr_job_file_write(&job, error, error_size))
		return false;
	pending = work;
	return true;
}

PgrWork
pgr_order_pending(void)
{
	if (pending < 0)
	{
		PgrJob job;
		bool found;
		char problem[512];

		if (!pgr_job_file_read(&job, &found, problem, sizeof(problem)))
			return PGR_WORK_NONE;
		pending = found ? job.work : PGR_WORK_NONE;
	}
	return pending;
}

void
pgr_order_note_pending(PgrWork work)
{
	pending = work;
}

const char *
pgr_order_phase_name(PgrWorkPhase phase)
{
	static const char *const names[] = {[PGR_PHASE_NONE] = "preparing",
										[PGR_PHASE_SAVING] = "looking for the fork",
										[PGR_PHASE_REWINDING] = "rewinding",
										[PGR_PHASE_COPYING] = "copying",
										[PGR_PHASE_SWAPPING] = "swapping",
										[PGR_PHASE_FINISHING] = "finishing",
										[PGR_PHASE_RESTORE_COMMAND] = "running restore_command",
										[PGR_PHASE_CLONE_COMMAND] = "running clone_command"};
	static char waiting[PGR_WHY_SIZE + 64];
	char failure[PGR_WHY_SIZE];

	if (phase != PGR_PHASE_WAITING)
		return names[phase];
	SpinLockAcquire(&pgr_work->mutex);
	strlcpy(failure, pgr_work->failure, sizeof(failure));
	SpinLockRelease(&pgr_work->mutex);
	snprintf(waiting, sizeof(waiting), "waiting for the next attempt%s%s", failure[0] != '\0' ? ": " : "", failure);
	return waiting;
}
