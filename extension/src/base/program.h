/*
 * base/program.h
 *		Programs beside the server's own, such as pg_rewind.
 */
#ifndef PGR_PROGRAM_H
#define PGR_PROGRAM_H

/* In the place of a time limit: it may do nothing for as long as it likes, or for ten minutes. */
#define PGR_MAY_REST (-1)
#define PGR_MUST_WORK 0

typedef struct PgrProgram
{
	bool is_stuck; /* result: it has passed its limit */

	/* private */
	pid_t pid;
	int output;
	int limit_ms;
	int64 begun_ms;
	char line[1024];
} PgrProgram;

/*
 * The first word is the name of a program beside the server's, or a path; the last one is NULL.  The program holds the
 * lock on the data directory for as long as it runs, unless "lock_fd" is -1.  False, with errno set: it does not run.
 */
extern bool pgr_program_start(PgrProgram *program, char **words, int lock_fd, int limit_ms);

/* Waits for its next line that is not empty.  NULL: it has closed its output, or is stuck. */
extern const char *pgr_program_line(PgrProgram *program);

/* Waits for its end, and ends it first if it is stuck or "now" is set.  True if it ended by itself, with 0. */
extern bool pgr_program_finish(PgrProgram *program, bool now);

#endif /* PGR_PROGRAM_H */
