/*
 * node/promote.c
 *		Promotion to exactly one timeline number.
 *
 * A promoted standby takes the first number above its own for which pg_wal
 * has no history file.  The number that the cluster reserved is reached by
 * placing a history file for each number below it that was never used.
 *
 * Such a placeholder names a fork at the very beginning of WAL.  A startup
 * process that comes upon it before the real history is there finds that it
 * left the timeline long ago, and refuses; a fork ahead of it would be
 * accepted as the new goal, from which there is no way to another timeline.
 */
#include "postgres.h"
#include "base/compat.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "replication/walreceiver.h"

#include "base/files.h"
#include "base/text.h"
#include "node/promote.h"
#include "settings/settings.h"
#include "wal/fork_segment.h"
#include "wal/timeline_history.h"

/* No history may exist for the wanted number or above. */
static bool
number_is_free(TimeLineID wanted, char *error, size_t error_size)
{
	const TimeLineID *number;
	int n = pgr_histories(&number);

	if (n < 0)
		return pgr_fail(error, error_size, "could not read directory \"%s\": %s", XLOGDIR, strerror(errno));
	for (int i = 0; i < n; i++)
	{
		TimeLineID parent;
		XLogRecPtr fork;
		char path[MAXPGPATH];

		if (number[i] < wanted)
			continue;
		if (pgr_history_read(number[i], &parent, &fork) != PGR_HISTORY_PLACEHOLDER)
			return pgr_fail(error, error_size, "timeline %u cannot be used: a history of timeline %u exists in \"%s\"",
							wanted, number[i], XLOGDIR);
		TLHistoryFilePath(path, number[i]);
		(void) unlink(path);
	}
	return true;
}

static bool
place_placeholders(TimeLineID current, TimeLineID wanted, char *error, size_t error_size)
{
	for (TimeLineID number = current + 1; number < wanted; number++)
	{
		char path[MAXPGPATH];
		char text[256];

		TLHistoryFilePath(path, number);
		pgr_history_placeholder_text(text, sizeof(text), number);
		if (pgr_file_exists(path))
			continue;
		if (errno != ENOENT || !pgr_file_write(path, text, strlen(text)))
			return pgr_fail(error, error_size, "could not write file \"%s\": %s", path, strerror(errno));
	}
	return true;
}

/*
 * A timeline below "wanted" whose history is here, and not the WAL up to where
 * it began: its primary was lost.  The startup process wants to get there, and
 * would name it as the parent of the new timeline, with a fork that is wrong.
 */
static TimeLineID
lost_timeline(TimeLineID current, XLogRecPtr replayed, TimeLineID wanted)
{
	const TimeLineID *number;
	int n = pgr_histories(&number);
	TimeLineID received_on = 0;
	XLogRecPtr received = GetWalRcvFlushRecPtr(NULL, &received_on);

	for (int i = 0; i < n; i++)
	{
		TimeLineID parent;
		XLogRecPtr fork;

		if (number[i] > current && number[i] < wanted &&
			pgr_history_read(number[i], &parent, &fork) == PGR_HISTORY_REAL && fork > replayed &&
			(received_on < number[i] || received <= fork))
			return number[i];
	}
	return 0;
}

/* As pg_promote() makes it, without a sync: every start of a server removes it. */
static bool
make_signal_file(void)
{
	int fd = open(PROMOTE_SIGNAL_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR);

	return fd >= 0 && close(fd) == 0;
}

void
pgr_promotion_withdraw(void)
{
	/* Removing what is not there waits for a disk that hangs, looking does not. */
	if (pgr_file_may_exist(PROMOTE_SIGNAL_FILE))
		(void) unlink(PROMOTE_SIGNAL_FILE);
}

bool
pgr_promote(TimeLineID timeline, bool all_replayed, bool *anew, char *error, size_t error_size)
{
	TimeLineID current = 0, lost, parent;
	XLogRecPtr fork, replayed, received = GetWalRcvFlushRecPtr(NULL, NULL);

	if (!RecoveryInProgress())
		return pgr_fail(error, error_size, "this server is not a standby, so it cannot be promoted to timeline %u",
						timeline);
	replayed = GetXLogReplayRecPtr(&current);
	if (current == 0 || timeline <= current)
		return pgr_fail(error, error_size, "timeline %u is not above this server's timeline %u", timeline, current);
	if (timeline - current > PGR_PLACEHOLDERS_MAX)
		return pgr_fail(error, error_size, "timeline %u is more than %d above this server's timeline %u", timeline,
						PGR_PLACEHOLDERS_MAX, current);
	/* A slow promotion is asked for again.  If it has written its history file, it needs only time. */
	if (PromoteIsTriggered() && pgr_history_read(timeline, &parent, &fork) == PGR_HISTORY_REAL)
		return true;
	pgr_promotion_withdraw();
	if (!number_is_free(timeline, error, error_size))
		return false;
	/* Restored data has the histories of the timelines that it gives up. */
	lost = pgr_config.restored ? 0 : lost_timeline(current, replayed, timeline);
	if (lost != 0)
	{
		*anew = all_replayed && pgr_strange_histories_remove(current, NULL, 0) > 0;
		return pgr_fail(error, error_size, "this server waits for timeline %u, which began after the end of its WAL",
						lost);
	}
	if (!place_placeholders(current, timeline, error, error_size))
		return false;
	/* The segments that existed at the start are complete; a newer timeline is received from its segment's first byte.
	 */
	if (received != InvalidXLogRecPtr && received < replayed)
		(void) pgr_segments_complete();
	if (!make_signal_file())
		return pgr_fail(error, error_size, "could not write file \"%s\": %s", PROMOTE_SIGNAL_FILE, strerror(errno));
	if (kill(PostmasterPid, SIGUSR1) != 0)
	{
		snprintf(error, error_size, "could not signal the postmaster: %s", strerror(errno));
		(void) unlink(PROMOTE_SIGNAL_FILE);
		return false;
	}
	return true;
}
