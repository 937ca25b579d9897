/*
 * settings/hba_history.c
 *		Recognizes shared rules in pg_hba.conf without the comments that mark them.
 *
 * Tools such as Ansible's postgresql_pg_hba move or drop comments, and spell rules in their own way.  So a file in the
 * state directory has a hash of each rule as PostgreSQL parses it: those that are shared, a semicolon, and those that
 * were shared before and are still in the file.
 */
#include "postgres.h"

#include "base/files.h"
#include "base/own_session.h"
#include "settings/hba_history.h"
#include "settings/settings.h"

/* The core reads all files of the state directory whose names do not begin with a dot. */
#define HISTORY_FILE ".shared_rules"
#define SIZE_LIMIT (4 * 1024 * 1024)

#define SORTED(array) "ARRAY(SELECT unnest(" array ") COLLATE \"C\" ORDER BY 1)"
#define LISTS SORTED("database") ", " SORTED("user_name") ", " SORTED("options")

/* $1 is the content of the history file. */
#define WITH_RULES                                                                                             \
	"WITH rules AS (SELECT r.*, to_hex(hashtextextended(ROW(type, auth_method, netmask, " LISTS ","            \
	" CASE WHEN netmask IS NULL THEN address ELSE host(address::inet & netmask::inet) END)::text, 0)) AS hash" \
	" FROM pg_hba_file_rules r WHERE type IS NOT NULL"                                                         \
	" AND (to_jsonb(r) ->> 'file_name' = current_setting('hba_file')) IS NOT FALSE),"                          \
	" shared AS (SELECT string_to_table(split_part($1, ';', 1), ' ')),"                                        \
	" former AS (SELECT string_to_table(split_part($1, ';', 2), ' ')) "

#define NEXT_HISTORY                                                                                    \
	WITH_RULES "SELECT concat(string_agg(hash, ' ') FILTER (WHERE line_number BETWEEN %d AND %d), ';'," \
			   " string_agg(DISTINCT hash, ' ') FILTER (WHERE hash IN (TABLE shared UNION TABLE former))) FROM rules"

#define ALL_HASHES WITH_RULES "SELECT concat(string_agg(DISTINCT hash, ' ')) FROM rules"

/* Groups, patterns and host names may match any client. */
#define FIRST_STRICTER_LINE                                                                                        \
	WITH_RULES                                                                                                     \
	"SELECT min(own.line_number) FROM rules own, rules later WHERE own.line_number >= %ld"                         \
	" AND own.line_number < later.line_number AND own.hash NOT IN (TABLE shared) AND later.hash IN (TABLE shared)" \
	" AND later.line_number IN (SELECT min(line_number) FROM rules GROUP BY hash)"                                 \
	" AND own.type <> 'local' AND own.auth_method NOT IN ('trust', later.auth_method)"                             \
	" AND (own.user_name && later.user_name OR (own.user_name || later.user_name)::text ~ '[{,]all[,}]|[+/]')"     \
	" AND later.auth_method <> 'reject' AND CASE WHEN own.netmask || later.netmask IS NULL THEN true"              \
	" WHEN inet_same_family(own.netmask::inet, later.netmask::inet)"                                               \
	" THEN own.address::inet & own.netmask::inet & later.netmask::inet"                                            \
	" = later.address::inet & own.netmask::inet & later.netmask::inet END"

#define SHARED_LINES                                              \
	WITH_RULES "SELECT string_agg(line::text, ' ' ORDER BY line)" \
			   " FROM (SELECT min(line_number) FROM rules WHERE hash IN (TABLE shared) GROUP BY hash) found (line)"

#define REVOKED_LINES                                                           \
	WITH_RULES "SELECT string_agg(line_number::text, ' ' ORDER BY line_number)" \
			   " FROM rules WHERE hash IN (TABLE former EXCEPT TABLE shared)"

static char *
history_path(void)
{
	return psprintf("%s/" HISTORY_FILE, pgr_state_dir);
}

static char *
read_history(void)
{
	char *content = pgr_file_read(history_path(), SIZE_LIMIT, NULL);
	char *history = pstrdup(content != NULL && strchr(content, ';') != NULL ? content : ";");

	free(content);
	return history;
}

bool
pgr_hba_history_record(int first_line, int last_line)
{
	char *before = read_history();
	char *history = pgr_session_value(psprintf(NEXT_HISTORY, first_line, last_line), before);

	if (strcmp(history, before) != 0 && !pgr_file_write(history_path(), history, strlen(history)))
		ereport(WARNING, (errcode_for_file_access(), errmsg("could not write file \"%s\": %m", history_path())));
	return strcmp(strsep(&history, ";"), strsep(&before, ";")) == 0;
}

char *
pgr_hba_history_hashes(void)
{
	return pgr_session_value(ALL_HASHES, NULL);
}

void
pgr_hba_history_check_place(long line)
{
	char *stricter = pgr_session_value(psprintf(FIRST_STRICTER_LINE, line), read_history());

	if (stricter != NULL)
		ereport(
			ERROR,
			(errmsg("the shared rules have left their block in pg_hba.conf, and restoring it would override line %s",
					stricter),
			 errhint("Move that line above line %ld or below all shared rules, and reload.", line)));
}

char *
pgr_hba_history_shared_lines(void)
{
	return pgr_session_value(SHARED_LINES, read_history());
}

char *
pgr_hba_history_revoked_lines(void)
{
	return pgr_session_value(REVOKED_LINES, read_history());
}
