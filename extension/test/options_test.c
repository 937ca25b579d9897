/*
 * options_test.c
 *		Which words of a command line are options, and which are values.
 *
 * A plain program: it links base/command_line.c.  See run.sh beside it.
 */
#include "postgres.h"

#include "base/command_line.h"
#include "check.h"

#define MOST_WORDS 8

/* The options of the command, each followed by its value in brackets. */
static void
has_options(const char *expected, char *const words[MOST_WORDS])
{
	PgrOptions options = {.words = (char **) words};
	const char *value;
	char letter;
	char found[256] = "";

	while ((letter = pgr_command_line_next_option(&options, &value)) != 0)
	{
		size_t length = strlen(found);

		if (value == NULL)
			snprintf(found + length, sizeof(found) - length, "%c", letter);
		else
			snprintf(found + length, sizeof(found) - length, "%c(%s)", letter, value);
	}
	CHECK_OR_SAY(strcmp(found, expected) == 0, ": found %s, expected %s", found, expected);
}

int
main(void)
{
	has_options("", (char *[MOST_WORDS]){NULL});
	has_options("D(/data)", (char *[MOST_WORDS]){"-D", "/data"});
	has_options("D(data)C(port)", (char *[MOST_WORDS]){"-Ddata", "-C", "port"});
	/* letters in one word, the last of which has a value */
	has_options("FiD(data)", (char *[MOST_WORDS]){"-FiD", "data"});
	/* values that look like options */
	has_options("c(-C)D(-D)", (char *[MOST_WORDS]){"-c", "-C", "-D", "-D"});
	has_options("-(config_file=/etc/C)D(data)", (char *[MOST_WORDS]){"--config_file=/etc/C", "-D", "data"});
	has_options("C", (char *[MOST_WORDS]){"-C"});
	return verdict("options_test");
}
