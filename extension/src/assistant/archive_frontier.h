/*
 * assistant/archive_frontier.h
 *		The first WAL segment that the archive may lack, and who archives it after a failover.
 */
#ifndef PGR_ARCHIVE_FRONTIER_H
#define PGR_ARCHIVE_FRONTIER_H

#include "access/xlog_internal.h"

/* Exists while a restore from an older backup may end early.  No base backup contains a file of this directory. */
#define PGR_GAP_FILE XLOGDIR "/pg_replica.archive_gap"

#define pgr_archive_has_library() (GetConfigOption("archive_library", false, false)[0] != '\0')

/* All of these are for the assistant. */
extern void pgr_frontier_tend(void);
extern void pgr_frontier_give_up(void); /* all WAL that this server keeps for the archive */

/* Of a file that this node had not archived as primary: it is not its turn; one failure settles it. */
extern bool pgr_frontier_is_before(const char *name);
extern bool pgr_frontier_vouches_for(const char *name);

/* The inherited file that this primary is to archive now, or NULL; and how the command has ended. */
extern const char *pgr_frontier_next_file(void);
extern void pgr_frontier_settle(bool accepted);

#endif /* PGR_ARCHIVE_FRONTIER_H */
