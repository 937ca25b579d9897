/*
 * rejoin/work.h
 *		The work before a start: declarations that the files of this folder share.
 */
#ifndef PGR_WORK_H
#define PGR_WORK_H

#include "access/xlogdefs.h"
#include "rejoin/order.h"

/* Layout.java has this name, too. */
#define PGR_CLONE_DIRECTORY "pg_replica.clone"

/* Template1's directory.  Where it is missing, so is the data: work on it is unfinished. */
#define PGR_FIRST_DATABASE "base/1"

/* Checksum of the backup_label that our own work left. */
#define PGR_LABEL_FILE "pg_replica.label"

/* rejoin/job_file.c; *found is false if there is none. */
extern bool pgr_job_file_read(PgrJob *job, bool *found, char *problem, size_t size);
extern bool pgr_job_file_write(const PgrJob *job, char *problem, size_t size);

/* Writes the step; a failure ends the helper, which is started again. */
extern void pgr_job_file_step(PgrJob *job, PgrStep step);

/* rejoin/backup_label.c: the backup_label in the data directory is of our own work. */
extern bool pgr_label_accept(void);

/* This one is of the work that made the data here. */
extern bool pgr_label_is_accepted(const char *path);

/* In the postmaster, before a start: is it of a backup? */
extern void pgr_label_look(void);

/* rejoin/attempt.c: one attempt, from whatever step the job file says.  If it fails: was the source the reason? */
extern bool pgr_attempt_run(PgrJob *job, PgrRefusal *refusal);

/* Shows the cluster what the helper does. */
extern void pgr_attempt_show(PgrWorkPhase phase);

/* Copies the WAL between "fork" and "end" to the state directory, as a rewind does. */
extern void pgr_attempt_keep_wal(TimeLineID timeline, XLogRecPtr fork, XLogRecPtr end);

#endif /* PGR_WORK_H */
