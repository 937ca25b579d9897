/*
 * node/loop_progress.c
 *		Tells the core that a checkpoint or a shutdown makes progress.
 *
 * PostgreSQL publishes nothing while a checkpoint syncs or runs at full speed, so the kernel is asked.  CPU time
 * alone would not do: the checkpointer also uses some while it polls for a process that is stuck.
 */
#include "postgres.h"

#include "base/compat.h"

#include "miscadmin.h"
#include "storage/proc.h"

#include "assistant/probes/disk_probe.h"
#include "base/cpu_times.h"
#include "node/border.h"
#include "node/loop.h"
#include "node/shutdown.h"

#define LOOK_EVERY_MS 250

/* A disk that finishes no write for so long hangs. */
#define ONE_WRITE_MS 5000

/* The fsync() of one file, of 1 GB at most.  A device may work for others, and hang for this server. */
#define ONE_FILE_MS 60000

static bool
checkpointer_works(int64 now)
{
	static long long written;
	static long long ran_ns;
	static int64 ran_at_ms;
	static uint64 sectors;
	uint64 sectors_before = sectors;
	pid_t pid = PgrCheckpointerPid();
	PgrDiskUse use = pgr_cpu_times_disk_use_of(pid);
	long long ran = pgr_cpu_times_of(pid).ran_ns;
	bool wrote = use.written > written;

	if (ran != ran_ns)
		ran_at_ms = now;
	ran_ns = ran;
	written = use.written;
	sectors = pgr_disk_data_sectors();
	return wrote || (use.waits && now - ran_at_ms < (sectors > sectors_before ? ONE_FILE_MS : ONE_WRITE_MS));
}

/* The shutdown checkpoint begins after the last session, and each has to unmap the shared buffers that it has used. */
static bool
sessions_end(void)
{
	static int left = 0;
	int before = left;

	left = 0;
	for (int i = 0; i < MaxBackends; i++)
		left += ProcGlobal->allProcs[i].procLatch.owner_pid != 0;
	return left < before;
}

/* With archive_mode the shutdown fills the last segment, and all of that is sent before the checkpoint. */
static bool
successor_receives(void)
{
	static XLogRecPtr received = InvalidXLogRecPtr;
	XLogRecPtr before = received;

	received = pgr_shutdown_received();
	return before != InvalidXLogRecPtr && received > before;
}

void
pgr_loop_tell_server_progress(PgrLoop *loop, int64 now)
{
	static int64 looked_ms = 0;
	bool shuts_down = pgr_shutdown_hands_over();

	if (loop->child || now < looked_ms + LOOK_EVERY_MS)
		return;
	looked_ms = now;
	if (!shuts_down && pgr_assistant->checkpoint.asked == pgr_assistant->checkpoint.answered)
		return;
	if (!checkpointer_works(now) && !(shuts_down && (sessions_end() || successor_receives())))
		return;
	/*
	 * The time limits of a restart count from the last progress that the handover has waited for.  After the handover a
	 * late checkpoint would only cost a rewind.
	 */
	if (shuts_down)
		pg_atomic_write_u64(&pgr_restart->requested_ms, now);
	pgr_event_progressed(&loop->event);
	pgr_loop_step(loop);
}
