/*
 * receiver/stuck_replay.c
 *		Remembers the error that ends the startup process, so that it does not end the server again and
 *		again.
 *
 * A record that cannot be replayed here, because of a directory that is
 * missing or a disk that is full, ends the startup process, and with it the
 * server.  The next start comes to the same record.  Meanwhile the node has no
 * vote again and again, and it happens to all standbys at the same moment: the
 * primary would lose its majority.
 *
 * So the startup process waits before it ends.  Until then the standby votes,
 * receives WAL and confirms it, and answers queries.  It goes on, by a restart,
 * when the cause is seen to be mended; where that cannot be seen, it is tried
 * from time to time.
 */
#include "postgres.h"
#include "base/compat.h"

#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "replication/walreceiver.h"
#include "storage/pmsignal.h"
#include "storage/procsignal.h"
#include "utils/elog.h"

#include "base/clock.h"
#include "base/disk_space.h"
#include "base/files.h"
#include "base/text.h"
#include "receiver/stuck_replay.h"
#include "restart/restart.h"
#include "settings/raised.h"
#include "settings/settings.h"

#define LOOK_EVERY_MS 200

/* An operator often mends all standbys at the same moment.  They take turns, so as not to restart together. */
#define TURN_OF_A_NODE_MS 2000
#define TURNS 5

static emit_log_hook_type former_log_hook = NULL;

/* "WAL redo at 0/3000060 for Tablespace/CREATE: 16384 "/srv/fast"": that part of a message is in no other language. */
static bool
directory_of_record(const char *context, char *directory, size_t size)
{
	const char *begin = context == NULL ? NULL : strstr(context, "\"/");
	const char *end = begin == NULL ? NULL : strchr(begin + 1, '"');

	if (end == NULL || (size_t) (end - begin) > size)
		return false;
	strlcpy(directory, begin + 1, end - begin);
	return true;
}

static bool
is_usable_directory(const char *path)
{
	struct stat info;

	return stat(path, &info) == 0 && S_ISDIR(info.st_mode) && info.st_uid == geteuid();
}

/* Recovery, and a promotion at its end, want whole segments. */
static bool
has_room(const char *directory)
{
	PgrDiskSpace disk;

	return !pgr_disk_space(directory, &disk) || disk.available >= 3 * (uint64) wal_segment_size;
}

static bool
is_everywhere_room(void)
{
	bool good = has_room(".") && has_room(XLOGDIR);

	pgr_file_foreach (tablespace, "pg_tblspc", &good)
		good = has_room(tablespace.path);
	return good;
}

/* The cause that the startup process waits to see mended. */
typedef struct Cause
{
	char directory[MAXPGPATH]; /* that it exists; empty: for something else */
	bool space;
} Cause;

static Cause
cause_of(const ErrorData *message)
{
	Cause cause = {.space = !is_everywhere_room()};

	if (!directory_of_record(message->context, cause.directory, sizeof(cause.directory)) ||
		is_usable_directory(cause.directory))
		cause.directory[0] = '\0';
	return cause;
}

static bool
is_mended(const Cause *cause)
{
	if (cause->directory[0] != '\0')
		return is_usable_directory(cause->directory);
	return cause->space && is_everywhere_room();
}

/* False: the server is stopping, so the startup process must not wait. */
static bool
wait_a_moment(void)
{
	if (pg_atomic_read_u32(&pgr_restart->operator_stop) != 0 ||
		pg_atomic_read_u32(&pgr_restart->mode) != PGR_RESTART_NONE || !PostmasterIsAlive())
		return false;
	/* Others may wait for its answer. */
	if (ProcSignalBarrierPending)
		ProcessProcSignalBarrier();
	pg_usleep(LOOK_EVERY_MS * 1000L);
	return true;
}

/* Only this process asks for a WAL receiver, and the last one may have ended with its connection. */
static void
go_on_receiving(void)
{
	TimeLineID timeline;
	XLogRecPtr received = GetWalRcvFlushRecPtr(NULL, &timeline);

	if (!XLogRecPtrIsInvalid(received) && !PromoteIsTriggered() && !WalRcvRunning())
		RequestXLogStreaming(timeline, received, PrimaryConnInfo, PrimarySlotName, false);
}

static void
wait_until_mended(const ErrorData *message)
{
	Cause cause = cause_of(message);
	bool is_known = cause.directory[0] != '\0' || cause.space;
	int64 pause = is_known ? PGR_FAILURE_PAUSE_MAX_MS : pgr_restart_pause_ms(pgr_restart_recent_failures());
	int64 since = pgr_now_ms();
	int64 mended = 0;
	char failure[PGR_FAILURE_SIZE];

	(void) pgr_restart_failure_get(failure, sizeof(failure));
	ereport(LOG,
			(errmsg("pg_replica keeps this server running: %s", failure),
			 is_known ? errhint("The server goes on by itself when this is corrected.")
					  : errhint("The server tries again in %d s. Restart it to try at once.", (int) (pause / 1000))));
	while (wait_a_moment())
	{
		int64 now = pgr_now_ms();

		go_on_receiving();
		/* That there is little room may not have been the reason. */
		if (mended == 0 && (is_mended(&cause) || (cause.directory[0] == '\0' && now - since >= pause)))
			mended = now;
		if (mended != 0 && now - mended >= (pgr_config.self % TURNS) * TURN_OF_A_NODE_MS)
			break;
	}
	/* The next start does not wait as well. */
	pg_atomic_write_u32(&pgr_restart->failure_waited, 1);
	if (is_mended(&cause))
		pgr_restart_failure_set(PGR_FAILURE_NONE, InvalidXLogRecPtr, "");
}

static void
note_failure(const ErrorData *message)
{
	bool promotes = PromoteIsTriggered();
	bool lacks_locks = message->sqlerrcode == ERRCODE_OUT_OF_MEMORY && strcmp(message->filename, "lock.c") == 0;
	char line[PGR_FAILURE_SIZE];

	snprintf(line, sizeof(line), "%s: %s%s", promotes ? "its promotion failed" : "replay has stopped", message->message,
			 lacks_locks ? "; if that stays, raise max_locks_per_transaction on all nodes and restart them" : "");
	line[strcspn(line, "\n")] = '\0';
	pgr_restart_failure_set(promotes ? PGR_FAILURE_PROMOTION : PGR_FAILURE_REPLAY, GetXLogReplayRecPtr(NULL), line);
	pg_atomic_write_u64(&pgr_restart->failed_ms, pgr_now_ms());
}

/* Tells the next start if shared memory had no room for another prepared transaction, lock or running transaction. */
static void
note_reached_limit(const ErrorData *message)
{
	TimeLineID timeline;

	if (message->sqlerrcode != ERRCODE_OUT_OF_MEMORY &&
		(message->message_id == NULL || strcmp(message->message_id, "too many KnownAssignedXids") != 0))
		return;
	(void) GetXLogReplayRecPtr(&timeline);
	/* There is no timeline yet while pg_twophase is read, and those transactions can be of any age. */
	pg_atomic_write_u32(&pgr_restart->limit_reached_on, Max(timeline, 1));
}

/* "startup process (PID 1234) was terminated by signal 11: ...", in the language of the server. */
static bool
tells_the_end_of_startup(const ErrorData *message)
{
	if (IsUnderPostmaster || message->message_id == NULL ||
		strstr(message->message_id, "(PID %d) was terminated") == NULL)
		return false;
	return strstr(message->message, pgr_sprintf("(PID %u)", pg_atomic_read_u32(&pgr_restart->startup_pid))) != NULL;
}

/*
 * The hook is called for messages that go to the log.  With log_min_messages =
 * fatal or panic that would be too few, so Postgres is told to log more, and what
 * the operator does not want is taken out here.
 */
#if PG_VERSION_NUM >= 190000
static int log_levels_of_operator[BACKEND_NUM_TYPES];
#define log_level_of_operator log_levels_of_operator[MyBackendType]

/* Postgres's check hook has made "levels" of the text: one for each kind of process. */
static void
assign_log_levels(const char *text, void *levels)
{
	memcpy(log_levels_of_operator, levels, sizeof(log_levels_of_operator));
	for (int i = 0; i < BACKEND_NUM_TYPES; i++)
		log_min_messages[i] = log_levels_of_operator[i] > ERROR ? LOG : log_levels_of_operator[i];
}

static void
see_all_messages(void)
{
	PgrSettingAs(string, pgr_find_setting("log_min_messages"))->assign_hook = assign_log_levels;
	assign_log_levels(NULL, log_min_messages);
}
#else
static int log_level_of_operator;

static void
assign_log_level(int level, void *extra)
{
	log_min_messages = level > ERROR ? LOG : level;
}

static void
see_all_messages(void)
{
	struct config_enum *setting = PgrSettingAs(enum, pgr_find_setting("log_min_messages"));

	log_level_of_operator = log_min_messages;
	setting->variable = &log_level_of_operator;
	setting->assign_hook = assign_log_level;
	assign_log_level(log_level_of_operator, NULL);
}
#endif

static void
on_message(ErrorData *message)
{
	static bool inside = false;

	if (log_level_of_operator > ERROR && message->elevel < log_level_of_operator)
		message->output_to_server = false;
	else if (former_log_hook != NULL)
		former_log_hook(message);
	if (inside || message->message == NULL)
		return;
	inside = true;
	if (tells_the_end_of_startup(message))
		note_failure(message);
	if (IsUnderPostmaster && PgrAmStartup())
	{
		pgr_restart_note_startup();
		if (message->message_id != NULL && strcmp(message->message_id, "selected new timeline ID: %u") == 0)
			pgr_raised_numbers_to_report();
		if (message->elevel >= FATAL && !pgr_restart_server_is_stopping())
		{
			note_failure(message);
			note_reached_limit(message);
			/*
			 * With a lock that others wait for, or a page that is half changed, it
			 * must end.  Where nothing can be replayed at all, nobody is served.
			 */
			if (InterruptHoldoffCount == 0 && CritSectionCount == 0 && !XLogRecPtrIsInvalid(GetXLogReplayRecPtr(NULL)))
				wait_until_mended(message);
		}
	}
	inside = false;
}

void
pgr_stuck_replay_init(void)
{
	former_log_hook = emit_log_hook;
	emit_log_hook = on_message;
	see_all_messages();
}
