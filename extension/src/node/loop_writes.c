/*
 * node/loop_writes.c
 *		Tells the core where the commits end, and how quickly the disks take writes.
 */
#include "postgres.h"

#include "access/transam.h"

#include "base/compat.h"
#include "fence/fence.h"
#include "node/border.h"
#include "node/loop.h"
#include "node/worker.h"
#include "wal/wal_position.h"

/*
 * A position beyond which this primary has no commit.  PostgreSQL counts a transaction that has ended or was prepared
 * after it has written its record, and before it answers the client.  While the count moves the answer is the highest
 * position, so that steady load causes no events.
 */
static XLogRecPtr
commits_end(const PgrObservation *seen)
{
	static uint64 counted = 0;
	static XLogRecPtr end = InvalidXLogRecPtr;
	uint64 before = counted;

	if (seen->phase != PGR_POSTGRES_PRIMARY)
		return InvalidXLogRecPtr;
	counted = PgrEndedTransactions();
	pg_read_barrier();
	/* The fence has not been open since the promotion. */
	if (pg_atomic_read_u32(&pgr_fence->changes) == 0)
		return end = seen->fork_lsn;
	if (counted == before)
		return end;
	end = pgr_wal_written();
	return PG_INT64_MAX;
}

void
pgr_loop_tell_writes(PgrLoop *loop, const PgrObservation *seen)
{
	static XLogRecPtr told_end = InvalidXLogRecPtr;
	static PgrDiskPace told;
	XLogRecPtr end = commits_end(seen);
	PgrDiskPace disk = pgr_disk_look(seen->flushed_lsn);

	if (end == told_end && disk.waits == told.waits && disk.slow_ms == told.slow_ms)
		return;
	told_end = end;
	told = disk;
	pgr_event_writes_seen(&loop->event, end, disk.waits, disk.slow_ms);
	pgr_loop_step(loop);
}

void
pgr_loop_tell_recalled(PgrLoop *loop)
{
	PgrWorkerMemory memory = *pgr_worker_memory;

	if (!memory.whole)
		return;
	pgr_event_recalled(&loop->event, memory.followed, memory.timeline, memory.commits_end);
	pgr_loop_step(loop);
}
