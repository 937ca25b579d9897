/*
 * restart/former_release.c
 *		What a restart in place by release 1.0.0 or 1.1.0 has left behind.
 *
 * These releases put the settings that were in force at the end of the command line,
 * and copies of files into the state directory.  This release meets that command line
 * when such a server restarts in place after an upgrade, and when "pg_ctl restart"
 * repeats it.
 */
#include "postgres.h"

#include "base/files.h"
#include "base/text.h"
#include "restart/restart.h"
#include "settings/settings.h"

#define KEPT_COUNT "pg_replica.settings_kept="

bool pgr_former_release_arguments = false;

/* 1.1.0 added "-c", "name=value" for each setting, and then their number.  1.0.0 added a config_file alone. */
int
pgr_former_release_strip(char *const *arguments, int count)
{
	const char *last = arguments[count - 1];
	char *file = pgr_sprintf("config_file=%s/settings.conf", pgr_state_dir);
	int added = 0;

	canonicalize_path(file + strlen("config_file="));
	if (strncmp(last, KEPT_COUNT, strlen(KEPT_COUNT)) == 0)
		added = atoi(last + strlen(KEPT_COUNT));
	else if (strcmp(last, file) != 0)
		return count;
	pgr_former_release_arguments = added >= 0 && added < (count - 1) / 2;
	return pgr_former_release_arguments ? count - 2 * (added + 1) : count;
}

/* Not earlier than in the assistant: until the server has started, postmaster.opts may still name the copies. */
void
pgr_former_release_remove_copies(void)
{
	static const char *const names[] = {"libraries", "libraries_from", "libraries_in_force", "in_force",
										"settings.conf"};
	/* Without the second, a directory with so common a name as the first is not known to be ours. */
	int first = pgr_file_exists(pgr_sprintf("%s/%s", pgr_state_dir, names[1])) ? 0 : 1;

	for (int i = first; pgr_config.valid && i < lengthof(names); i++)
		(void) pgr_file_tree_remove(pgr_sprintf("%s/%s", pgr_state_dir, names[i]));
}
