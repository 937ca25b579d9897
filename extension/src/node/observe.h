/*
 * node/observe.h
 *		The state and the WAL of this node's Postgres, read from shared memory.  The fields
 *		mirror the observation of docs/internals/border.md.
 */
#ifndef PGR_OBSERVE_H
#define PGR_OBSERVE_H

#include "access/xlogdefs.h"
#include "fence/sync_readers.h"
#include "runtime/shared_numbers.h"
#include "settings/settings.h"
#include "state/identity.h"
#include "restart/restart.h"

#define PGR_OBSERVED_SLOTS 64
#define PGR_OBSERVED_RECEIVERS 32

typedef struct PgrObservedReceiver
{
	char application_name[PGR_NAME_SIZE];
	XLogRecPtr flushed_lsn;
} PgrObservedReceiver;

typedef struct PgrObservation
{
	PgrPhase phase;
	uint64 system_identifier;
	TimeLineID timeline;	 /* on which WAL really ends here */
	XLogRecPtr replayed_lsn; /* primary: end of what is written, flushed or not */
	XLogRecPtr flushed_lsn;
	bool end_of_wal_proven;
	bool streaming;
	char upstream[PGR_NAME_SIZE];
	TimeLineID parent_timeline; /* 0: the first timeline */
	XLogRecPtr fork_lsn;
	bool checkpoint_on_timeline;
	bool pristine;
	uint32 flags;
	uint32 identity_length;
	uint8 identity[PGR_IDENTITY_MAX];
	XLogRecPtr oldest_lsn;			/* start of the oldest WAL here, 0: unknown */
	char failure[PGR_FAILURE_SIZE]; /* why replay, a promotion or new sessions fail */
	uint32 n_slots;
	uint32 n_receivers;

	/* behind the counted ones there may be anything */
	char slots[PGR_OBSERVED_SLOTS][PGR_NAME_SIZE];
	PgrObservedReceiver receivers[PGR_OBSERVED_RECEIVERS];
} PgrObservation;

/*
 * Never raises an error, opens no relation, reads files only when something
 * has changed.  Slots and receivers are in the order of their names.
 */
extern void pgr_observe(PgrObservation *out);

extern bool pgr_observed_the_same(const PgrObservation *a, const PgrObservation *b);

/* The identity file was written: the next observation reads it. */
extern void pgr_observe_forget_identity(void);

#endif /* PGR_OBSERVE_H */
