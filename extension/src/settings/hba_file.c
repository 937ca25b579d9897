/*
 * settings/hba_file.c
 *		pg_hba.conf as text, and the block of shared rules in it.
 *
 * The first matching rule decides.  The block comes after the rules that admit the
 * replication user, and has no rule for Unix-domain sockets.  So it cannot lock out the
 * nodes or a local administrator.
 */
#include "postgres.h"

#include <sys/stat.h>

#include "lib/stringinfo.h"
#include "utils/guc.h"

#include "base/files.h"
#include "base/own_session.h"
#include "settings/auto_conf.h"
#include "settings/hba_file.h"
#include "settings/settings.h"

#define SIZE_LIMIT (1024 * 1024)
#define BLOCK_MARK "# pg_replica.set() "
#define BLOCK_BEGIN BLOCK_MARK "overwrites the following rules, from table "
#define BLOCK_END BLOCK_MARK "ends here"

/* The last line that names the user, if such lines admit both kinds of its connections and none is in another file. */
#define LAST_LINE_OF_NODES                                                                                 \
	"SELECT max(line_number) FROM pg_hba_file_rules r WHERE type LIKE 'host%' AND auth_method <> 'reject'" \
	" AND $1 = ANY (user_name) HAVING bool_or('replication' = ANY (database))"                             \
	" AND bool_or(database && '{all," PGR_DATABASE "}')"                                                   \
	" AND bool_and((to_jsonb(r) ->> 'file_name' = current_setting('hba_file')) IS NOT FALSE)"

char *
pgr_hba_read(void)
{
	size_t length;
	char *content = pgr_file_read(HbaFileName, SIZE_LIMIT, &length);
	char *text;

	if (content == NULL)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not read file \"%s\": %m", HbaFileName)));
	text = psprintf("%s%s", content, length > 0 && content[length - 1] == '\n' ? "" : "\n");
	free(content);
	return text;
}

bool
pgr_hba_write(const char *text)
{
	bool has_password = strstr(text, "ldapbindpasswd") != NULL || strstr(text, "radiussecret") != NULL;

	errno = EFBIG;
	return strlen(text) <= SIZE_LIMIT && pgr_conf_file_replace(HbaFileName, text, has_password ? S_IRWXO : 0);
}

int
pgr_hba_line_length(const char *text)
{
	const char *at = text;

	for (bool continues = false; *at != '\0' && (*at != '\n' || continues); at++)
		continues = *at == '\\' || (continues && *at == '\r');
	return at - text + (*at == '\n');
}

bool
pgr_hba_has_block(const char *text, Oid table)
{
	const char *begin = strstr(text, BLOCK_BEGIN);

	return begin != NULL && atooid(begin + strlen(BLOCK_BEGIN)) == table;
}

/* Behind the line that ends the block.  Release 1.3.0 has accepted the mark as a comment after a rule, too. */
static const char *
end_of_block(const char *begin)
{
	for (const char *line = begin; *line != '\0'; line += pgr_hba_line_length(line))
		if (strncmp(line + strspn(line, " \t"), BLOCK_END, strlen(BLOCK_END)) == 0)
			return line + pgr_hba_line_length(line);
	return NULL;
}

char *
pgr_hba_block(const char *text)
{
	const char *begin = strstr(text, BLOCK_BEGIN);
	const char *end = begin == NULL ? NULL : end_of_block(begin);

	return end == NULL ? "" : pnstrdup(begin, end - begin);
}

bool
pgr_hba_rejects_after_block(const char *text)
{
	const char *begin = strstr(text, BLOCK_BEGIN);
	const char *end = begin == NULL ? NULL : end_of_block(begin);

	return end != NULL &&
		   pgr_session_value("SELECT 'yes' WHERE $1 ~ '(?n)^[ \t]*host[^#]*[ \t]reject[[:>:]]'", end) != NULL;
}

static char *
block_of(Oid table, const char *rules)
{
	char *lines = psprintf("%s\n", strncmp(rules, "\xEF\xBB\xBF", 3) == 0 ? rules + 3 : rules);

	if (strstr(lines, BLOCK_BEGIN) != NULL || strstr(lines, BLOCK_END) != NULL)
		ereport(ERROR, (errmsg("remove the comment \"%s...\" from the rules: it marks them in the file", BLOCK_MARK)));
	for (const char *line = lines; *line != '\0'; line += pgr_hba_line_length(line))
	{
		const char *word = line + strspn(line, " \t\r");

		if (*word != '#' && *word != '\n' && strncmp(word, "host", 4) != 0)
			ereport(ERROR, (errmsg("only rules that begin with \"host\" can be shared, not \"%.*s\"",
								   (int) strcspn(word, "\r\n"), word)));
	}
	/* The empty line ends a rule whose last character is a backslash. */
	return psprintf(BLOCK_BEGIN "%u\n%s\n" BLOCK_END "\n", table, lines);
}

/* Where the replication user is not admitted by name, any rule may be the one that admits it. */
static const char *
place_of_new_block(const char *text)
{
	char *last = pgr_session_value(LAST_LINE_OF_NODES, pgr_replication_user);

	if (last == NULL)
		return text + strlen(text);
	for (int line = atoi(last); line > 1 && strchr(text, '\n') != NULL; line--)
		text = strchr(text, '\n') + 1;
	return text + pgr_hba_line_length(text);
}

char *
pgr_hba_with_block(const char *text, Oid table, const char *rules)
{
	const char *begin = strstr(text, BLOCK_BEGIN);
	const char *end = begin == NULL ? NULL : end_of_block(begin);

	if (begin == NULL)
		begin = end = place_of_new_block(text);
	else if (end == NULL)
		ereport(ERROR, (errmsg("the line \"%s\" is missing in \"%s\"", BLOCK_END, HbaFileName)));
	return psprintf("%.*s%s%s", (int) (begin - text), text, rules == NULL ? "" : block_of(table, rules), end);
}
