/*
 * wal/archive_status.h
 *		Marks WAL that another server archives.
 */
#ifndef PGR_ARCHIVED_H
#define PGR_ARCHIVED_H

#include "access/xlogdefs.h"

#define PGR_STATUS_DIRECTORY XLOGDIR "/archive_status"
#define PGR_READY ".ready"
#define PGR_INHERITED ".inherited" /* the file waits, and the archiver is not to have it now */
#define PGR_DONE ".done"
#define pgr_archive_status_path(name, ending) pgr_sprintf(PGR_STATUS_DIRECTORY "/%s%s", name, ending)

/* Whether an entry of that directory has this ending; "name", of MAXFNAMELEN, is then the file that it stands for. */
extern bool pgr_archive_status_is(const char *entry, const char *ending, char *name);

/* The number of the segment with this name, or 0 for another file.  "timeline" may be NULL. */
extern XLogSegNo pgr_archive_status_segment(const char *name, TimeLineID *timeline);

/* The first segment with this status, or 0. */
extern XLogSegNo pgr_archive_status_first(const char *ending);

/* Of two segments, of which 0 stands for none. */
extern XLogSegNo pgr_archive_earlier(XLogSegNo one, XLogSegNo other);

/* Gives the file this status in place of any other.  That needs no room on the disk if it had one. */
extern bool pgr_archive_status_set(const char *name, const char *ending);

/* The copy is made as "half", and gets its name when it is whole, so that no part of a segment is archived. */
extern bool pgr_archive_copy(const char *from, const char *to, const char *half);

/* For a standby whose archiver runs: the primary hands these in. */
extern void pgr_archive_status_numbers_are_others(void);

/*
 * Removes the segments before this position that nobody has to archive any more,
 * or that are in the directory "copies" (NULL: there is none); how many.
 */
extern int pgr_archive_status_remove_archived(XLogRecPtr first, const char *copies);

#endif /* PGR_ARCHIVED_H */
