/*
 * rejoin/backup_label.c
 *		Was this data restored from a backup, or cloned by ourselves?
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"

#include "base/control_file.h"
#include "base/files.h"
#include "base/text.h"
#include "rejoin/work.h"
#include "state/node_table.h"
#include "state/state_directory.h"

#define LABEL_LIMIT 65536

static uint32
label_checksum(const char *path)
{
	size_t length;
	char *text = pgr_file_read(path, LABEL_LIMIT, &length);
	uint32 crc;

	if (text == NULL)
		return 0;
	crc = pgr_text_checksum(text, length);
	free(text);
	return crc == 0 ? 1 : crc;
}

bool
pgr_label_accept(void)
{
	char *text = pgr_sprintf("%08x\n", label_checksum(BACKUP_LABEL_FILE));

	return pgr_file_write(PGR_LABEL_FILE, text, strlen(text));
}

static uint32
accepted_checksum(void)
{
	char *text = pgr_file_read(PGR_LABEL_FILE, 64, NULL);
	unsigned int own = 0;

	if (text != NULL)
		(void) sscanf(text, "%8x", &own);
	free(text);
	return own;
}

bool
pgr_label_is_accepted(const char *path)
{
	uint32 label = label_checksum(path);

	return label != 0 && label == accepted_checksum();
}

/* The first record that PostgreSQL reads, and the one from which it replays. */
static bool
has_checkpoint(void)
{
	ControlFileData control;
	char *text = pgr_file_read(BACKUP_LABEL_FILE, LABEL_LIMIT, NULL);
	const char *line = text == NULL ? NULL : strstr(text, "CHECKPOINT LOCATION: ");
	char first[MAXFNAMELEN], last[MAXPGPATH];
	uint32 high, low;
	XLogSegNo segment;
	TimeLineID timeline;
	bool known = line != NULL && sscanf(line, "CHECKPOINT LOCATION: %X/%X", &high, &low) == 2 &&
				 sscanf(text, "START WAL LOCATION: %*X/%*X (file %24[0-9A-F])", first) == 1 &&
				 sscanf(first, "%8X", &timeline) == 1 && pgr_control_read(XLOG_CONTROL_FILE, &control);

	free(text);
	/* PostgreSQL itself reports a label that cannot be understood. */
	if (!known)
		return true;
	XLByteToSeg((uint64) high << 32 | low, segment, control.xlog_seg_size);
	XLogFilePath(last, timeline, segment, control.xlog_seg_size);
	return pgr_file_exists(pgr_sprintf(XLOGDIR "/%s", first)) && pgr_file_exists(last);
}

/* The core writes the file "floor" only for data that belongs to a cluster, and the file outlives that data. */
static bool
was_member(void)
{
	char problem[512];
	bool missing;
	int32 length;
	uint8 *record = pgr_state_directory_read("floor", &length, &missing, problem, sizeof(problem));

	free(record);
	return !missing;
}

/*
 * A restored backup has a label that is not of our own last work: its data is older than what this
 * node may have acknowledged (rule A9).  A member of a cluster replaces such data.  Any other server
 * is meant to go on with it, but recovery with pg_replica uses no archive, so it would end too early,
 * or not begin.
 */
void
pgr_label_look(void)
{
	bool complete;

	if (label_checksum(BACKUP_LABEL_FILE) == 0 || pgr_label_is_accepted(BACKUP_LABEL_FILE))
		return;
	ereport(LOG, (errmsg("pg_replica found a \"%s\" that it did not make: this data was restored from a backup",
						 BACKUP_LABEL_FILE)));
	complete = has_checkpoint();
	if (was_member() && pgr_node_count() > 1)
		pg_atomic_write_u32(&pgr_work->lacks_checkpoint, !complete);
	else if (!complete || (pgr_file_may_exist(RECOVERY_SIGNAL_FILE) && !pgr_file_exists(STANDBY_SIGNAL_FILE)))
		ereport(FATAL, (errmsg("pg_replica cannot start a server that has to recover from an archive"),
						errdetail(complete ? "File \"%s\" asks for it." : "The WAL that \"%s\" names is missing.",
								  complete ? RECOVERY_SIGNAL_FILE : BACKUP_LABEL_FILE),
						errhint("Set restore_command, and create file \"%s\": see \"Point-in-time recovery\" in the "
								"manual of pg_replica.",
								RECOVERY_SIGNAL_FILE)));
}
