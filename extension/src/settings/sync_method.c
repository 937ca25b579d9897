/*
 * settings/sync_method.c
 *		The default of recovery_init_sync_method.
 *
 * A start after a crash or a rewind syncs the data directory, and by default each
 * file in it: with 200,000 files that takes a minute, in which the node is no standby.
 * syncfs() does not grow with their number, but it also writes what others have
 * written to that file system.  So it is used only where there are many files.
 */
#include "postgres.h"

#include <sys/utsname.h>

#include "base/compat.h"

#include "storage/fd.h"
#include "utils/guc.h"

#include "base/files.h"
#include "base/text.h"
#include "settings/settings.h"

/* A new data directory has about 1,000. */
#define MANY_FILES 4000

/* Before Linux 5.8, syncfs() does not report that a write has failed. */
static bool
syncfs_reports_errors(void)
{
	struct utsname system;
	int major, minor;

	return uname(&system) == 0 && sscanf(system.release, "%d.%d", &major, &minor) == 2 &&
		   (major > 5 || (major == 5 && minor >= 8));
}

static bool
has_many_files(void)
{
	pgr_file_foreach (link, "pg_tblspc", NULL)
		if (pgr_file_tree_exceeds(pgr_sprintf("%s/.", link.path), MANY_FILES))
			return true;
	return pgr_file_tree_exceeds(".", MANY_FILES);
}

static bool
may_choose_syncfs(void)
{
	return pgr_find_setting("recovery_init_sync_method")->source == PGC_S_DEFAULT && syncfs_reports_errors();
}

/* A clone can have many more files than the data directory that was counted at the start. */
bool
pgr_sync_method_is_syncfs(const char *tree)
{
	return recovery_init_sync_method == PGR_SYNC_METHOD_SYNCFS ||
		   (may_choose_syncfs() && pgr_file_tree_exceeds(tree, MANY_FILES));
}

void
pgr_sync_method_choose(void)
{
	if (may_choose_syncfs() && has_many_files())
		SetConfigOption("recovery_init_sync_method", "syncfs", PGC_POSTMASTER, PGC_S_DYNAMIC_DEFAULT);
}
