/*
 * node/worker.h
 *		The node worker: the one process of this server that votes.
 */
#ifndef PGR_WORKER_H
#define PGR_WORKER_H

#include "port/atomics.h"

#include "settings/settings.h"

/* It survives the worker. */
typedef struct PgrWorkerShared
{
	pg_atomic_uint32 pid;				 /* 0: no worker runs */
	pg_atomic_uint64 heartbeat_ms;		 /* CLOCK_BOOTTIME of the loop's last turn */
	pg_atomic_uint32 storing;			 /* 1 while the worker waits for its disk */
	pg_atomic_uint32 leave_now;			 /* SIGTERM means: leave from wherever you are */
	pg_atomic_uint32 starts;			 /* worker starts since the postmaster started */
	pg_atomic_uint32 failures;			 /* in quick succession, for the back-off */
	pg_atomic_uint64 primary_lsn;		 /* of the action PrimaryIsAt */
	pg_atomic_uint64 readers_lsn;		 /* likewise */
	pg_atomic_uint64 stalled_ms;		 /* when a standby's worker last stalled for lack of CPU time; 0: never */
	pg_atomic_uint64 primary_stalled_ms; /* the same for a primary's */
	pg_atomic_uint64 leader_silence_ms;	 /* the longest one lately */
} PgrWorkerShared;

/* The last action Remember.  Unlike all other shared memory of the worker, a crash of the server does not reset it. */
typedef struct PgrWorkerMemory
{
	bool whole; /* false: there was none, or the worker was killed while it wrote here */
	uint32 followed;
	uint32 timeline;
	int64 commits_end;
} PgrWorkerMemory;

extern volatile PgrWorkerMemory *pgr_worker_memory;
extern void pgr_loop_remember(uint32 followed, uint32 timeline, int64 commits_end);

extern PgrWorkerShared *pgr_worker;

/* In _PG_init: the shared parts, and the registration of the node worker and the watchdog. */
extern void pgr_worker_init(void);

/*
 * A timer that runs out when the loop has not turned for pgr_loop_stuck_after_ms():
 * each turn puts it off, so that nobody has to wake up to find that all is well.
 */
extern int pgr_stuck_fd;
#define PGR_STUCK_AFTER_MS Max(pgr_election_timeout / 2, 100)
extern int pgr_loop_stuck_after_ms(int64 turned_ms);

/* Why the worker's word cannot be had; NULL: it can. */
extern char *pgr_worker_is_missing(void);

extern PGDLLEXPORT void pgr_node_worker_main(Datum argument);
extern PGDLLEXPORT void pgr_watchdog_main(Datum argument);

/*
 * The same loop without Postgres's shared memory, for the child that
 * pgr_before_start_run() forks.  The caller has forked; the function never
 * returns.  It dies with its parent and holds the state directory's lock only
 * while it lives, so the parent must have reaped it before it re-executes.
 * SIGTERM ends it.
 */
extern void pgr_worker_voter_child_main(void) pg_attribute_noreturn();

#endif /* PGR_WORKER_H */
