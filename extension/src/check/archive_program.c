/*
 * check/archive_program.c
 *		Whether a standby has the programs of archive_command, which it would first run as the primary.
 */
#include "postgres.h"
#include "base/compat.h"

#include <sys/wait.h>

#include "access/xlog.h"

#include "assistant/archive/archive_frontier.h"
#include "check/subjects.h"
#include "settings/settings.h"

#define PLAIN_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_+-./["
#define WRAPPERS " env envdir exec nice timeout sh bash if then " /* the next word is run, or envdir's next but one */

#define is_among(words, word) (strstr(words, psprintf(" %s ", word)) != NULL)

/*
 * A program in the list of commands that the shell does not find, or NULL.  Nothing of the list is run, so the search
 * ends where it would have to be: at quotes and expansions, a wrapper's options, and a change of path or directory.
 */
static char *
missing_program(char *list)
{
	char *end = list + strcspn(list, "'\"`$(){}<>\\#");

	/* The word that is cut here is not a plain one. */
	if (*end != '\0')
		end[1] = '\0';
	for (char *command = strsep(&list, ";&|\n"); command != NULL; command = strsep(&list, ";&|\n"))
	{
		const char *before = "";

		for (char *word = strsep(&command, " \t"); word != NULL; word = strsep(&command, " \t"))
		{
			const char *test = strchr(word, '/') != NULL ? "test -x" : "command -v --";
			int status;

			if (word[strspn(word, "!")] == '\0' ||
				(strchr(word, '=') != NULL && strncmp(word, "PATH=", strlen("PATH=")) != 0) ||
				(strcmp(before, "timeout") == 0 && isdigit((unsigned char) word[0])))
				continue;
			if (word[0] == '-' || word[strspn(word, PLAIN_LETTERS)] != '\0' ||
				is_among(" . source export cd case ", word))
				return NULL;
			fflush(NULL);
			status = system(psprintf("%s %s >/dev/null", is_among(" sh bash ", before) ? "test -e" : test, word));
			if (status > 0 && WIFEXITED(status))
				return word;
			word = last_dir_separator(word) != NULL ? last_dir_separator(word) + 1 : word;
			if (!is_among(WRAPPERS, word) && strcmp(before, "envdir") != 0)
				break;
			before = word;
		}
	}
	return NULL;
}

void
pgr_report_archive_program(PgrReport *to)
{
	char *program;

	if (XLogArchiveMode != ARCHIVE_MODE_ON || !RecoveryInProgress() || pgr_witness || pgr_archive_has_library())
		return;
	program = missing_program(pstrdup(XLogArchiveCommand));
	if (program != NULL)
		pgr_check_report(
			to, "archive program", "", false,
			"this server cannot run a program of archive_command, so it would archive nothing as the primary",
			psprintf("Install \"%s\" here, with its configuration.", program));
}
