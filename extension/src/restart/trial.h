/*
 * restart/trial.h
 *		A trial of the next start, which touches neither the data nor the running
 *		server.
 */
#ifndef PGR_TRIAL_H
#define PGR_TRIAL_H

/* In front of the names of the settings by which the trial learns what the running server has. */
#define PGR_TRIAL_PREFIX "pg_replica_running."

/* Set in a trial of files that are not in use yet. */
#define PGR_TRIAL_OF_FILES "pg_replica_trial.of_files"

/* In front of the line that the trial prints at its end: its doubt follows, or nothing. */
#define PGR_TRIAL_VERDICT "pg_replica's trial: "

/* At the end of a doubt with which the server would start all the same, and the other nodes would reach it. */
#define PGR_TRIAL_STARTS_ANYWAY ", and would start without that address"

/* ---- trial.c: in the running server ---- */

/*
 * False if a start would lose this node's vote: the program would end before it loads
 * pg_replica, or would not be this node.  "why" says so.  If the result is true and
 * "why" is not empty, the start would fail later, or the others would not reach it.
 */
extern bool pgr_trial_run(char *why, size_t size);

/*
 * The same with another postgresql.auto.conf and, unless "hba" is NULL, another pg_hba.conf.  Works below the
 * directory "parent", one trial at a time.  Returns why the server would not work with them, or NULL.
 */
extern char *pgr_trial_of_files(const char *parent, const char *auto_conf, const char *hba);

/* The value that the next start would give to a setting; false, and why, if it could not read its files. */
extern bool pgr_trial_setting(const char *name, char *out, size_t size);

/* ---- trial_checks.c: in _PG_init of "postgres -C" ---- */

/* If this process is a trial, it examines the settings when all libraries are loaded. */
extern void pgr_trial_begin(void);

#endif /* PGR_TRIAL_H */
