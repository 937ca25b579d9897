/*
 * settings/hba_history.c
 *		Recognizes shared rules in pg_hba.conf without the comments that mark them.
 *
 * Tools such as Ansible's postgresql_pg_hba move or drop comments, and spell rules in their own way.  So a file in the
 * state directory has a hash of each rule as PostgreSQL parses it: those that are shared, a semicolon, and those that
 * were shared before.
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
	"WITH rules AS (SELECT line_number, to_hex(hashtextextended(ROW(type, auth_method, netmask, " LISTS ","    \
	" CASE WHEN netmask IS NULL THEN address ELSE host(address::inet & netmask::inet) END)::text, 0)) AS hash" \
	" FROM pg_hba_file_rules r WHERE type IS NOT NULL"                                                         \
	" AND (to_jsonb(r) ->> 'file_name' = current_setting('hba_file')) IS NOT FALSE),"                          \
	" shared AS (SELECT string_to_table(split_part($1, ';', 1), ' ')),"                                        \
	" former AS (SELECT string_to_table(split_part($1, ';', 2), ' ')) "

#define HASHES_BETWEEN \
	WITH_RULES "SELECT coalesce(string_agg(hash, ' '), '') FROM rules WHERE line_number BETWEEN %d AND %d"

#define SHARED_LINES                                              \
	WITH_RULES "SELECT string_agg(line::text, ' ' ORDER BY line)" \
			   " FROM (SELECT min(line_number) FROM rules WHERE hash IN (TABLE shared) GROUP BY hash) found (line)"

#define REVOKED_LINES                                                            \
	WITH_RULES "SELECT string_agg(line_number::text, ', ' ORDER BY line_number)" \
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

void
pgr_hba_history_record(int first_line, int last_line)
{
	char *former = read_history();
	char *shared = strsep(&former, ";");
	char *now = last_line == 0 ? "" : pgr_session_value(psprintf(HASHES_BETWEEN, first_line, last_line), NULL);
	char *history = psprintf("%s;%s", now, shared[0] != '\0' ? shared : former);

	if (strcmp(now, shared) != 0 && !pgr_file_write(history_path(), history, strlen(history)))
		ereport(WARNING, (errcode_for_file_access(), errmsg("could not write file \"%s\": %m", history_path())));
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
