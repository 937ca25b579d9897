/*
 * before_start.h
 *		Work that needs Postgres to be down, done before it starts: rewind and
 *		clone, driven by a job file that survives a power loss.
 */
#ifndef PGR_BEFORE_START_H
#define PGR_BEFORE_START_H

/*
 * In _PG_init of a configured server, last of all: makes sure this start is
 * one of a standby, removes placeholder history files, and does the ordered
 * work, if any.  After work it does not return: the server is re-executed.
 */
extern void pgr_before_start_run(void);

/*
 * For on_shmem_exit() in the postmaster, which calls it after a crash, when all
 * children are gone, before it reads pg_control again.  What makes a start safe is
 * done for the recovery, too.
 */
extern void pgr_before_start_recovery(int code, Datum argument);

#endif /* PGR_BEFORE_START_H */
