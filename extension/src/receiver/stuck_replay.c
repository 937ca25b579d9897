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
 * receives WAL and confirms it, and answers queries.  It reports the kind of its
 * failure, and the core says when the server restarts (Attempt.java).
 */
#include "postgres.h"
#include "base/compat.h"

#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "commands/tablespace.h"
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

#define LOOK_EVERY_MS 200

static emit_log_hook_type former_log_hook = NULL;
static void (*former_redo)(XLogReaderState *record);

/* The location of the tablespace whose creation is being replayed, or empty. */
static const char *location = "";

static void
redo_tablespace(XLogReaderState *record)
{
	if ((XLogRecGetInfo(record) & ~XLR_INFO_MASK) == XLOG_TBLSPC_CREATE)
		location = ((xl_tblspc_create_rec *) XLogRecGetData(record))->ts_path;
	former_redo(record);
	location = "";
}

static bool
lacks_directory(void)
{
	struct stat info;

	return location[0] != '\0' && (stat(location, &info) != 0 || !S_ISDIR(info.st_mode) || info.st_uid != geteuid());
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
await_restart(void)
{
	bool is_watched = lacks_directory() || !is_everywhere_room();
	PgrFailure kind = !is_watched		  ? pgr_restart->failure_kind
					  : lacks_directory() ? PGR_FAILURE_NO_DIRECTORY
										  : PGR_FAILURE_NO_ROOM;
	int64 since = pgr_now_ms();

	ereport(LOG, (errmsg("pg_replica keeps this server running: %s", pgr_restart->failure),
				  is_watched ? errhint("The server goes on by itself when this is corrected.")
							 : errhint("Restart the server to try again at once.")));
	do
	{
		if (is_watched && (kind == PGR_FAILURE_NO_ROOM ? is_everywhere_room() : !lacks_directory()))
		{
			kind = PGR_FAILURE_CORRECTED;
			is_watched = false;
		}
		pg_atomic_write_u32(&pgr_restart->waits_after, kind);
		go_on_receiving();
		/* The fixed pause runs out only while no core hears of the failure. */
		since = Max(since, (int64) pg_atomic_read_u64(&pgr_restart->reported_ms));
	} while ((is_watched || pgr_now_ms() - since < PGR_MILLIS_PAUSE_AFTER_FAILURE) && wait_a_moment());
}

static void
note_failure(const ErrorData *message)
{
	bool promotes = PromoteIsTriggered();
	/* With this error, Postgres's hint names the setting to increase. */
	const char *hint = message->sqlerrcode == ERRCODE_OUT_OF_MEMORY ? message->hint : NULL;
	char line[PGR_FAILURE_SIZE];

	snprintf(line, sizeof(line), "%s: %s%s", promotes ? "its promotion failed" : "replay has stopped", message->message,
			 hint != NULL ? pgr_sprintf(". %s If the error stays, do so on all nodes and restart them", hint) : "");
	line[strcspn(line, "\n")] = '\0';
	pg_atomic_write_u64(&pgr_restart->failed_ms, pgr_now_ms());
	pgr_restart_failure_set(promotes ? PGR_FAILURE_PROMOTION : PGR_FAILURE_REPLAY, GetXLogReplayRecPtr(NULL), line);
}

/* For events that have no hook and no SQLSTATE.  The identifier is the same in all languages. */
static bool
has_id(const ErrorData *message, const char *id)
{
	return message->message_id != NULL && strcmp(message->message_id, id) == 0;
}

/* Tells the next start if shared memory had no room for another prepared transaction, lock or running transaction. */
static void
note_reached_limit(const ErrorData *message)
{
	TimeLineID timeline;

	if (message->sqlerrcode != ERRCODE_OUT_OF_MEMORY && !has_id(message, "too many KnownAssignedXids"))
		return;
	(void) GetXLogReplayRecPtr(&timeline);
	/* There is no timeline yet while pg_twophase is read, and those transactions can be of any age. */
	pg_atomic_write_u32(&pgr_restart->limit_reached_on, Max(timeline, 1));
}

/* The postmaster logs the first child that a signal has ended, right after it has collected that child. */
static bool
tells_the_end_of_startup(const ErrorData *message)
{
	pid_t startup = (pid_t) pg_atomic_read_u32(&pgr_restart->startup_pid);

	return !IsUnderPostmaster && has_id(message, "%s (PID %d) was terminated by signal %d: %s") && startup != 0 &&
		   kill(startup, 0) != 0;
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
		if (has_id(message, "selected new timeline ID: %u"))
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
				await_restart();
		}
	}
	inside = false;
}

void
pgr_stuck_replay_init(void)
{
	former_log_hook = emit_log_hook;
	emit_log_hook = on_message;
	former_redo = RmgrTable[RM_TBLSPC_ID].rm_redo;
	RmgrTable[RM_TBLSPC_ID].rm_redo = redo_tablespace;
	see_all_messages();
}
