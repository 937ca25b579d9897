/*
 * rejoin/wal_sizes.c
 *		No server starts whose min_wal_size or max_wal_size is less than two WAL
 *		segments, and initdb --wal-segsize wrote them for the node that it made.
 *
 * PostgreSQL looks at them before it loads a library, so they must be in force
 * before the new pg_control is.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "utils/guc_tables.h"

#include "base/control_file.h"
#include "base/guard.h"
#include "base/text.h"
#include "rejoin/work.h"
#include "settings/auto_conf.h"

#define MEGABYTE (1024 * 1024)

static void
write_setting(void *setting)
{
	pgr_auto_conf_write(pgr_auto_conf_read(), setting, 1);
}

static bool
raise_to(const char *name, int least)
{
	const struct config_generic *found = pgr_find_setting(name);
	char *value = pgr_sprintf("%dMB", least);
	char problem[256];
	PgrNewSetting setting = {name, value};

	if (atoi(GetConfigOption(name, false, false)) >= least)
		return true;
	if (found->source > PGC_S_FILE)
		return pgr_progress_failed(
			"%s on the server's command line must be at least %d MB, two WAL segments of the cluster", name, least);
	if (!pgr_guarded(write_setting, &setting, problem, sizeof(problem)))
		return pgr_progress_failed("could not set %s to %s, two WAL segments of the cluster: %s", name, value, problem);
	ereport(LOG, (errmsg("pg_replica set %s = %s in \"%s\", because no server starts with less than two WAL segments",
						 name, value, PG_AUTOCONF_FILENAME)));
	return true;
}

bool
pgr_wal_sizes_fit(const char *control_path)
{
	ControlFileData control;
	int least;

	if (!pgr_control_read(control_path, &control))
		return pgr_progress_failed_to("read", control_path);
	least = 2 * (int) (control.xlog_seg_size / MEGABYTE);
	return raise_to("min_wal_size", least) && raise_to("max_wal_size", least);
}
