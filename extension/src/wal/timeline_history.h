/*
 * wal/timeline_history.h
 *		The history files in pg_wal, and the placeholders of timeline numbers
 *		that were never used.
 */
#ifndef PGR_TIMELINE_HISTORY_H
#define PGR_TIMELINE_HISTORY_H

#include "access/xlogdefs.h"
#include "catalog/pg_control.h"

/* So many timeline numbers may one promotion skip. */
#define PGR_PLACEHOLDERS_MAX 4096

/* The first line of a placeholder history file. */
#define PGR_PLACEHOLDER_MARK "# pg_replica placeholder"

typedef enum PgrHistory
{
	PGR_HISTORY_ABSENT,
	PGR_HISTORY_REAL,
	PGR_HISTORY_PLACEHOLDER
} PgrHistory;

/*
 * Reads the history file of a timeline in pg_wal.  Parent and fork are 0 for
 * the first timeline and for anything but a real history.
 */
extern PgrHistory pgr_history_read(TimeLineID timeline, TimeLineID *parent, XLogRecPtr *fork);

/* One line of a history file: a timeline, and where it was left.  False for any other line. */
extern bool pgr_history_line(const char *line, TimeLineID *timeline, XLogRecPtr *end);

/*
 * The timelines that have a history file in pg_wal, in their order, until the
 * next call.  Returns their count, -1 if pg_wal could not be read.
 */
extern int pgr_histories(const TimeLineID **number);

/*
 * Content of a placeholder for this number, and of the history that an
 * ancestor "timeline" must have had, given the history of a descendant (cut
 * from it; false if "timeline" is not among the ancestors).
 */
extern void pgr_history_placeholder_text(char *out, size_t size, TimeLineID timeline);
extern bool pgr_history_of_ancestor(const char *history, size_t length, TimeLineID timeline, size_t *cut);

/*
 * Removes the histories of timelines behind "above" that are not among "line":
 * Postgres takes the last that it has for the one to reach, and would wait for
 * it for ever.  It looks for them when it starts.  Returns how many were removed.
 */
extern int pgr_strange_histories_remove(TimeLineID above, const TimeLineID *line, int n);

/*
 * Removes the placeholders that nothing real comes after: Postgres would take
 * the last of them for the newest timeline and wait for it for ever.  Those
 * below a real history stay, because standbys ask this node for each number
 * in between.  Needs no shared memory.  Returns how many were removed, -1 if
 * pg_wal could not be read.
 */
extern int pgr_history_remove_placeholders(void);

/*
 * Removes the histories of the newest timelines that this data is not on: it
 * went on behind their fork, or on another timeline.  Postgres would want to
 * reach them, and not start.  Returns how many were removed.
 */
extern int pgr_unreachable_histories_remove(const ControlFileData *control);

#endif /* PGR_TIMELINE_HISTORY_H */
