/*
 * base/program.h
 *		Programs beside the server's own, such as pg_rewind.
 */
#ifndef PGR_PROGRAM_H
#define PGR_PROGRAM_H

typedef struct PgrProgram
{
	const char *name; /* of a program beside the server's, or a path */
	char **arguments; /* without the name; ends with NULL */
	bool silent;	  /* its lines are not logged */
	/* called with each line that is not about progress */
	void (*line)(const char *line, void *argument);
	void *argument;
	char last_line[512];	/* result: what it said in the end */
	bool got_no_connection; /* result: that was the reason */

	/* takes a line about progress, which is not logged; NULL: there are none */
	bool (*progress)(const char *line);
	/* asked again and again: why it is to end before it has done its work, or NULL */
	const char *(*reason_to_end)(void);
	/* the lock on the data directory, if it is to be held as long as the program runs */
	const int *lock_fd;
	bool may_rest; /* however long it does nothing, it is not taken for stuck */
} PgrProgram;

/* True if it ended with 0. */
extern bool pgr_program_run(PgrProgram *tool);

#endif /* PGR_PROGRAM_H */
