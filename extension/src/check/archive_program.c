/*
 * check/archive_program.c
 *		Whether a standby has the programs of archive_command, which it would first run as the primary.
 */
#include "postgres.h"
#include "base/compat.h"

#include <sys/wait.h>

#include "access/xlog.h"

#include "assistant/archive_frontier.h"
#include "check/subjects.h"

#define PLAIN_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_+-./"

/*
 * The first word of a command in the list that the shell does not find, or NULL.  Nothing of the list is run, so the
 * search ends where it would have to be: at quotes and expansions, and at what changes the path or the directory.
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
		char *word = command + strspn(command, " \t!");
		int status;

		word[strcspn(word, " \t")] = '\0';
		if (word[0] == '\0')
			continue;
		if (word[strspn(word, PLAIN_LETTERS)] != '\0' || strstr(" . source export cd case ", psprintf(" %s ", word)))
			break;
		fflush(NULL);
		status = system(psprintf(strchr(word, '/') ? "test -x %s" : "command -v -- %s >/dev/null", word));
		if (status > 0 && WIFEXITED(status))
			return word;
	}
	return NULL;
}

void
pgr_report_archive_program(PgrReport *to)
{
	char *program;

	if (XLogArchiveMode != ARCHIVE_MODE_ON || !RecoveryInProgress() || pgr_archive_has_library())
		return;
	program = missing_program(pstrdup(XLogArchiveCommand));
	if (program != NULL)
		pgr_check_report(
			to, "archive program", "", false,
			"this server cannot run a program of archive_command, so it would archive nothing as the primary",
			psprintf("Install \"%s\" here, with its configuration.", program));
}
