/*
 * assistant/archive/archive_frontier.c
 *		Tells the core how the WAL archive stands here, and marks files as the core wants (decision 25).
 *
 * A primary archives only through PostgreSQL's archiver.  A file that it has inherited from a former primary is marked
 * as such while the archiver is not to have it.
 */
#include "postgres.h"
#include "base/compat.h"

#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#include "access/timeline.h"
#include "access/xlog.h"
#include "access/xlogarchive.h"
#include "access/xlogrecovery.h"
#include "common/file_perm.h"
#include "pgstat.h"
#include "postmaster/pgarch.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "assistant/archive/archive_backlog.h"
#include "assistant/archive/archive_histories.h"
#include "assistant/archive/archive_trial.h"
#include "assistant/assistant.h"
#include "assistant/slots/slots.h"
#include "base/clock.h"
#include "base/files.h"
#include "restart/restart.h"
#include "state/wake.h"
#include "wal/archive_status.h"

#define LOOK_EVERY_MS 1000
#define BUSY_LOOK_EVERY_MS 100 /* after a crash, a file that was archived since the last look may be refused */
#define BUSY_FOR_MS 20000	   /* after the frontier has moved */
#define LONG_BACKLOG 1000	   /* so many segments make a look too costly for that */
#define ARCHIVER_ATTEMPTS 3	   /* it makes these whatever becomes of the status file meanwhile */

/* The frontier, and a checksum of the data's identity if the note is its own.  Of one size, so it needs no new room. */
#define NOTE_FILE XLOGDIR "/pg_replica.archive"
#define NOTE_FORMAT "pg_replica archive 1 %08X %016" PRIX64 " %016" PRIX64 " %016" PRIX64 " %016" PRIX64 " %08X\n"

#define segment_name(name, segment) \
	XLogFileName(name, tliOfPointInHistory(((segment) + 1) * wal_segment_size - 1, history), segment, wal_segment_size)
#define has_taken_over() (seen.own && seen.noted.timeline == seen.primary)

static PgrArchiveLook seen;
static PgrArchiveOrder order;
static List *history = NIL;	   /* NIL until this server is a primary */
static XLogSegNo known_before; /* the frontier that this server had noted as a standby */
static int64 failures_before;  /* of the archiver, before it came to the file at which it fails now */

/* A rewind or clone gives the data another identity, and brings the status files of another node. */
static uint32
identity_checksum(void)
{
	uint8 identity[PGR_IDENTITY_MAX];

	return pgr_text_checksum((char *) identity, pgr_identity_read(identity, sizeof(identity))) | 1;
}

static void
read_note(void)
{
	PgrFrontier *note = &seen.noted;
	char text[128];
	uint32 owner = 0;

	/* A gap that the note does not know is of release 2.0.0, or was found just before a crash. */
	if (!pgr_file_read_start(NOTE_FILE, text, sizeof(text)) ||
		sscanf(text, NOTE_FORMAT, &note->timeline, &note->from, &note->to, &note->ahead, &note->backup, &owner) != 6 ||
		(note->from <= note->backup && pgr_file_exists(PGR_GAP_FILE)))
		*note = (PgrFrontier){0};
	seen.own = note->timeline != 0 && owner == identity_checksum();
}

/* A note that is out of date only knows too little.  So only one that begins a new range has to reach the disk. */
static bool
write_note(void)
{
	const PgrFrontier *note = &order.note;
	char *text = pgr_sprintf(NOTE_FORMAT, note->timeline, note->from, note->to, note->ahead, note->backup,
							 order.own ? identity_checksum() : 0);
	int fd PGR_CLOSES = open(NOTE_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, pg_file_create_mode);
	bool is_news = note->from != seen.noted.from || order.own != seen.own || (order.gap && !seen.asks_for_backup);

	/* An operator closes a gap by removing its file, so that is made only for a new one. */
	if (order.gap && !pgr_file_exists(PGR_GAP_FILE) && (note->from != seen.noted.from || !has_taken_over()) &&
		!pgr_file_write(PGR_GAP_FILE, "", 0))
		return false;
	if (fd < 0 || !pgr_file_write_at(fd, text, strlen(text), 0) ||
		(is_news && (!pgr_file_fsync(PGR_STATUS_DIRECTORY) || fsync(fd) != 0)))
		return false;
	if (!order.gap)
		(void) unlink(PGR_GAP_FILE);
	seen.noted = *note;
	seen.own = order.own;
	return true;
}

static bool
holds(XLogSegNo segment)
{
	char name[MAXFNAMELEN];

	segment_name(name, segment);
	return pgr_file_exists(pgr_sprintf(XLOGDIR "/%s", name)) ||
		   pgr_file_exists(pgr_sprintf("%s/%s", PGR_BACKLOG_DIRECTORY, name));
}

/* The segments between the frontier and the fork.  A standby with an archiver has done its part by itself. */
static bool
inherit(void)
{
	char name[MAXFNAMELEN];
	bool good = true;

	known_before = seen.noted.to;
	for (XLogSegNo segment = order.note.to; !XLogArchivingAlways() && segment < seen.fork / wal_segment_size; segment++)
	{
		segment_name(name, segment);
		good = good && (XLogArchiveIsReady(name) || pgr_archive_status_set(name, PGR_INHERITED));
	}
	return good;
}

static bool
is_archived(const char *name)
{
	XLogSegNo segment = pgr_archive_status_segment(name, NULL);

	return segment != 0 && segment >= order.archived_from && segment < order.archived_to;
}

/* If this standby is promoted, its archiver must not begin with a file at which a later primary is still at work. */
static bool
is_left_to_primary(const char *name)
{
	TimeLineID timeline;
	XLogSegNo segment = pgr_archive_status_segment(name, &timeline);

	return segment != 0 && order.archived_to != 0 && segment >= order.archives_before &&
		   timeline < order.sample_timeline;
}

/* An archiver finds files only in pg_wal.  One copy goes back there at each turn, since other tasks wait. */
static void
tend_copies(bool has_archiver)
{
	char *directory = PGR_BACKLOG_DIRECTORY;

	pgr_file_foreach (copy, directory, NULL)
	{
		char *path = pgr_sprintf(XLOGDIR "/%s", copy.name);

		if (is_archived(copy.name))
			(void) unlink(copy.path);
		else if (has_archiver && IsXLogFileName(copy.name))
		{
			if ((pgr_file_exists(path) || pgr_archive_copy(copy.path, path, NOTE_FILE ".half")) &&
				pgr_archive_status_set(copy.name, RecoveryInProgress() ? PGR_READY : PGR_INHERITED) &&
				pgr_file_fsync(PGR_STATUS_DIRECTORY) && unlink(copy.path) == 0)
				pgr_assistant_turn_within(0);
			return;
		}
	}
}

static void
mark_files(void)
{
	bool offers = seen.primary != 0 && order.archives_before != 0;
	bool wakes = (offers && !seen.has_offered) || order.verdict != PGR_VERDICT_NONE;
	char *own = pgr_sprintf("%08X", seen.primary);
	char name[MAXFNAMELEN];

	if (offers && !seen.has_offered)
		pgr_archive_histories_inherit(
			history, known_before != 0 && known_before < order.note.from ? known_before : order.note.to,
			order.histories_to);
	seen.has_offered |= offers;
	if (order.verdict != PGR_VERDICT_NONE && XLogArchiveIsReady(order.file))
		(void) pgr_archive_status_set(order.file, order.verdict == PGR_VERDICT_GIVE_UP ? PGR_DONE : PGR_INHERITED);
	pgr_file_foreach (entry, PGR_STATUS_DIRECTORY, NULL)
	{
		bool is_ready = pgr_archive_status_is(entry.name, PGR_READY, name);

		if (!is_ready && !pgr_archive_status_is(entry.name, PGR_INHERITED, name))
			continue;
		if (is_archived(name))
			(void) pgr_archive_status_set(name, PGR_DONE);
		else if (is_ready && is_left_to_primary(name))
			(void) pgr_archive_status_set(name, PGR_INHERITED);
		else if (!is_ready && offers)
			wakes |= pgr_archive_status_set(name, PGR_READY);
		else if (is_ready && order.verdict == PGR_VERDICT_SET_ALL_ASIDE && IsXLogFileName(name) &&
				 strcmp(name, own) < 0)
			(void) pgr_archive_status_set(name, PGR_INHERITED);
	}
	if (wakes)
	{
		PgArchForceDirScan();
		PgArchWakeup();
	}
	order.verdict = PGR_VERDICT_NONE;
	tend_copies(seen.primary != 0);
}

/* An order is carried out at each turn, so what has failed for lack of room is tried again. */
static void
carry_out(bool is_new, XLogSegNo replayed)
{
	static bool is_ordered = false, is_noted = false;
	XLogSegNo kept;

	is_ordered = (is_ordered || is_new) && order.primary == seen.primary;
	if (is_new || !is_noted)
		is_noted = is_ordered && (seen.primary == 0 || has_taken_over() || inherit()) && write_note();
	if (is_ordered && (is_noted || seen.primary == 0))
		mark_files();
	/*
	 * A standby's restartpoint removes WAL whether it is archived or not.  A primary's checkpoint would hand inherited
	 * files to the archiver, and remove the segments behind them, which this node needs if it takes over once more.
	 */
	kept = pgr_archive_earlier(pgr_archive_status_first(PGR_INHERITED), pgr_archive_status_first(PGR_READY));
	if (seen.primary != 0 && kept >= seen.fork / wal_segment_size)
		kept = 0;
	pgr_wal_keep_all(seen.primary == 0 && kept != 0 && max_slot_wal_keep_size_mb >= 0);
	if (seen.primary == 0)
		kept = pgr_archive_earlier(kept, is_ordered ? Min(order.keeps_from, replayed) : pgr_slot_own_segment());
	if (seen.primary == 0 || has_taken_over())
		pgr_slot_keep_own(kept);
}

/* The first segment that waits here, and how far the segments of an own note's timeline are archived. */
static void
look_at_files(PgrArchiveLook *look)
{
	char *directory = PGR_BACKLOG_DIRECTORY;
	bool writes = look->primary != 0 && look->primary == look->noted.timeline;
	/* A primary's earlier segments have their status by now. */
	XLogSegNo end = writes ? GetFlushRecPtr(NULL) / wal_segment_size : 0;
	XLogSegNo first_own = PG_INT64_MAX, segment;
	char name[MAXFNAMELEN];
	TimeLineID timeline;

	look->waiting = PG_INT64_MAX;
	look->has_histories = look->has_offered;
	for (int i = 0; i < 2; i++)
		pgr_file_foreach (entry, i == 0 ? PGR_STATUS_DIRECTORY : directory, NULL)
		{
			bool is_done = pgr_archive_status_is(entry.name, PGR_DONE, name);

			if (!is_done && strstr(entry.name, ".history") != NULL)
				look->has_histories = false;
			strlcpy(name, entry.name, XLOG_FNAME_LEN + 1);
			segment = pgr_archive_status_segment(name, &timeline);
			if (segment == 0 || strchr(entry.name, '.') != strrchr(entry.name, '.'))
				continue;
			if (!is_done)
				look->waiting = Min(look->waiting, segment);
			if (timeline == look->noted.timeline && !is_done)
				first_own = Min(first_own, segment);
			else if (timeline == look->noted.timeline && !writes)
				end = Max(end, segment + 1);
		}
	if (look->own)
		look->noted.ahead = Max(look->noted.ahead, Min(first_own, end));
}

/* The status files go on with a note only if none was removed together with its segment. */
static bool
has_segment(XLogSegNo segment)
{
	pgr_file_foreach (entry, XLOGDIR, NULL)
		if (IsXLogFileName(entry.name) && pgr_archive_status_segment(entry.name, NULL) <= segment)
			return true;
	return false;
}

static XLogSegNo
latest_backup(void)
{
	XLogSegNo latest = 0, segment;
	TimeLineID timeline;

	pgr_file_foreach (entry, XLOGDIR, NULL)
	{
		char *text = IsBackupHistoryFileName(entry.name) ? pgr_file_read(entry.path, 4 * MAXPGPATH, NULL) : NULL;

		if (text != NULL && strstr(text, "\nLABEL: pg_replica clone\n") == NULL)
		{
			XLogFromFileName(entry.name, &timeline, &segment, wal_segment_size);
			latest = Max(latest, timeline == seen.primary ? segment : 0);
		}
		free(text);
	}
	return latest;
}

static void
look_as_primary(void)
{
	const PgStat_ArchiverStats *archiver;
	bool is_stuck;

	pgstat_clear_snapshot();
	archiver = pgstat_fetch_stat_archiver();
	is_stuck = archiver->last_failed_timestamp > Max(archiver->last_archived_timestamp, PgStartTime) &&
			   XLogArchiveIsReady(archiver->last_failed_wal) &&
			   strcmp(archiver->last_failed_wal, pgr_sprintf("%08X", seen.primary)) < 0;
	if (!is_stuck || archiver->failed_count < failures_before)
		failures_before = archiver->failed_count;
	if (archiver->failed_count - failures_before >= ARCHIVER_ATTEMPTS)
	{
		strlcpy(seen.failed, archiver->last_failed_wal, sizeof(seen.failed));
		failures_before = archiver->failed_count;
	}
	else if (is_stuck && pgr_archiver_waiting_for(WAIT_EVENT_ARCHIVER_MAIN) != 0)
		PgArchWakeup();
	seen.failed_segment = pgr_archive_status_segment(seen.failed, NULL);
	seen.archived = archiver->archived_count;
	if (has_taken_over() && seen.noted.from > seen.noted.backup)
		seen.backup = seen.asks_for_backup ? latest_backup() : seen.noted.from;
	for (seen.held = seen.fork / wal_segment_size; !has_taken_over() && seen.held > 1 && holds(seen.held - 1);)
		seen.held--;
}

static void
notice_promotion(void)
{
	MemoryContext of_turn = MemoryContextSwitchTo(TopMemoryContext);

	(void) GetFlushRecPtr(&seen.primary);
	history = readTimeLineHistory(seen.primary);
	MemoryContextSwitchTo(of_turn);
	seen.fork = ((TimeLineHistoryEntry *) linitial(history))->begin;
	seen.parent = list_length(history) > 1 ? ((TimeLineHistoryEntry *) lsecond(history))->tli : 0;
	pgr_archive_trial_reloaded();
}

/* A look that was made before the latest order is carried out would make the core repeat itself. */
static void
publish(void)
{
	static int64 busy_until_ms = 0;
	PgrAssistantShared *shared = pgr_assistant;
	bool is_news;

	SpinLockAcquire(&shared->mutex);
	is_news = !shared->has_archive_order && memcmp(&seen, &shared->archive_look, sizeof(seen)) != 0;
	if (is_news)
	{
		seen.number = shared->archive_look.number + 1;
		memcpy(&shared->archive_look, &seen, sizeof(seen));
	}
	SpinLockRelease(&shared->mutex);
	if (is_news)
	{
		pgr_worker_wake();
		busy_until_ms = pgr_now_ms() + BUSY_FOR_MS;
	}
	if (seen.primary == 0)
		return;
	if (GetFlushRecPtr(NULL) / wal_segment_size > seen.noted.to + LONG_BACKLOG)
		busy_until_ms = 0;
	pgr_assistant_turn_within(pgr_now_ms() < busy_until_ms ? BUSY_LOOK_EVERY_MS : LOOK_EVERY_MS);
}

void
pgr_frontier_tend(void)
{
	static bool has_read = false;
	XLogRecPtr replayed = GetXLogReplayRecPtr(NULL);
	bool is_standby = RecoveryInProgress(), is_new;

	/* Before recovery begins, the slots on disk are not read yet. */
	if (is_standby && (XLogRecPtrIsInvalid(replayed) || pgr_config.restored || pgr_witness))
		return;
	if (!XLogArchivingActive() || (is_standby && XLogArchivingAlways()))
	{
		pgr_slot_keep_own(0);
		if (XLogArchivingAlways())
		{
			pgr_archive_status_numbers_are_others();
			tend_copies(true);
		}
		return;
	}
	if (!has_read)
		read_note();
	has_read = true;
	if (!is_standby && seen.primary == 0)
		notice_promotion();
	SpinLockAcquire(&pgr_assistant->mutex);
	is_new = pgr_assistant->has_archive_order;
	if (is_new)
		order = pgr_assistant->archive_order;
	pgr_assistant->has_archive_order = false;
	SpinLockRelease(&pgr_assistant->mutex);
	carry_out(is_new, replayed / wal_segment_size);
	seen.command_runs = pgr_archive_backlog_tend(&order);
	pgr_archive_trial_tend(&order);
	seen.asks_for_backup = pgr_file_exists(PGR_GAP_FILE);
	seen.own = has_taken_over() || (seen.own && has_segment(seen.noted.to));
	memset(seen.failed, 0, sizeof(seen.failed));
	if (!is_standby)
		look_as_primary();
	look_at_files(&seen);
	publish();
}

/* The last voter outlives the assistant.  It tells the next primary what the archiver does during the shutdown. */
bool
pgr_frontier_look(PgrArchiveLook *look, bool is_last_voter)
{
	static uint64 told = 0;
	static int64 told_ms = 0;
	bool is_due = pgr_now_ms() - told_ms >= (is_last_voter ? BUSY_LOOK_EVERY_MS : LOOK_EVERY_MS) ||
				  (is_last_voter && pg_atomic_read_u32(&pgr_restart->has_ended) != 0);

	SpinLockAcquire(&pgr_assistant->mutex);
	*look = pgr_assistant->archive_look;
	SpinLockRelease(&pgr_assistant->mutex);
	if (look->number == 0 || (look->number == told && !is_due))
		return false;
	/* A failure is told once. */
	if (look->number == told || is_last_voter)
		look->failed[0] = '\0';
	if (is_last_voter && look->noted.timeline == look->primary)
		look_at_files(look);
	told = look->number;
	told_ms = pgr_now_ms();
	return true;
}

void
pgr_frontier_order(const PgrArchiveOrder *wanted)
{
	SpinLockAcquire(&pgr_assistant->mutex);
	pgr_assistant->archive_order = *wanted;
	pgr_assistant->has_archive_order = true;
	SpinLockRelease(&pgr_assistant->mutex);
	pgr_assistant_wake();
}
