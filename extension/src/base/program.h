/*
 * base/program.h
 *		Programs beside the server's own, such as pg_rewind.
 */
#ifndef PGR_PROGRAM_H
#define PGR_PROGRAM_H

#include <signal.h>

/* In the place of a time limit: it may do nothing for ten minutes. */
#define PGR_MUST_WORK 0

typedef struct PgrProgram
{
	int limit_ms;
	bool is_stuck; /* result: it has passed its limit */

	/* The caller sets this after the start if all other processes of its group, or below it, are the program's. */
	bool has_group;

	/* Likewise, or NULL: it works while the size of this directory changes, as when another host fills it. */
	const char *directory;

	/* Likewise, or NULL: it counts as stuck as soon as this flag is set. */
	const volatile sig_atomic_t *gives_up;

	pid_t pid;

	/* private */
	int output;
	int64 begun_ms;
	int64 worked_ms; /* when it was last known to work */
	int64 used_ms;	 /* its CPU time then */
	uint64 bytes;	 /* the size of the directory then */
	char line[1024];
} PgrProgram;

/*
 * The first word is the name of a program beside the server's, or a path; the last one is NULL.  The program holds the
 * lock on the data directory for as long as it runs, unless "lock_fd" is -1.  False, with errno set: it does not run.
 */
extern bool pgr_program_start(PgrProgram *program, char **words, int lock_fd, int limit_ms);

/* Waits for its next line that is not empty.  NULL: it has closed its output, or is stuck. */
extern const char *pgr_program_line(PgrProgram *program);

/* Kills it with all that it has started.  pgr_program_finish() must follow. */
extern void pgr_program_kill(const PgrProgram *program);

/* Waits for its end, and ends it first if it is stuck or "now" is set.  True if it ended by itself, with 0. */
extern bool pgr_program_finish(PgrProgram *program, bool now);

/* For any process, such as a command that Postgres has started; 0 if it has no child. */
extern pid_t pgr_program_child_of(pid_t parent);

/*
 * Signals a process, the group or session that it leads, and all their descendants, but never the caller.  A postmaster
 * with PID 1 takes killed orphans for crashed backends; with "spares_parents", parents go on and collect them.
 */
extern void pgr_program_end_tree(pid_t root, int signal_number, bool spares_parents);

#endif /* PGR_PROGRAM_H */
