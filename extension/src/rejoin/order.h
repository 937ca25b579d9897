/*
 * rejoin/order.h
 *		The order to rewind or clone this node, and how far that has come.
 */
#ifndef PGR_ORDER_H
#define PGR_ORDER_H

#include "access/xlogdefs.h"
#include "port/atomics.h"
#include "storage/spin.h"

#include "remote/query.h"
#include "runtime/shared_numbers.h"
#include "runtime/shared_numbers.h"
#include "settings/settings.h"
#include "state/identity.h"

#define PGR_WHY_SIZE 256

/* The file "work" in the state directory. */
typedef struct PgrJob
{
	char node[PGR_NAME_SIZE]; /* whose work this is */
	PgrWork work;
	PgrMethod method; /* of a clone */
	PgrStep step;
	char source[PGR_NAME_SIZE];	 /* the primary */
	char standby[PGR_NAME_SIZE]; /* from which a clone takes its copy, or empty */
	uint32 failures;			 /* of this kind of work */
	uint32 identity_length;
	uint8 identity[PGR_IDENTITY_MAX];
	char why[PGR_WHY_SIZE];

	/* For a rewind, if it is known: where the cluster's history left the timeline that this node is on. */
	TimeLineID timeline;
	XLogRecPtr fork; /* 0: not known */
} PgrJob;

/* The helper owns the job file, so the voter child's answers reach it in here. */
typedef struct PgrAttempt
{
	int64 id;
	bool awaits_answer; /* it has failed, and the core has not said yet what follows */
	PgrJob job;
	PgrRefusal refusal;
	uint32 refusals; /* counted by the core */
	int64 after_ms;	 /* the pause before the next one */
} PgrAttempt;

/*
 * Progress, written by the helper and its parent, read by the voter child.
 */
typedef struct PgrWorkShared
{
	pg_atomic_uint32 work;	  /* PgrWork */
	pg_atomic_uint32 phase;	  /* PgrWorkPhase */
	pg_atomic_uint32 attempt; /* 1 for the first */
	pg_atomic_uint64 done_bytes;
	pg_atomic_uint64 total_bytes;	   /* 0: unknown */
	pg_atomic_uint32 lacks_checkpoint; /* a restored backup has no WAL to start from */

	/*
	 * A server that ended as a primary waits to start until the voter child
	 * knows whether the cluster has gone on without it (rejoin/former_primary.c).
	 */
	pg_atomic_uint32 ended_on; /* its timeline; 0: nobody waits */
	pg_atomic_uint64 waits_since_ms;
	pg_atomic_uint32 cannot_cut; /* the WAL behind the fork that was answered */
	pg_atomic_uint32 answered;	 /* by next.job below; PGR_WORK_NONE: it may start */

	slock_t mutex;				/* protects all below */
	char failure[PGR_WHY_SIZE]; /* why the last attempt failed */
	PgrAttempt next;
} PgrWorkShared;

extern PgrWorkShared *pgr_work;

/* In _PG_init. */
extern void pgr_order_init(void);

/*
 * Writes the job file, durably.  The caller then asks for a restart.  The
 * identity is written into the data directory when the work is complete.  The
 * source is the primary, and a clone first asks the standby, if one is named.
 * False, with a text, if the job file could not be written.
 */
extern bool pgr_order_give(PgrWork work, PgrMethod method, const char *source, const char *standby,
						   const uint8 *identity, size_t identity_length, const char *why, char *error,
						   size_t error_size);

/* Is work ordered and not complete?  Each process reads the state directory once, then remembers. */
extern PgrWork pgr_order_pending(void);

/* In the postmaster, which begins with this work. */
extern void pgr_order_note_pending(PgrWork work);

/* In the voter child: the server may start from the fork, if there is one, and after this work. */
extern void pgr_order_answer(PgrWork work, const char *source, XLogRecPtr fork, const uint8 *identity,
							 size_t identity_length, const char *why);

/* In the helper: has the voter child ask the core what follows this attempt. */
extern void pgr_order_ask(const PgrJob *job, PgrRefusal refusal);

/* In the voter child: the core's answer to that. */
extern void pgr_order_try_again(int64 id, PgrWork work, const char *source, uint32 failures, uint32 refusals,
								int64 after_ms);

/* The attempt that was asked about, or the answer. */
extern PgrAttempt pgr_order_attempt(void);

/* "copying", for WorkProgress; what is waited for after a failure comes with it. */
extern const char *pgr_order_phase_name(PgrWorkPhase phase);

#endif /* PGR_ORDER_H */
