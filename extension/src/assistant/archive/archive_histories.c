/*
 * assistant/archive/archive_histories.c
 *		The history files that a new primary archives in the place of others.
 *
 * A restore looks for the latest timeline number by number, up to the first without a history in the archive, and
 * would silently end there.  So the archive also gets one for each number that the cluster left out.
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/timeline.h"
#include "access/xlog.h"
#include "lib/stringinfo.h"
#include "utils/memutils.h"

#include "assistant/archive/archive_frontier.h"
#include "assistant/archive/archive_histories.h"
#include "base/files.h"
#include "base/text.h"
#include "settings/settings.h"
#include "state/published_tables.h"
#include "wal/archive_status.h"
#include "wal/timeline_history.h"

/* Appends the history that Postgres wrote at the promotion to this timeline.  False: no such promotion is known. */
static bool
append_history(StringInfo text, const PgrTable *forks, TimeLineID timeline)
{
	char path[MAXPGPATH];
	TimeLineID parent;
	XLogRecPtr fork;
	char *content;

	TLHistoryFilePath(path, timeline);
	if (pgr_history_read(timeline, &parent, &fork) == PGR_HISTORY_REAL &&
		(content = pgr_file_read(path, MaxAllocSize / 2, NULL)) != NULL)
	{
		appendStringInfoString(text, content);
		free(content);
		return true;
	}
	for (int row = 0; row < forks->n_rows; row++)
	{
		parent = strtoul(pgr_table_value(forks, row, "parent"), NULL, 10);
		if (strtoul(pgr_table_value(forks, row, "timeline"), NULL, 10) != timeline || parent >= timeline)
			continue;
		appendStringInfo(text, "%s%u\t%s\tno recovery target specified\n",
						 append_history(text, forks, parent) ? "\n" : "", parent,
						 pgr_table_value(forks, row, "fork_lsn"));
		return true;
	}
	return false;
}

/*
 * A number that this primary's history skips may have been used, and given up.  The archive has that history or lacks
 * it, and the command may replace files.  So the real one takes the place of the placeholder.
 */
static void
write_skipped(TimeLineID number)
{
	StringInfo text = makeStringInfo();
	char path[MAXPGPATH];
	PgrTable forks;

	TLHistoryFilePath(path, number);
	if (!pgr_table_find("forks", &forks) || !append_history(text, &forks, number))
		pgr_history_placeholder_text(text->data, text->maxlen, number);
	if (!pgr_file_write(path, text->data, strlen(text->data)))
		ereport(LOG, (errcode_for_file_access(), errmsg("pg_replica could not write \"%s\": %m", path)));
}

/* Those of the timelines that began in the segment "first" or later, and of the numbers between them, after "known". */
void
pgr_archive_histories_inherit(List *history, XLogSegNo first, TimeLineID known)
{
	TimeLineID own = ((TimeLineHistoryEntry *) linitial(history))->tli;
	TimeLineID parent = list_length(history) > 1 ? ((TimeLineHistoryEntry *) lsecond(history))->tli : own;
	TimeLineID archived = tliOfPointInHistory(Max(first, 1) * wal_segment_size - 1, history), unused;
	char name[MAXFNAMELEN];
	XLogRecPtr fork;

	for (TimeLineID number = Min(XLogArchivingAlways() ? parent : archived, parent) + 1; number < own; number++)
	{
		/* The WAL receiver marks a history as archived, although a primary that was given up may never have. */
		if (pgr_history_read(number, &unused, &fork) != PGR_HISTORY_REAL)
			write_skipped(number);
		else if (number > parent && pgr_config.restored)
			continue; /* it came from the archive */
		TLHistoryFileName(name, number);
		if (number > known)
			(void) pgr_archive_status_set(name, PGR_READY);
	}
}
