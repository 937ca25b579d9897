/*
 * rejoin/order.c
 *		The order to rewind or clone this node.
 *
 * While the server runs, the order is the job file in the state directory,
 * and is carried out before the next start.  While work is going on, the
 * helper owns that file, and takes another order from shared memory.
 */
#include "postgres.h"

#include "base/process.h"
#include "peers/other_cluster.h"
#include "rejoin/order.h"
#include "rejoin/work.h"
#include "settings/settings.h"
#include "state/node_table.h"
#include "state/shared_memory.h"

PgrWorkShared *pgr_work = NULL;

/* PgrWork that is ordered, as far as this process knows; -1: look. */
static int pending = -1;

/* Of the helper: the number of the last order that it knows. */
static uint32 order_taken = 0;

void
pgr_order_init(void)
{
	PgrWorkShared *work = pgr_work = pgr_shared_part(sizeof(PgrWorkShared));

	pg_atomic_init_u32(&work->work, PGR_WORK_NONE);
	pg_atomic_init_u32(&work->phase, PGR_PHASE_NONE);
	pg_atomic_init_u32(&work->attempt, 0);
	pg_atomic_init_u64(&work->done_bytes, 0);
	pg_atomic_init_u64(&work->total_bytes, 0);
	pg_atomic_init_u32(&work->voter_pid, 0);
	pg_atomic_init_u32(&work->foreign_label, 0);
	pg_atomic_init_u32(&work->lacks_checkpoint, 0);
	pg_atomic_init_u32(&work->ended_on, 0);
	pg_atomic_init_u64(&work->waits_since_ms, 0);
	pg_atomic_init_u32(&work->cannot_cut, 0);
	pg_atomic_init_u32(&work->answered, 0);
	SpinLockInit(&work->mutex);
	work->order_number = 0;
	work->failure[0] = '\0';
}

/* The voter child cannot write the job file: the helper owns it. */
static void
order_before_start(PgrWork work, const char *source, const uint8 *identity, size_t length)
{
	PgrWorkShared *shared = pgr_work;

	SpinLockAcquire(&shared->mutex);
	shared->order_work = work;
	strlcpy(shared->order_source, source, sizeof(shared->order_source));
	shared->order_identity_length = length;
	memcpy(shared->order_identity, identity, length);
	shared->order_number++;
	SpinLockRelease(&shared->mutex);
}

void
pgr_order_answer(PgrWork work, const char *source, XLogRecPtr fork, const uint8 *identity, size_t identity_length,
				 const char *why)
{
	PgrWorkShared *shared = pgr_work;

	SpinLockAcquire(&shared->mutex);
	shared->order_fork = fork;
	strlcpy(shared->order_why, why, sizeof(shared->order_why));
	SpinLockRelease(&shared->mutex);
	order_before_start(work, source, identity, Min(identity_length, PGR_IDENTITY_MAX));
	pg_atomic_write_u32(&shared->answered, 1);
}

void
pgr_order_to_job(PgrJob *job)
{
	PgrWorkShared *shared = pgr_work;

	memset(job, 0, sizeof(*job));
	strlcpy(job->node, pgr_node_name, sizeof(job->node));
	job->timeline = pg_atomic_read_u32(&shared->ended_on);
	SpinLockAcquire(&shared->mutex);
	job->work = shared->order_work;
	strlcpy(job->source, shared->order_source, sizeof(job->source));
	job->identity_length = shared->order_identity_length;
	memcpy(job->identity, shared->order_identity, shared->order_identity_length);
	job->fork = shared->order_fork;
	strlcpy(job->why, shared->order_why, sizeof(job->why));
	order_taken = shared->order_number;
	SpinLockRelease(&shared->mutex);
}

bool
pgr_order_give(PgrWork work, const char *source, const char *standby, const uint8 *identity, size_t identity_length,
			   const char *why, char *error, size_t error_size)
{
	PgrJob job = {0};

	if (work == PGR_WORK_NONE)
		return true;
	if (identity_length > PGR_IDENTITY_MAX)
	{
		snprintf(error, error_size, "an identity of %zu bytes is longer than %d", identity_length, PGR_IDENTITY_MAX);
		return false;
	}
	if (pgr_node_number(source) < 0 && !pgr_is_other_cluster(source))
	{
		snprintf(error, error_size, "node \"%s\" is not in pg_replica.nodes", source);
		return false;
	}
	if (pgr_is_before_start)
	{
		order_before_start(work, source, identity, identity_length);
		return true;
	}
	strlcpy(job.node, pgr_node_name, sizeof(job.node));
	job.work = work;
	job.step = PGR_STEP_ORDERED;
	strlcpy(job.source, source, sizeof(job.source));
	strlcpy(job.standby, standby, sizeof(job.standby));
	job.identity_length = identity_length;
	memcpy(job.identity, identity, identity_length);
	strlcpy(job.why, why, sizeof(job.why));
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

bool
pgr_order_is_new(void)
{
	PgrWorkShared *work = pgr_work;
	uint32 number;

	SpinLockAcquire(&work->mutex);
	number = work->order_number;
	SpinLockRelease(&work->mutex);
	return number != order_taken;
}

void
pgr_order_taken(uint32 number)
{
	order_taken = number;
}
