/*
 * assistant/archive_frontier.c
 *		The first WAL segment that the archive may lack, and who archives it after a failover.
 *
 * The primary tells its standbys this frontier, and each keeps the WAL from there on with the slot of its own name.  A
 * new primary inherits the files between the frontier and its fork.  The assistant archives those (archive_backlog.c),
 * because a command may refuse a file that the archive already has, and that would stop PostgreSQL's archiver for good.
 */
#include "postgres.h"
#include "base/compat.h"

#include <unistd.h>

#include "access/timeline.h"
#include "access/xlog.h"
#include "access/xlogarchive.h"
#include "access/xlogrecovery.h"
#include "pgstat.h"
#include "postmaster/pgarch.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "assistant/archive_frontier.h"
#include "assistant/assistant.h"
#include "base/clock.h"
#include "base/files.h"
#include "base/text.h"
#include "remote/other_cluster.h"
#include "restart/restart.h"
#include "state/wake.h"
#include "wal/archive_status.h"
#include "wal/timeline_history.h"
#include "wal/wal_reader.h"

#define LOOK_EVERY_MS 1000
#define BUSY_LOOK_EVERY_MS 100 /* after a crash, a file that was archived since the last look seems partial */
#define BUSY_FOR_MS 20000	   /* after the frontier has moved */
#define LONG_BACKLOG 1000	   /* so many segments make a look too costly for that */
#define RETRY_MS 5000
#define RETRY_IN_SILENCE_MS 60000 /* the archive has taken nothing since the last failure */

/* The word to the standbys is the frontier's position.  Its low bits hold these, and how far vouched_from is. */
#define GAP_BIT 1
#define OUTAGE_BIT 2
#define DISTANCE_UNIT 4
#define MOST_DISTANCE (WalSegMinSize / DISTANCE_UNIT - 1)

static uint64 word = 0;					/* as last heard or told; 0: none yet */
static XLogSegNo frontier = 0;			/* 0: not known */
static XLogSegNo vouched_from = 0;		/* from here to the frontier, the archive has accepted each segment */
static XLogSegNo backup_from = 0;		/* a backup closes the gap if it begins here or later */
static Bitmapset *own_timelines = NULL; /* this node wrote them, so archive_status is true for them */
static bool is_told = false;			/* the last primary that this server followed has told a frontier */
static List *history = NIL;				/* NIL until this server is a primary */

/* The inherited files are tried in passes, by the order of their names. */
static struct
{
	char name[MAXFNAMELEN];
	bool is_last;		   /* the archive worked before this pass, and has taken no file in it */
	bool doubts;		   /* the last pass has met a file that may be partial, and the next primary could not tell */
	bool has_own_files;	   /* they were taken from this server's archiver */
	int64 awaits_until_ms; /* the archiver of a primary that has handed over may be at work so long */
	TimestampTz failed, accepted;
} pass;

static void
note_gap(const char *why)
{
	if (!pgr_file_exists(PGR_GAP_FILE) && pgr_file_write(PGR_GAP_FILE, "", 0) && !RecoveryInProgress())
		ereport(WARNING, (errmsg("pg_replica needs a new base backup: %s", why)));
}

static void
close_gap_by_backup(TimeLineID timeline)
{
	char first[MAXFNAMELEN];

	XLogFileName(first, timeline, backup_from, wal_segment_size);
	pgr_file_foreach (entry, XLOGDIR, NULL)
	{
		bool is_recent = IsBackupHistoryFileName(entry.name) && strcmp(entry.name, first) > 0;
		char *text = is_recent ? pgr_file_read(entry.path, 4 * MAXPGPATH, NULL) : NULL;

		if (text != NULL && strstr(text, "\nLABEL: pg_replica clone\n") == NULL)
			(void) unlink(PGR_GAP_FILE);
		free(text);
	}
}

/* The timeline whose file of this segment a restore reads. */
static TimeLineID
timeline_of(XLogSegNo segment)
{
	return tliOfPointInHistory((segment + 1) * wal_segment_size - 1, history);
}

/* A shutdown closes a segment, writes its checkpoint into the next one, and waits for the archiver. */
static bool
begins_with_shutdown(TimeLineID timeline, XLogSegNo segment)
{
	XLogReaderState *reader =
		pgr_wal_reader_begin(timeline, segment * wal_segment_size + SizeOfXLogLongPHD, GetSystemIdentifier());
	bool begins = pgr_wal_reader_next(reader) && XLogRecGetRmid(reader) == RM_XLOG_ID &&
				  (XLogRecGetInfo(reader) & ~XLR_INFO_MASK) == XLOG_CHECKPOINT_SHUTDOWN;

	pgr_wal_reader_end(reader);
	return begins;
}

static void
inherit_file(const char *name)
{
	int fd PGR_CLOSES = creat(pgr_archive_status_path(name, PGR_INHERITED), S_IRUSR | S_IWUSR | S_IRGRP);

	if (fd < 0)
		note_gap(pgr_sprintf("could not mark \"%s\" for the archive: %m", name));
	else
		XLogArchiveForceDone(name);
}

/* The segments from the frontier up to the fork, and the histories of the timelines that began in them. */
static void
inherit(XLogSegNo fork)
{
	bool has_library = pgr_archive_has_library();
	bool was_shut_down = begins_with_shutdown(timeline_of(fork), fork);
	char name[MAXFNAMELEN];

	pass.awaits_until_ms = was_shut_down ? pgr_now_ms() + PGR_FAST_LIMIT_MS : 0;
	if (has_library)
		vouched_from = fork;
	for (XLogSegNo segment = fork - 1; segment >= frontier; segment--)
	{
		XLogFileName(name, timeline_of(segment), segment, wal_segment_size);
		if (bms_is_member(timeline_of(segment), own_timelines) || XLogArchiveIsReady(name) ||
			(has_library && was_shut_down && segment + 1 == fork && (word & OUTAGE_BIT) == 0))
			continue;
		if (has_library || !pgr_file_exists(pgr_sprintf(XLOGDIR "/%s", name)))
		{
			note_gap(has_library ? "archive_library cannot archive the WAL that a former primary has left"
								 : "this server lacks WAL that a former primary had not archived");
			vouched_from = Max(vouched_from, segment + 1);
			break;
		}
		inherit_file(name);
		pg_atomic_fetch_add_u32(&pgr_assistant->doubtful_files, !was_shut_down);
	}
	for (TimeLineID number = ((TimeLineHistoryEntry *) lsecond(history))->tli;
		 !has_library && number > timeline_of(frontier - 1); number--)
	{
		TLHistoryFileName(name, number);
		if (!XLogArchiveIsReady(name))
			inherit_file(name);
	}
}

static const PgStat_ArchiverStats *
archiver_now(bool *is_stuck)
{
	const PgStat_ArchiverStats *archiver;

	pgstat_clear_snapshot();
	archiver = pgstat_fetch_stat_archiver();
	*is_stuck = archiver->last_failed_timestamp > Max(archiver->last_archived_timestamp, PgStartTime) &&
				XLogArchiveIsReady(archiver->last_failed_wal);
	return archiver;
}

/* A primary in between may have archived a file of an earlier timeline, and the command may refuse it for ever. */
static void
relieve_archiver(TimeLineID timeline, const char *refused)
{
	char *own = pgr_sprintf("%08X", timeline);
	char name[MAXFNAMELEN];

	if (strcmp(refused, own) >= 0)
		return;
	pgr_file_foreach (entry, PGR_STATUS_DIRECTORY, NULL)
	{
		/* Nobody else can call a library, but no recovery reads a partial segment. */
		if (!pgr_archive_status_is(entry.name, PGR_READY, name) || strcmp(name, own) >= 0 ||
			(pgr_archive_has_library() && !IsPartialXLogFileName(name)))
			continue;
		pass.has_own_files |= IsXLogFileName(name);
		inherit_file(name);
		PgArchWakeup();
	}
}

static void
tend_as_primary(void)
{
	static int64 busy_until_ms = 0;
	TimeLineID timeline;
	XLogSegNo end = GetFlushRecPtr(&timeline) / wal_segment_size; /* earlier segments have their status by now */
	XLogSegNo inherited, ready;
	char name[MAXFNAMELEN];
	bool is_stuck;
	const PgStat_ArchiverStats *archiver = archiver_now(&is_stuck);

	if (history == NIL)
	{
		MemoryContext of_turn = MemoryContextSwitchTo(TopMemoryContext);

		history = readTimeLineHistory(timeline);
		MemoryContextSwitchTo(of_turn);
		backup_from = ((TimeLineHistoryEntry *) linitial(history))->begin / wal_segment_size;
		if (word == 0)
			frontier = pgr_slot_own_segment();
		if (frontier != 0 && backup_from != 0)
			inherit(backup_from);
		/* It was of release 1.8.0, or without archive_mode.  Only a shutdown that archives closes a segment. */
		if (word == PGR_NO_FRONTIER && backup_from != 0 && !begins_with_shutdown(timeline_of(backup_from), backup_from))
			note_gap("the former primary has not told how far it had archived");
		/* The placeholders of numbers that were left out.  The archive may have a real history by such a number. */
		for (int i = 0; i < PGR_PLACEHOLDERS_MAX && pgr_archive_status_lacks_number(false, name); i++)
			inherit_file(name);
	}
	if (pgr_file_exists(PGR_GAP_FILE))
		close_gap_by_backup(timeline);
	if (is_stuck)
		relieve_archiver(timeline, archiver->last_failed_wal);
	inherited = pgr_archive_status_first(PGR_INHERITED, NULL);
	ready = pgr_archive_status_first(PGR_READY, NULL);
	pgr_slot_keep_own(inherited);
	frontier = Min(inherited != 0 ? inherited : end, ready != 0 ? ready : end);
	word = frontier * wal_segment_size + DISTANCE_UNIT * Min(frontier - Min(vouched_from, frontier), MOST_DISTANCE) +
		   (pass.doubts || pgr_file_exists(PGR_GAP_FILE) ? GAP_BIT : 0) + (is_stuck ? OUTAGE_BIT : 0);
	if (XLogArchiveMode == ARCHIVE_MODE_ON && pg_atomic_exchange_u64(&pgr_assistant->frontier_to_tell, word) != word)
	{
		pgr_worker_wake();
		busy_until_ms = end - frontier < LONG_BACKLOG ? pgr_now_ms() + BUSY_FOR_MS : 0;
	}
	pgr_assistant_turn_within(pgr_now_ms() < busy_until_ms ? BUSY_LOOK_EVERY_MS : LOOK_EVERY_MS);
}

static void
forget_inherited_files(void)
{
	char name[MAXFNAMELEN];

	pgr_file_foreach (entry, PGR_STATUS_DIRECTORY, NULL)
		if (pgr_archive_status_is(entry.name, PGR_INHERITED, name))
			(void) unlink(entry.path);
	pg_atomic_write_u32(&pgr_assistant->doubtful_files, 0);
	pass.doubts = false;
}

static void
tend_as_standby(XLogSegNo replayed)
{
	MemoryContext of_turn = MemoryContextSwitchTo(TopMemoryContext);
	XLogSegNo ready = pgr_archive_status_first(PGR_READY, &own_timelines);
	uint64 heard = pg_atomic_read_u64(&pgr_assistant->frontier_heard);

	MemoryContextSwitchTo(of_turn);
	if (word == 0 && heard != 0)
		forget_inherited_files();
	word = heard;
	if (word == 0)
	{
		if (pgr_slot_own_segment() == 0)
			pgr_slot_keep_own(ready);
		return;
	}
	frontier = word / wal_segment_size;
	is_told = frontier != 0;
	vouched_from = frontier - Min(word / DISTANCE_UNIT & MOST_DISTANCE, frontier);
	pgr_slot_keep_own(Min(frontier == 0 || (ready != 0 && ready < frontier) ? ready : frontier, replayed));
	/* The file is for the time when this server is the primary.  Another site tells no frontier. */
	if ((word & GAP_BIT) != 0 || pgr_other_is_followed() || (is_told && pgr_slot_own_segment() > frontier))
		note_gap("");
	else if (is_told && pgr_file_exists(PGR_GAP_FILE))
		(void) unlink(PGR_GAP_FILE);
}

void
pgr_frontier_tend(void)
{
	/* Before recovery begins, the slots on disk are not read yet. */
	if (RecoveryInProgress() && XLogRecPtrIsInvalid(GetXLogReplayRecPtr(NULL)))
		return;
	if (XLogArchiveMode != ARCHIVE_MODE_ON)
		pgr_slot_keep_own(0);
	if (XLogArchivingActive() && !RecoveryInProgress())
		tend_as_primary();
	else if (XLogArchiveMode == ARCHIVE_MODE_ON)
		tend_as_standby(GetXLogReplayRecPtr(NULL) / wal_segment_size);
}

void
pgr_frontier_give_up(void)
{
	char name[MAXFNAMELEN];

	note_gap("WAL was given up before it was archived");
	if (!RecoveryInProgress())
	{
		vouched_from = backup_from = GetFlushRecPtr(NULL) / wal_segment_size;
		forget_inherited_files();
	}
	pgr_file_foreach (entry, PGR_STATUS_DIRECTORY, NULL)
		if (pgr_archive_status_is(entry.name, PGR_READY, name) && IsXLogFileName(name))
			(void) rename(entry.path, pgr_archive_status_path(name, ".done"));
	pgr_slot_keep_own(0);
}

bool
pgr_frontier_is_before(const char *name)
{
	return XLogArchiveMode == ARCHIVE_MODE_ON &&
		   (word == 0 || (frontier != 0 && pgr_archive_status_segment(name, NULL) >= frontier));
}

/* A primary takes a refusal of the segment that a shutdown has closed on trust.  Only its writer knows better. */
bool
pgr_frontier_vouches_for(const char *name)
{
	TimeLineID timeline;
	XLogSegNo segment = pgr_archive_status_segment(name, &timeline);

	if (!is_told || (word & OUTAGE_BIT) != 0)
		return false;
	return segment == 0 || segment >= vouched_from ||
		   ((word & GAP_BIT) == 0 && !begins_with_shutdown(timeline, segment + 1));
}

/* An archiver goes in order, so of segments in a row that the archive has, only the last one may be partial. */
static void
end_pass(void)
{
	char name[MAXFNAMELEN], next[MAXFNAMELEN];
	uint32 doubtful = 0;
	TimeLineID timeline;
	XLogSegNo segment;

	pgr_file_foreach (entry, PGR_STATUS_DIRECTORY, NULL)
	{
		if (!pgr_archive_status_is(entry.name, PGR_INHERITED, name) ||
			(segment = pgr_archive_status_segment(name, &timeline)) == 0)
			continue;
		XLogFileName(next, timeline, segment + 1, wal_segment_size);
		if (!pgr_file_exists(pgr_sprintf(XLOGDIR "/%s", name)) ||
			(!pgr_file_exists(pgr_archive_status_path(next, PGR_INHERITED)) &&
			 (pass.has_own_files || !begins_with_shutdown(timeline_of(segment + 1), segment + 1))))
			doubtful++;
		if (pass.is_last)
			vouched_from = Max(vouched_from, segment + 1);
	}
	pg_atomic_write_u32(&pgr_assistant->doubtful_files, doubtful);
	pass.doubts = doubtful > 0 && pass.accepted != 0;
	if (pass.is_last && doubtful > 0)
		note_gap("the archive refuses WAL of which a former primary may have left only a part");
	if (pass.is_last)
		forget_inherited_files();
}

/* An exit status does not tell a file that the archive has from an outage.  Another file that it takes does. */
const char *
pgr_frontier_next_file(void)
{
	char name[MAXFNAMELEN], next[MAXFNAMELEN] = "";
	bool is_stuck, works;

	if (history == NIL || pgr_now_ms() < pass.awaits_until_ms)
		return NULL;
	works = Max(archiver_now(&is_stuck)->last_archived_timestamp, pass.accepted) > pass.failed;
	if (is_stuck)
		pass.name[0] = '\0';
	if (pass.name[0] == '\0')
	{
		if (is_stuck ||
			!TimestampDifferenceExceeds(pass.failed, GetCurrentTimestamp(), works ? RETRY_MS : RETRY_IN_SILENCE_MS))
			return NULL;
		pass.is_last = works && pass.failed != 0;
	}
	pgr_file_foreach (entry, PGR_STATUS_DIRECTORY, NULL)
		if (pgr_archive_status_is(entry.name, PGR_INHERITED, name) && strcmp(name, pass.name) > 0 &&
			(next[0] == '\0' || strcmp(name, next) < 0))
			strlcpy(next, name, sizeof(next));
	if (next[0] == '\0' && pass.name[0] != '\0')
		end_pass();
	strlcpy(pass.name, next, sizeof(pass.name));
	return next[0] != '\0' ? pass.name : NULL;
}

void
pgr_frontier_settle(bool accepted)
{
	*(accepted ? &pass.accepted : &pass.failed) = GetCurrentTimestamp();
	if (!accepted)
		return;
	pass.is_last = false;
	(void) unlink(pgr_archive_status_path(pass.name, PGR_INHERITED));
}
