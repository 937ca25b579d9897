/*
 * rejoin/work.h
 *		The work before a start: declarations that the files of this folder share.
 *
 * The data directory stays one that a postmaster can begin to start in,
 * whenever it is killed: settings, certificates and everything else that is
 * not Postgres's own stay where they are, and so does a readable
 * global/pg_control.  Only what Postgres itself makes is moved out for a
 * rewind, or replaced by a clone.
 */
#ifndef PGR_WORK_H
#define PGR_WORK_H

#include "access/xlogdefs.h"
#include "base/program.h"
#include "peers/query.h"
#include "rejoin/order.h"

/* Beside the data, inside the data directory: one mount, one rename. */
#define PGR_REWIND_DIRECTORY "pg_replica.rewind"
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

/*
 * rejoin/swap_data.c: all can be repeated after having been interrupted, and answer
 * false with a logged reason.
 */
extern bool pgr_swap_out_of_data_directory(const char *to);
extern bool pgr_swap_into_data_directory(const char *from);
extern bool pgr_swap_remove_old_data(void);

/* rejoin/backup_label.c: the backup_label in the data directory is of our own work. */
extern bool pgr_label_accept(void);

/* This one is of the work that made the data here. */
extern bool pgr_label_is_accepted(const char *path);

/* In the postmaster, before a start: is it of a backup? */
extern void pgr_label_look(void);

/* rejoin/tools.c: runs a program for the work, and shows how far it has come. */
extern bool pgr_tools_run(PgrProgram *tool);

/* rejoin/source.c: why the source was not of use in this attempt. */
extern PgrRefusal pgr_source_refusal;

typedef enum PgrConnectionKind
{
	PGR_SESSION,		   /* as pg_rewind's */
	PGR_SQL_IN_WAL_SENDER, /* of which clients cannot take all */
	PGR_WAL_SENDER		   /* as pg_basebackup's */
} PgrConnectionKind;

/* False with a logged reason. */
extern bool pgr_source_connect(PgrQuery *query, const char *source, PgrConnectionKind kind);

/* Connects, asks and closes; false with a logged reason. */
extern bool pgr_source_ask(const char *source, PgrConnectionKind kind, const char *sql, PgrRow row, void *argument);

/* Logs why it failed.  If it got no connection, the source is asked for the reason.  Answers false. */
extern bool pgr_source_tool_failed(const PgrProgram *tool, const char *source, PgrConnectionKind kind);

/* A query failed: logs why, sets pgr_source_refusal and closes the connection. */
extern bool pgr_source_failed(PgrQuery *query, const char *source);

/*
 * Waits until pg_rewind can see there that it went on from this timeline: its
 * first checkpoint after a promotion takes a while.  False with a logged reason.
 */
extern bool pgr_source_has_left(const char *source, TimeLineID timeline);

/*
 * The same, and where it left the timeline; 0 if that is not in its history.
 * False with a logged reason.
 */
extern bool pgr_source_fork(const char *source, TimeLineID timeline, XLogRecPtr *fork);

/* Does the source let this node in, and allow what pg_rewind does?  False with a logged reason. */
extern bool pgr_source_allows_rewind(const char *source);

/*
 * rejoin/linked_files.c: what pg_basebackup leaves out of a copy, or, with "all",
 * everything that is not replicated, in place of what the copy has of it.  False
 * with a logged reason: the copy is not to be used.
 */
extern bool pgr_linked_files_fetch(const char *source, bool all);

/* rejoin/left_out.c: pg_basebackup says in this line that the copy lacks a path of PostgreSQL's own. */
extern bool pgr_is_left_out(const char *line, char *out, size_t size);

/* rejoin/common_wal.c: of one timeline, from "first" up to, not including, "end". */
typedef struct PgrCommonWal
{
	TimeLineID timeline;
	int segment_size;
	XLogSegNo first;
	XLogSegNo end;
} PgrCommonWal;

/* Before a rewind, with timeline and segment size: what is told to the source (PGR_HAS_WAL). */
extern void pgr_common_wal_keep(PgrCommonWal *common, XLogRecPtr fork, char *told, size_t size);

/* After it; false with a logged reason. */
extern bool pgr_common_wal_return(const PgrCommonWal *common);

/* Whether the primary's files that are not replicated are few enough to be fetched one by one; false with a logged
 * reason. */
extern bool pgr_other_files_are_few(const char *primary);

/* rejoin/wal_sizes.c: a server can start on data with these WAL segments; false with a logged reason. */
extern bool pgr_wal_sizes_fit(const char *control_path);

/* rejoin/rewind.c and rejoin/clone.c: one attempt, from whatever step the job file says. */
extern bool pgr_rewind_attempt(PgrJob *job);
extern bool pgr_clone_attempt(PgrJob *job);

/* rejoin/progress.c */
extern void pgr_progress_phase(PgrWorkPhase phase);

/* Logs why an attempt failed, shows it to the cluster, and answers false. */
extern bool pgr_progress_failed(const char *format, ...) pg_attribute_printf(1, 2);

/* The same, of something to do with a path, with errno's reason. */
extern bool pgr_progress_failed_to(const char *what, const char *path);

#endif /* PGR_WORK_H */
