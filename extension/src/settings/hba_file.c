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
#include "utils/builtins.h"
#include "utils/guc.h"

#include "base/files.h"
#include "base/own_session.h"
#include "settings/auto_conf.h"
#include "settings/hba_file.h"
#include "settings/hba_history.h"
#include "settings/settings.h"

#define SIZE_LIMIT (1024 * 1024)
#define BLOCK_MARK "# pg_replica.set() "
#define BLOCK_BEGIN BLOCK_MARK "overwrites the following rules, from table "
#define BLOCK_END BLOCK_MARK "ends here"
#define KEEP_MARK "not shared"

/* The last line that names the user, if such lines admit both kinds of its connections and none is in another file. */
#define LAST_LINE_OF_NODES                                                                                 \
	"SELECT max(line_number) FROM pg_hba_file_rules r WHERE type LIKE 'host%' AND auth_method <> 'reject'" \
	" AND $1 = ANY (user_name) HAVING bool_or('replication' = ANY (database))"                             \
	" AND bool_or(database && '{all," PGR_DATABASE "}')"                                                   \
	" AND bool_and((to_jsonb(r) ->> 'file_name' = current_setting('hba_file')) IS NOT FALSE)"

/* " 2 7 " */
#define LINES_OF_NODES                                                                                \
	"SELECT ' ' || string_agg(line_number || ' ', '') FROM pg_hba_file_rules WHERE type LIKE 'host%'" \
	" AND $1 = ANY (user_name) AND EXISTS (" LAST_LINE_OF_NODES ")"

/* Whether the database and the user of one of the rules $1 can be those of a node.  %s is the replication user. */
#define MAY_MATCH_NODES                                                                                       \
	"SELECT 'yes' FROM regexp_matches($1, '(?n)^[ \t]*host[a-z]*[ \t]+([^ \t]+)[ \t]*([^ \t]*)', 'g') field"  \
	" WHERE field[1] || field[2] ~ '[^[:alnum:]_]' OR field[1] IN ('all', 'replication', '" PGR_DATABASE "')" \
	" AND field[2] IN ('all', %s)"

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

static bool
is_end_mark(const char *line)
{
	return strncmp(line + strspn(line, " \t"), BLOCK_END, strlen(BLOCK_END)) == 0;
}

/* Behind the line that ends the block.  Release 1.3.0 has accepted the mark as a comment after a rule, too. */
static const char *
end_of_block(const char *begin)
{
	for (const char *line = begin; *line != '\0'; line += pgr_hba_line_length(line))
		if (is_end_mark(line))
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

static const char *
line_at(const char *text, long number)
{
	for (; number > 1 && strchr(text, '\n') != NULL; number--)
		text = strchr(text, '\n') + 1;
	return text;
}

/* Where the replication user is not admitted by name, any rule may be the one that admits it. */
static const char *
place_of_new_block(const char *text)
{
	char *last = pgr_session_value(LAST_LINE_OF_NODES, pgr_replication_user);

	if (last == NULL)
		return text + strlen(text);
	text = line_at(text, atoi(last));
	return text + pgr_hba_line_length(text);
}

static int
count_newlines(const char *from, const char *to)
{
	int n = 0;

	for (; from < to; from++)
		n += *from == '\n';
	return n;
}

static bool
has_rule(const char *text, const char *type)
{
	for (; *text != '\0'; text += pgr_hba_line_length(text))
		if (strncmp(text + strspn(text, " \t\r"), type, strlen(type)) == 0)
			return true;
	return false;
}

/* A tool that sorts the file leaves both marks, in any order, with no rule between them. */
static bool
has_empty_block(const char *text)
{
	return strstr(text, BLOCK_BEGIN) != NULL && end_of_block(text) != NULL && !has_rule(pgr_hba_block(text), "host");
}

/*
 * Removes the empty block, and the lines "moved" that have its rules.  The new block takes the place of the first of
 * them, so that no other rule comes to win over a shared one.  If it could lock out the nodes, their rules move up
 * before it.  Where no rules name their user, any rule may be theirs.
 */
static char *
with_block_restored(const char *text, char *moved, const char *block)
{
	const char *begin = strstr(text, BLOCK_BEGIN);
	const char *end = begin + Max(strlen(pgr_hba_block(text)), pgr_hba_line_length(begin));
	long next_moved = strtol(moved, &moved, 10);
	long first_moved = next_moved != 0 ? next_moved : count_newlines(text, place_of_new_block(text)) + 1;
	bool follows_nodes =
		pgr_session_value(psprintf(MAY_MATCH_NODES, quote_literal_cstr(pgr_replication_user)), block) != NULL;
	const char *of_nodes = follows_nodes ? pgr_session_value(LINES_OF_NODES, pgr_replication_user) : "";
	StringInfoData before, after;
	int number = 1;

	if (of_nodes != NULL && has_rule(block, "host"))
		pgr_hba_history_check_place(first_moved);
	initStringInfo(&before);
	initStringInfo(&after);
	for (const char *line = text, *next; *line != '\0'; number += count_newlines(line, next), line = next)
	{
		bool is_before = number < first_moved || of_nodes == NULL || strstr(of_nodes, psprintf(" %d ", number)) != NULL;

		next = line + pgr_hba_line_length(line);
		if (number == next_moved)
			next_moved = strtol(moved, &moved, 10);
		else if ((next <= begin || line >= end) && !is_end_mark(line))
			appendBinaryStringInfo(is_before ? &before : &after, line, next - line);
	}
	return psprintf("%s%s%s", before.data, block, after.data);
}

char *
pgr_hba_with_block(const char *text, Oid table, const char *rules)
{
	const char *begin = strstr(text, BLOCK_BEGIN);
	const char *end = begin == NULL ? NULL : end_of_block(begin);
	const char *block = rules == NULL ? "" : block_of(table, rules);

	if (has_empty_block(text))
	{
		char *moved = pgr_hba_history_shared_lines();

		if (moved != NULL || end == NULL)
			return with_block_restored(text, moved != NULL ? moved : "", block);
	}
	if (begin == NULL)
	{
		begin = end = place_of_new_block(text);
		if (has_rule(block, "host"))
			pgr_hba_history_check_place(count_newlines(text, begin) + 1);
	}
	else if (end == NULL)
		ereport(ERROR, (errmsg("the line \"%s\" is missing in \"%s\"", BLOCK_END, HbaFileName)));
	return psprintf("%.*s%s%s", (int) (begin - text), text, block, end);
}

bool
pgr_hba_record_block(const char *text)
{
	const char *begin = strstr(text, BLOCK_BEGIN);
	const char *end = begin == NULL ? NULL : end_of_block(begin);

	if (strcmp(text, pgr_hba_read()) != 0)
		return false;
	if (end == NULL)
		return pgr_hba_history_record(0, 0);
	return pgr_hba_history_record(count_newlines(text, begin) + 1, count_newlines(text, end));
}

char *
pgr_hba_obstacle(const char *text)
{
	char *revoked = pgr_hba_history_revoked_lines();
	char *lines = NULL;

	for (char *number; (number = strsep(&revoked, " ")) != NULL && (lines == NULL || strlen(lines) < 50);)
	{
		const char *line = line_at(text, atoi(number));

		if (strstr(pnstrdup(line, pgr_hba_line_length(line)), KEEP_MARK) == NULL)
			lines = lines == NULL ? number : psprintf("%s, %s", lines, number);
	}
	if (lines != NULL)
		return psprintf(
			"a rule that is no longer shared still applies, because pg_hba.conf has it outside the shared block; "
			"remove line %s and reload, or append \"# " KEEP_MARK "\" to keep it",
			lines);
	if (has_rule(pgr_hba_block(text), "hostssl") && strcmp(GetConfigOption("ssl", false, false), "on") != 0)
		return "\"hostssl\" rules match no connection until you set ssl = on";
	return NULL;
}
