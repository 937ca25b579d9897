/*
 * rejoin/lost_wal.h
 *		The changes in a crashed primary's WAL behind the fork, and which of them replay undoes.
 */
#ifndef PGR_LOST_WAL_H
#define PGR_LOST_WAL_H

#include "common/relpath.h"
#include "storage/block.h"
#include "utils/hsearch.h"

#include "base/control_file.h"
#include "rejoin/retract_decision.h"

typedef struct PgrBlockName
{
	Oid tablespace;
	Oid database;
	Oid file;
	ForkNumber fork;
	BlockNumber number;
} PgrBlockName;

typedef struct PgrLostBlock
{
	PgrBlockName name;
	bool is_restored; /* by a page image, or made anew, between checkpoint and fork */
} PgrLostBlock;

typedef struct PgrLostWal
{
	XLogRecPtr fork;
	XLogRecPtr end;
	PgrHindrance hindrance; /* nothing behind such a record was read */
	HTAB *blocks;			/* PgrLostBlock */

	/* Transactions that ended, with subtransactions. */
	TransactionId *ended;
	int n_ended;
	int room;
} PgrLostWal;

/* False if there is none. */
extern bool pgr_lost_wal_read(TimeLineID timeline, XLogRecPtr fork, const ControlFileData *control, PgrLostWal *lost);

/* Where the last whole record in pg_wal ends; the fork, if there is none behind it. */
extern XLogRecPtr pgr_wal_end_behind(TimeLineID timeline, XLogRecPtr fork, const ControlFileData *control);

/* Reads from the checkpoint to the fork, and notes what that tells of lost blocks and of the facts. */
extern void pgr_common_wal_read(const ControlFileData *control, PgrLostWal *lost, PgrRetractFacts *facts);

/* rejoin/lost_blocks.c: looks at those blocks on disk that are not restored. */
extern void pgr_lost_blocks_look(const ControlFileData *control, const PgrLostWal *lost, bool machine_crashed,
								 PgrLostBlocks *found);

/* The highest number of a relation's file, or of a database. */
extern Oid pgr_lost_blocks_highest_file(void);

#endif /* PGR_LOST_WAL_H */
