/*
 * wal/archive_status.h
 *		Marks WAL that another server archives.
 */
#ifndef PGR_ARCHIVED_H
#define PGR_ARCHIVED_H

#include "access/xlogdefs.h"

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
