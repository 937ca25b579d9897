/*
 * rejoin/late_checkpoint.h
 *		A primary that has handed over before its shutdown checkpoint takes that checkpoint back at its next start.
 */
#ifndef PGR_LATE_CHECKPOINT_H
#define PGR_LATE_CHECKPOINT_H

#include "access/xlogdefs.h"

typedef struct PgrHandedOver
{
	TimeLineID timeline;
	XLogRecPtr end;		   /* of the WAL that the successor has confirmed; the core was told of no more */
	XLogRecPtr checkpoint; /* the one that pg_control named then */
} PgrHandedOver;

/* Before the shutdown checkpoint begins.  Without this note the node is rewound. */
extern void pgr_late_checkpoint_expect(const PgrHandedOver *at);

/* In the postmaster before a start.  It does nothing without the note.  Interrupted, it can be repeated. */
extern void pgr_late_checkpoint_take_back(void);

#endif /* PGR_LATE_CHECKPOINT_H */
