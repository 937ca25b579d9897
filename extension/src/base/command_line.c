/*
 * base/command_line.c
 *		The postgres command with which this process was started.
 */
#include "postgres.h"

#include <fcntl.h>

#include "base/command_line.h"
#include "base/files.h"

#define STRINGS_MAX (1024 * 1024)

/*
 * Options that have a value, which follows in the same word or is the next one
 * (postmaster.c and postgres.c, "getopt").  "--name=value" is the option "-".
 */
#define WITH_VALUE "BCcDdfhkNprStvW-"

char **
pgr_command_line_strings(const char *path, int spare, int *count)
{
	int fd PGR_CLOSES = open(path, O_RDONLY | O_CLOEXEC);
	char *text = malloc(STRINGS_MAX + 1);
	ssize_t length;
	char **strings;
	int n = 0;

	if (fd < 0 || text == NULL)
		return NULL;
	length = pgr_file_read_from(fd, text, STRINGS_MAX);
	length = Max(length, 0);
	text[length] = '\0';
	for (ssize_t i = 0; i < length; i++)
		n += text[i] == '\0';
	strings = malloc((n + spare + 1) * sizeof(char *));
	if (strings == NULL)
		return NULL;
	*count = 0;
	for (char *at = text; at < text + length; at += strlen(at) + 1)
		strings[(*count)++] = at;
	strings[*count] = NULL;
	return strings;
}

char
pgr_command_line_next_option(PgrOptions *options, const char **value)
{
	char letter;

	*value = NULL;
	if (options->letter == NULL || *options->letter == '\0')
	{
		while (*options->words != NULL && ((*options->words)[0] != '-' || (*options->words)[1] == '\0'))
			options->words++;
		if (*options->words == NULL)
			return 0;
		options->letter = *options->words++ + 1;
	}
	letter = *options->letter++;
	if (strchr(WITH_VALUE, letter) != NULL)
	{
		*value = *options->letter != '\0' ? options->letter : *options->words != NULL ? *options->words++ : NULL;
		options->letter = NULL;
	}
	return letter;
}
