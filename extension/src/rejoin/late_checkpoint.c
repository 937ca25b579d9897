/*
 * rejoin/late_checkpoint.c
 *		A primary that has handed over before its shutdown checkpoint takes that checkpoint back at its next start.
 *
 * Its data files have nothing that the successor lacks.  Only pg_control and the end of the WAL name checkpoints that
 * the cluster never had.  So pg_control gets the checkpoint before them, and the WAL is cut.  That is the data of a
 * standby which was stopped there.  The note only says where to look: an operator may have changed the data since, so
 * each condition is checked on disk.  Decision 60 has the reasons from PostgreSQL's source.
 */
#include "postgres.h"
#include "base/compat.h"

#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "common/controldata_utils.h"
#include "miscadmin.h"
#include "storage/standbydefs.h"

#include "base/control_file.h"
#include "base/files.h"
#include "base/text.h"
#include "rejoin/late_checkpoint.h"
#include "rejoin/retract_steps.h"
#include "wal/timeline_history.h"
#include "wal/wal_position.h"
#include "wal/wal_reader.h"

#define NOTE_FILE "pg_replica.handover"
#define NOTE_FORMAT "pg_replica handover 1\ntimeline %u\nend %" PRIX64 "\ncheckpoint %" PRIX64 "\n"

void
pgr_late_checkpoint_expect(const PgrHandedOver *at)
{
	char *text = pgr_sprintf(NOTE_FORMAT, at->timeline, at->end, at->checkpoint);

	if (!pgr_file_write(NOTE_FILE, text, strlen(text)))
		ereport(LOG, (errmsg("pg_replica could not write file \"%s\": %m", NOTE_FILE),
					  errdetail("This node may be rewound at its next start.")));
}

static bool
is_checkpoint(XLogReaderState *record)
{
	uint8 operation = XLogRecGetInfo(record) & ~XLR_INFO_MASK;

	return XLogRecGetRmid(record) == RM_XLOG_ID &&
		   (operation == XLOG_CHECKPOINT_SHUTDOWN || operation == XLOG_CHECKPOINT_ONLINE);
}

/* What the checkpointer writes besides: the running transactions and their locks, and the end of a segment. */
static bool
changes_no_data(XLogReaderState *record)
{
	uint8 operation = XLogRecGetInfo(record) & ~XLR_INFO_MASK;

	if (XLogRecGetRmid(record) == RM_STANDBY_ID)
		return operation == XLOG_RUNNING_XACTS || operation == XLOG_STANDBY_LOCK;
#ifdef XLOG_CHECKPOINT_REDO
	if (XLogRecGetRmid(record) == RM_XLOG_ID && operation == XLOG_CHECKPOINT_REDO)
		return true;
#endif
	return is_checkpoint(record) || (XLogRecGetRmid(record) == RM_XLOG_ID && operation == XLOG_SWITCH);
}

/* The WAL from the handover on has to reach the checkpoint that pg_control names, or something may be missing of it. */
static const char *
look_at_late_wal(const PgrHandedOver *at, const ControlFileData *control)
{
	XLogReaderState *reader = pgr_wal_reader_begin(at->timeline, at->end, control->system_identifier);
	bool reaches = control->checkPoint == at->checkpoint;
	bool changes = false;

	while (!changes && pgr_wal_reader_next(reader))
	{
		changes = !changes_no_data(reader);
		reaches = reaches || reader->ReadRecPtr == control->checkPoint;
	}
	pgr_wal_reader_end(reader);
	return changes ? "data was changed after the handover" : reaches ? NULL : "its WAL after the handover is missing";
}

/* The last checkpoint may be from before this node's promotion.  The segment of a fork is read on the later timeline.
 */
static TimeLineID
timeline_of_segment(XLogRecPtr position, TimeLineID timeline)
{
	TimeLineID parent;
	XLogRecPtr fork;

	while (pgr_history_read(timeline, &parent, &fork) == PGR_HISTORY_REAL &&
		   fork / wal_segment_size > position / wal_segment_size)
		timeline = parent;
	return timeline;
}

/* False unless pg_wal has all that replay needs from that checkpoint to the handover. */
static bool
read_former_checkpoint(const PgrHandedOver *at, uint64 system_identifier, CheckPoint *checkpoint)
{
	XLogReaderState *reader =
		pgr_wal_reader_begin(timeline_of_segment(at->checkpoint, at->timeline), at->checkpoint, system_identifier);
	bool found = pgr_wal_reader_next(reader) && is_checkpoint(reader);

	if (found)
		memcpy(checkpoint, XLogRecGetData(reader), sizeof(*checkpoint));
	pgr_wal_reader_end(reader);
	if (!found)
		return false;
	for (XLogRecPtr start = checkpoint->redo - XLogSegmentOffset(checkpoint->redo, wal_segment_size); start < at->end;
		 start += wal_segment_size)
	{
		int file PGR_CLOSES = pgr_wal_open(timeline_of_segment(start, at->timeline), start, O_RDONLY);

		if (file < 0)
			return false;
	}
	return true;
}

/* The data is the primary's still, or a start has changed pg_control as below and has replayed no more than that. */
static bool
has_not_gone_on(const PgrHandedOver *at, const ControlFileData *control)
{
	bool is_of_primary =
		control->state == DB_SHUTDOWNED || control->state == DB_SHUTDOWNING || control->state == DB_IN_PRODUCTION;

	return Max(control->checkPointCopy.ThisTimeLineID, control->minRecoveryPointTLI) <= at->timeline &&
		   (is_of_primary || control->minRecoveryPoint == at->end) && !pgr_file_may_exist(BACKUP_LABEL_FILE);
}

/* Returns the condition that is not met, or NULL.  pg_control goes first: it must never name WAL that is cut off. */
static const char *
take_back(const PgrHandedOver *at)
{
	ControlFileData control;
	const char *hindrance;
	bool is_on_disk;

	if (!pgr_control_read(XLOG_CONTROL_FILE, &control) || !has_not_gone_on(at, &control))
		return "its data has been recovered or replaced since";
	if ((hindrance = look_at_late_wal(at, &control)) != NULL)
		return hindrance;
	if (!read_former_checkpoint(at, control.system_identifier, &control.checkPointCopy))
		return "its WAL does not lead from the checkpoint before to the handover";

	is_on_disk = control.state == DB_SHUTDOWNED || control.state == DB_SHUTDOWNED_IN_RECOVERY;
	control.state = is_on_disk ? DB_SHUTDOWNED_IN_RECOVERY : DB_IN_ARCHIVE_RECOVERY;
	control.checkPoint = at->checkpoint;
	/* The data files have all changes up to here, so no reader may come in earlier. */
	control.minRecoveryPoint = at->end;
	control.minRecoveryPointTLI = at->timeline;
	update_controlfile(DataDir, &control, true);
	LocalProcessControlFile(true);
	if (!pgr_retract_summaries(at->timeline, at->end) || !pgr_retract_cut(at->timeline, at->end))
		return psprintf("cutting its WAL failed: %m");
	ereport(LOG, (errmsg("pg_replica starts this node as a standby from %X/%X on timeline %u, where it handed over",
						 LSN_FORMAT_ARGS(at->end), at->timeline),
				  errdetail("It replays %llu bytes of WAL up to there.",
							(unsigned long long) (at->end - control.checkPointCopy.redo))));
	return NULL;
}

void
pgr_late_checkpoint_take_back(void)
{
	PgrHandedOver at;
	char text[128];
	const char *hindrance = "file \"" NOTE_FILE "\" cannot be read";

	if (!pgr_file_exists(NOTE_FILE))
		return;
	if (pgr_file_read_start(NOTE_FILE, text, sizeof(text)) &&
		sscanf(text, NOTE_FORMAT, &at.timeline, &at.end, &at.checkpoint) == 3)
		hindrance = take_back(&at);
	if (hindrance != NULL)
		ereport(LOG,
				(errmsg("pg_replica does not take back the checkpoint of this node's last handover: %s", hindrance)));
	if (unlink(NOTE_FILE) != 0 || !pgr_file_fsync("."))
		ereport(FATAL, (errcode_for_file_access(), errmsg("could not remove file \"%s\": %m", NOTE_FILE)));
}
