/*
 * sql/own_files.c
 *		The setting pg_replica.files shows this server's configuration to the replication user.
 *
 * join() asks for it, and restart() before it lowers a setting.  The files may be outside the data directory,
 * where that user cannot read.
 */
#include "postgres.h"

#include "base/compat.h"

#include "libpq/libpq-be.h"
#include "miscadmin.h"
#include "utils/formatting.h"

#include "restart/next_start.h"
#include "settings/auto_conf.h"
#include "settings/hba_file.h"
#include "settings/settings.h"
#include "sql/own_files.h"
#include "state/facts.h"

static const char *
show_files(void)
{
	PgrNeed needs[PGR_NEEDS];
	int n_needs;
	StringInfoData text;

	if (MyProcPort == NULL || strcmp(MyProcPort->user_name, pgr_replication_user) != 0)
		return "";
	initStringInfo(&text);
	n_needs = pgr_settings_needed(needs) ? PGR_NEEDS : 0;
	for (int i = 0; i < n_needs; i++)
		pgr_fact_add(&text, psprintf(PGR_FILES_NEXT "%s", needs[i].setting),
					 psprintf("%d", pgr_next_start_number(needs[i].setting)));
	for (ConfigVariable *line = pgr_conf_files_read(); line != NULL; line = line->next)
		if (line->name != NULL && pgr_conf_value(line->next, line->name) == NULL)
			pgr_fact_add(&text,
						 psprintf("%s%s",
								  strstr(line->filename, PG_AUTOCONF_FILENAME) ? PGR_FILES_AUTO : PGR_FILES_CONF,
								  asc_tolower(line->name, strlen(line->name))),
						 line->value);
	return psprintf("%s\n%s", text.data, pgr_hba_read());
}

void
pgr_own_files_init(void)
{
	static char *never_set;

	DefineCustomStringVariable(
		"pg_replica.files", "The configuration of this server, for the other nodes; not for users.", NULL, &never_set,
		"", PGC_INTERNAL, GUC_NO_SHOW_ALL | GUC_NOT_IN_SAMPLE | GUC_DISALLOW_IN_FILE, NULL, NULL, show_files);
}

static void
take_files(char *const *values, void *argument)
{
	*(char **) argument = pstrdup(values[0]);
}

char *
pgr_own_files_ask(PgrQuery *query)
{
	char *files = "";

	(void) pgr_query_ask(query, "SELECT pg_catalog.current_setting('pg_replica.files', true)", take_files, &files);
	return files;
}
