/*
 * rejoin/retract_decision.h
 *		May a crashed primary cut its WAL at the fork?  Plain facts in, a reason out.
 */
#ifndef PGR_RETRACT_DECISION_H
#define PGR_RETRACT_DECISION_H

#include "access/rmgr.h"
#include "access/xlogdefs.h"

/* The condition that is not met. */
typedef enum PgrHindrance
{
	PGR_NOTHING_HINDERS = 0,
	PGR_CHECKPOINT_IS_LOST,
	PGR_CHECKPOINT_OF_FORMER_TIMELINE,
	PGR_READS_ARCHIVE,
	PGR_LACKS_PAGE_IMAGES,
	PGR_LACKS_LOGGED_HINTS,
	PGR_LOST_CHECKPOINT_RECORD,
	PGR_LOST_FILES,
	PGR_LOST_PREPARED_TRANSACTION,
	PGR_LOST_ORIGIN,
	PGR_LOST_TRUNCATED_STATUS,
	PGR_LOST_UNKNOWN_RECORD,
	PGR_WAL_IS_INCOMPLETE,
	PGR_LOST_CHANGE_IS_ON_DISK,
	PGR_PAGE_MAY_BE_TORN,
	PGR_FILE_NUMBER_IS_FREE,
	PGR_HINDRANCES
} PgrHindrance;

/* The facts about a lost record, one that lies behind the fork. */
typedef struct PgrLostRecord
{
	RmgrId manager;
	uint8 info;
	int files;			  /* of a commit or an abort: relations that it removes */
	bool flushes_at_once; /* of a commit: whatever the settings, as one that moves a database */
	bool has_origin;
} PgrLostRecord;

/* Counted of the blocks that lost records change, and that replay from the checkpoint to the fork does not restore. */
typedef struct PgrLostBlocks
{
	uint64 changed; /* on disk with what was lost */
	uint64 torn;	/* the machine crashed, and nothing shows that the block is whole */
} PgrLostBlocks;

typedef struct PgrRetractFacts
{
	TimeLineID timeline;
	XLogRecPtr fork;

	/* of pg_control */
	XLogRecPtr checkpoint; /* the record, not where its replay begins */
	TimeLineID checkpoint_timeline;
	bool has_page_images;
	bool logs_hints;

	bool reads_archive;

	/* of the WAL behind the fork */
	bool has_lost_wal;
	PgrHindrance lost_record; /* the first that hinders */

	/* of the WAL from the checkpoint to the fork */
	bool is_complete;
	Oid next_oid; /* the new primary gives out numbers from this one on */

	PgrLostBlocks blocks;
	Oid highest_file; /* number of a relation's file, or of a database */
} PgrRetractFacts;

extern PgrHindrance pgr_retract_record_hinders(const PgrLostRecord *record);

/* Without lost WAL the facts behind has_lost_wal need not be known. */
extern PgrHindrance pgr_retract_hinders(const PgrRetractFacts *facts);

/* As the end of a sentence: "..., because" */
extern const char *pgr_retract_hindrance_words(PgrHindrance hindrance);

#endif /* PGR_RETRACT_DECISION_H */
