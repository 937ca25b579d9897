/*
 * assistant/archive/archive_frontier.h
 *		What the core is told about the WAL archive, and what it asks for (Archiving.java).
 */
#ifndef PGR_ARCHIVE_FRONTIER_H
#define PGR_ARCHIVE_FRONTIER_H

#include "access/xlog_internal.h"

/* Exists while a restore from an older backup may end early.  No base backup contains a file of this directory. */
#define PGR_GAP_FILE XLOGDIR "/pg_replica.archive_gap"

/* Copies of segments that this node has still to archive, and that pg_wal could not keep. */
#define PGR_BACKLOG_DIRECTORY pgr_sprintf("%s/unarchived", pgr_state_dir)

#define pgr_archive_has_library() (GetConfigOption("archive_library", false, false)[0] != '\0')

/* docs/internals/border.md has the fields of these three: Frontier, ArchiveSeen and TendArchive. */
typedef struct PgrFrontier
{
	TimeLineID timeline;
	XLogSegNo from, to, ahead, backup;
} PgrFrontier;

typedef struct PgrArchiveLook
{
	uint64 number; /* a later look has a higher one; 0: there is none */
	TimeLineID primary, parent;
	XLogRecPtr fork;
	PgrFrontier noted;
	bool own, asks_for_backup, command_runs, has_offered, has_histories;
	XLogSegNo backup, waiting, held, failed_segment;
	int64 archived;
	char failed[MAXFNAMELEN];
} PgrArchiveLook;

typedef struct PgrArchiveOrder
{
	TimeLineID primary, sample_timeline, histories_to;
	PgrFrontier note;
	bool own, gap;
	XLogSegNo archived_from, archived_to, keeps_from, archives_before, sample;
	enum
	{
		PGR_VERDICT_NONE,
		PGR_VERDICT_SET_ASIDE,
		PGR_VERDICT_SET_ALL_ASIDE,
		PGR_VERDICT_GIVE_UP
	} verdict;
	char file[MAXFNAMELEN];
} PgrArchiveOrder;

/* For the node worker.  The look is false if the core has nothing to learn now. */
extern bool pgr_frontier_look(PgrArchiveLook *look, bool is_last_voter);
extern void pgr_frontier_order(const PgrArchiveOrder *order);

/* In the assistant, at each turn.  It waits for no command. */
extern void pgr_frontier_tend(void);

#endif /* PGR_ARCHIVE_FRONTIER_H */
