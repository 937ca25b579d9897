/*
 * base/command_line.h
 *		The postgres command with which this process was started.
 */
#ifndef PGR_COMMAND_LINE_H
#define PGR_COMMAND_LINE_H

/*
 * A file of /proc with strings that end in zero bytes, as a malloc'd array that
 * ends with NULL and has room for some more; NULL if it cannot be read.
 */
extern char **pgr_command_line_strings(const char *path, int spare, int *count);

typedef struct PgrOptions
{
	char **words;		/* those not looked at yet */
	const char *letter; /* of the present word, or NULL */
} PgrOptions;

/*
 * The letter of the next option, 0 behind the last one; "value" is NULL for one
 * that has none.  Begin with the words behind the command's name.
 */
extern char pgr_command_line_next_option(PgrOptions *options, const char **value);

#endif /* PGR_COMMAND_LINE_H */
