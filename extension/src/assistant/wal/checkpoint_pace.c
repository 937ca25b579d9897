/*
 * assistant/wal/checkpoint_pace.c
 *		Makes a spread checkpoint as fast as the disk takes it, and no faster.
 *
 * An immediate checkpoint holds commits up in two ways.  The checkpointer does not reload during it, and only the
 * checkpointer tells commits that synchronous_standby_names is empty.  And under a cgroup's write limit all its pages
 * enter a queue without a bound, in which each commit's sync waits behind them.
 *
 * In a spread checkpoint the checkpointer reloads and naps after each page.  The assistant ends those naps.  After a
 * batch of pages a child syncs a block of its own, which waits in the same queue.  So a commit finds one batch before
 * it at most, unless heavy WAL puts the checkpoint behind its schedule, where it takes no naps.  If any of this fails,
 * the checkpoint goes on at PostgreSQL's own pace.
 */
#include "postgres.h"
#include "base/compat.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/file_perm.h"
#include "common/file_utils.h"
#include "miscadmin.h"
#include "storage/fd.h"
#include "storage/latch.h"
#include "storage/proc.h"
#include "utils/wait_event.h"

#include "assistant/assistant.h"
#include "assistant/wal/checkpoint_pace.h"
#include "base/clock.h"
#include "base/process.h"

/* Twice the default of checkpoint_flush_after, which is what sends the pages to the disk. */
#define LEAST_BATCH 64
/* The syncs would take most of the time, so the batch grows until one takes longer than a cgroup's slice of 100 ms. */
#define MOST_BATCH 512
#define SLOW_SYNC_MS 150
#define TURN_MS 20
/* The checkpointer writes a page in less time than the shortest sleep takes. */
#define SPINS 2000
/* Base backups and pg_rewind pass over this prefix. */
#define BLOCK_FILE PG_TEMP_FILE_PREFIX ".pg_replica"

/* A byte from the assistant asks for a sync, and the child sends it back afterwards. */
static int ends[2] = {-1, -1};
static bool awaits_sync = false;
static int64 asked_ms;
static int batch = LEAST_BATCH;

/* Looks for the request: after the end of a checkpoint, the last answer can stay unread until the next one. */
bool
pgr_pace_awaits_sync(void)
{
	char byte;

	return awaits_sync && recv(ends[1], &byte, 1, MSG_PEEK) == 1;
}

/* The child.  It ends when it is not needed, and no sooner than the assistant may fork it again. */
void
pgr_pace_sync_loop(void)
{
	static const char block[4096];
	int fd = open(BLOCK_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, pg_file_create_mode);
	char byte;

	(void) unlink(BLOCK_FILE);
	while (poll(&(struct pollfd){ends[1], POLLIN}, 1, PGR_REFORK_MS) > 0)
	{
		/* On a full disk the checkpoint goes on without these waits. */
		if (pwrite(fd, block, sizeof(block), 0) > 0)
			(void) fdatasync(fd);
		if (read(ends[1], &byte, 1) != 1 || write(ends[1], &byte, 1) != 1)
			break;
	}
	_exit(0);
}

static void
ask_for_sync(void)
{
	asked_ms = pgr_now_ms();
	if (ends[0] >= 0 || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends) == 0)
		awaits_sync = write(ends[0], "", 1) == 1;
}

static void
wait_for_sync(void)
{
	int64 took_ms;
	char byte;

	(void) WaitLatchOrSocket(MyLatch, WL_LATCH_SET | WL_SOCKET_READABLE | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, ends[0],
							 TURN_MS, PG_WAIT_EXTENSION);
	awaits_sync = read(ends[0], &byte, 1) != 1;
	took_ms = pgr_now_ms() - asked_ms;
	if (!awaits_sync)
		batch = took_ms > SLOW_SYNC_MS ? Max(batch / 2, LEAST_BATCH) : Min(2 * batch, MOST_BATCH);
}

void
pgr_pace_begin(void)
{
	batch = LEAST_BATCH;
}

/* Works for one turn of the assistant, or until its other tasks are wanted. */
void
pgr_pace_hurry(void)
{
	static int pages = 0;
	Latch *checkpointer = PgrCheckpointerLatch();
	int64 until_ms = pgr_now_ms() + TURN_MS;
	int looks = 0;

	pgr_assistant_turn_within(checkpointer != NULL ? 0 : TURN_MS);
	while (checkpointer != NULL && !MyLatch->is_set && pgr_now_ms() < until_ms)
	{
		pg_memory_barrier();
		if (awaits_sync)
			wait_for_sync();
		else if (!checkpointer->is_set)
		{
			SetLatch(checkpointer);
			looks = 0;
			pages = (pages + 1) % batch;
			if (pages == 0)
				ask_for_sync();
		}
		else if (++looks > SPINS)
			pg_usleep(50L << Min(looks - SPINS - 1, 6));
	}
}
