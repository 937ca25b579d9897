/*
 * node/loop_writes.c
 *		Tells the core where the commits end, how much WAL a replay would take, and how quickly the disks take writes.
 */
#include "postgres.h"

#include "access/transam.h"
#include "access/xlog.h"
#include "storage/lwlock.h"

#include "assistant/probes/disk_probe.h"
#include "base/compat.h"
#include "fence/fence.h"
#include "node/border.h"
#include "node/loop.h"
#include "node/shutdown.h"
#include "node/worker.h"
#include "wal/wal_position.h"

/* So steady load causes few events. */
#define REPLAY_STEP_MB 32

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

/* The checkpointer holds this lock while it writes pg_control.  The last voter can take none. */
static int
replay_megabytes(const PgrObservation *seen, int known)
{
	XLogRecPtr redo;
	TimeLineID timeline;

	if (seen->phase != PGR_POSTGRES_PRIMARY || pgr_is_last_voter ||
		!LWLockConditionalAcquire(ControlFileLock, LW_SHARED))
		return known;
	GetOldestRestartPoint(&redo, &timeline);
	LWLockRelease(ControlFileLock);
	return seen->flushed_lsn > redo ? TYPEALIGN_DOWN(REPLAY_STEP_MB, (seen->flushed_lsn - redo) >> 20) : 0;
}

static void
tell_writes(PgrLoop *loop, const PgrObservation *seen)
{
	static XLogRecPtr told_end = InvalidXLogRecPtr;
	static PgrDiskPace told;
	static int told_mb = 0;
	XLogRecPtr end = commits_end(seen);
	int replay_mb = replay_megabytes(seen, told_mb);
	PgrDiskPace disk = pgr_disk_look(seen->flushed_lsn);

	if (end == told_end && disk.waits == told.waits && disk.slow_ms == told.slow_ms && disk.loaded == told.loaded &&
		replay_mb == told_mb)
		return;
	told_end = end;
	told = disk;
	told_mb = replay_mb;
	pgr_event_writes_seen(&loop->event, end, disk.waits, disk.slow_ms, disk.loaded, replay_mb);
	pgr_loop_step(loop);
}

/*
 * The core relies on finding every acknowledged commit in the first observation after it has closed the fence.  It may
 * close the fence at any event, so the server is observed again if that has happened here.
 */
void
pgr_loop_observe_with_writes(PgrLoop *loop, PgrObservation *seen)
{
	bool had_lease;

	do
	{
		had_lease = pg_atomic_read_u64(&pgr_fence->deadline) != 0;
		pgr_observe(seen);
		tell_writes(loop, seen);
	} while (had_lease && pg_atomic_read_u64(&pgr_fence->deadline) == 0);
	if (seen->phase == PGR_POSTGRES_PRIMARY || seen->phase == PGR_POSTGRES_STANDBY)
		(void) pgr_reads_look();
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
