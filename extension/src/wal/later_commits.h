/*
 * wal/later_commits.h
 *		Whether this server's WAL has a commit after a given position (decision 42).
 */
#ifndef PGR_LATER_COMMITS_H
#define PGR_LATER_COMMITS_H

#include "access/xlogdefs.h"

/*
 * True only if this standby has WAL after "from", all of it was read, and none of it commits anything.  Reads up to
 * 80 MB, and never raises an error.  A primary answers for an earlier timeline, up to where it has left that.
 */
extern bool pgr_wal_has_no_commit_after(TimeLineID timeline, XLogRecPtr from);

#endif /* PGR_LATER_COMMITS_H */
