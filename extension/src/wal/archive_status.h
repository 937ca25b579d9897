/*
 * wal/archive_status.h
 *		Marks WAL that another server archives.
 */
#ifndef PGR_ARCHIVED_H
#define PGR_ARCHIVED_H

#include "access/xlogdefs.h"
#include "nodes/bitmapset.h"

#define PGR_STATUS_DIRECTORY XLOGDIR "/archive_status"
#define PGR_READY ".ready"
#define PGR_INHERITED ".inherited" /* the assistant archives the file, and not the archiver */
#define pgr_archive_status_path(name, ending) pgr_sprintf(PGR_STATUS_DIRECTORY "/%s%s", name, ending)

/* Whether an entry of that directory has this ending; "name", of MAXFNAMELEN, is then the file that it stands for. */
extern bool pgr_archive_status_is(const char *entry, const char *ending, char *name);

/* The number of the segment with this name, or 0 for another file.  "timeline" may be NULL. */
extern XLogSegNo pgr_archive_status_segment(const char *name, TimeLineID *timeline);

/* The first segment with this status, or 0.  The timelines of all such are added to the set, unless it is NULL. */
extern XLogSegNo pgr_archive_status_first(const char *ending, Bitmapset **timelines);

/*
 * The next timeline number that the cluster left out, and whose placeholder is
 * not archived: its name, of MAXFNAMELEN.  "tried": of those that this node's
 * archiver tries to hand in, otherwise of the others.  False: there is none.
 */
extern bool pgr_archive_status_lacks_number(bool tried, char *name);

/* For a standby whose archiver runs: the primary hands these in. */
extern void pgr_archive_status_numbers_are_others(void);

/*
 * Removes the segments before this position that nobody has to archive any more,
 * or that are in the directory "copies" (NULL: there is none); how many.
 */
extern int pgr_archive_status_remove_archived(XLogRecPtr first, const char *copies);

#endif /* PGR_ARCHIVED_H */
