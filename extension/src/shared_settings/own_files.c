/*
 * shared_settings/own_files.c
 *		The setting pg_replica.files shows this server's configuration to the replication user.
 *
 * join() asks for it, and restart() before it lowers a setting.  The files may be outside the data directory,
 * where that user cannot read.
 */
#include "postgres.h"

#include <limits.h>
#include <sys/stat.h>

#include "base/compat.h"

#include "utils/formatting.h"

#include "restart/restart.h"
#include "settings/auto_conf.h"
#include "settings/hba_file.h"
#include "settings/settings.h"
#include "shared_settings/own_files.h"
#include "state/facts.h"

static const char *
kind_of(const char *file)
{
	char path[PATH_MAX]; /* realpath() demands it */
	struct stat status;

	if (strstr(file, PG_AUTOCONF_FILENAME) != NULL)
		return PGR_FILES_AUTO;
	if (realpath(file, path) == NULL)
		return PGR_FILES_CONF;
	for (mode_t needed = S_IROTH; strcmp(path, "/") != 0; needed = S_IXOTH, get_parent_directory(path))
		if (stat(path, &status) != 0 || (status.st_mode & needed) == 0)
			return PGR_FILES_CONF;
	return PGR_FILES_OPEN;
}

static const char *
show_files(void)
{
	PgrNeed needs[PGR_NEEDS];
	int n_needs;
	StringInfoData text;

	if (!pgr_facts_may_be_shown())
		return "";
	initStringInfo(&text);
	n_needs = pgr_settings_needed(needs) ? PGR_NEEDS : 0;
	for (int i = 0; i < n_needs; i++)
		pgr_fact_add(&text, psprintf(PGR_FILES_NEXT "%s", needs[i].setting),
					 psprintf("%d", pgr_next_start_number(needs[i].setting)));
	for (ConfigVariable *line = pgr_conf_files_read(); line != NULL; line = line->next)
		if (line->name != NULL && pgr_conf_value(line->next, line->name) == NULL)
			pgr_fact_add(&text, psprintf("%s%s", kind_of(line->filename), asc_tolower(line->name, strlen(line->name))),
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

char *
pgr_own_files_ask(PgrQuery *query)
{
	return pgr_query_value(query, "SELECT pg_catalog.current_setting('pg_replica.files', true)");
}
