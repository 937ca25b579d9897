/*
 * check/check_limits.c
 *		check(), the part about what pg_replica would otherwise pass over in silence:
 *		more of something than it handles, and settings that it does not know.
 */
#include "postgres.h"

#include <limits.h>
#include <sys/stat.h>

#include "base/compat.h"

#include "access/xlog.h"
#include "miscadmin.h"
#include "libpq/libpq.h"
#include "utils/guc.h"
#include "utils/varlena.h"

#include "assistant/assistant.h"
#include "assistant/slots/copied_slots.h"
#include "base/files.h"
#include "check/subjects.h"
#include "settings/auto_conf.h"
#include "settings/settings.h"
#include "state/facts.h"
#include "state/published_tables.h"

/* As in Places.java. */
#define MOST_TABLESPACES 100

static void
report_uncopied_slots(PgrReport *to)
{
	int n = RecoveryInProgress() ? 0 : pgr_slots_count_to_copy();

	if (n > PGR_COPIED_SLOTS)
		pgr_check_report(to, "copied slots", psprintf("%d of %d", PGR_COPIED_SLOTS, n), false,
						 psprintf("only %d physical slots are copied to the standbys: the others are gone after a "
								  "failover, and their readers may miss WAL",
								  PGR_COPIED_SLOTS),
						 "Drop slots that nobody uses, or let some readers stream from a standby outside of the "
						 "cluster.");
}

/* One that lies in pg_tblspc itself is a part of the data directory. */
static void
report_tablespaces(PgrReport *to)
{
	struct stat status;
	int n = 0;

	pgr_file_foreach (link, "pg_tblspc", NULL)
		n += lstat(link.path, &status) == 0 && S_ISLNK(status.st_mode);
	if (n > MOST_TABLESPACES)
		pgr_check_report(to, "tablespaces", psprintf("%d", n), false,
						 psprintf("with more than %d no node can be rewound or cloned", MOST_TABLESPACES),
						 "Move their tables together, and drop the tablespaces that are empty then.");
}

/* The row does not show the command, which may have the passphrase in it. */
static void
report_passphrase_command(PgrReport *to)
{
	if (pg_atomic_read_u32(&pgr_assistant->reloads_passphrase) != 0)
		pgr_check_judge(to, "ssl_passphrase_command", "", strstr(ssl_passphrase_command, "timeout") != NULL,
						"it runs at each reload without a time limit: while it hangs, nobody can log in and this node "
						"cannot be promoted",
						"Put \"timeout -k 1 2\" in front of it, or turn ssl_passphrase_command_supports_reload off.");
}

/* A minor release keeps the interfaces of extensions as a rule, and there have been exceptions. */
static void
report_build(PgrReport *to)
{
	bool is_newer = atoi(GetConfigOption("server_version_num", false, false)) > PG_VERSION_NUM;

	pgr_check_report(to, "built for", psprintf("PostgreSQL %.*s", (int) strcspn(PG_VERSION, " "), PG_VERSION), true, "",
					 is_newer ? "This server is of a later minor release. Install a build of pg_replica for it when "
								"there is one."
							  : "");
}

static const char *
most_similar_setting(const char *name)
{
	int n;
	struct config_generic **all = pgr_all_settings(&n);
	const char *best = "";
	int least = INT_MAX;

	for (int i = 0; i < n; i++)
	{
		const char *known = all[i]->name;
		int distance;

		if (!pgr_setting_is_meant_for_us(known) || (all[i]->flags & (GUC_NO_SHOW_ALL | GUC_CUSTOM_PLACEHOLDER)) != 0)
			continue;
		distance = varstr_levenshtein(name, strlen(name), known, strlen(known), 1, 1, 2, true);
		if (distance < least)
			best = known;
		least = Min(least, distance);
	}
	return best;
}

static void
report_if_unknown(PgrReport *to, const char *name, const char *place)
{
	if (name == NULL || !pgr_setting_is_meant_for_us(name) ||
		(GetConfigOption(name, true, false) != NULL &&
		 (GetConfigOptionFlags(name, true) & GUC_CUSTOM_PLACEHOLDER) == 0))
		return;
	pgr_check_report(
		to, name, place, false, "pg_replica has no setting of this name, so it has no effect",
		psprintf("Correct the name, or remove it. The most similar one is %s.", most_similar_setting(name)));
}

/* A time without a unit is in milliseconds.  One far below the default was meant in seconds. */
static void
report_missing_units(PgrReport *to, const ConfigVariable *lines)
{
	static const char *const times[] = {"pg_replica.last_primary_wait", "pg_replica.crash_restart_grace",
										"pg_replica.handover_patience"};

	for (int i = 0; i < lengthof(times); i++)
	{
		struct config_generic *setting = pgr_find_setting(times[i]);
		char *value = pgr_conf_value(lines, times[i]);
		int number;

		if (setting != NULL && setting->vartype == PGC_INT && value != NULL && parse_int(value, &number, 0, NULL) &&
			number > 0 && number < PgrSettingAs(int, setting)->boot_val / 30)
			pgr_check_report(to, times[i], value, false, "a number without a unit means milliseconds",
							 psprintf("Write %ds or %dms.", number, number));
	}
}

/* PostgreSQL drops them with a warning, so the files are read again. */
static void
report_unknown_settings(PgrReport *to)
{
	ConfigVariable *head = pgr_conf_files_read();
	ListCell *cell;

	for (ConfigVariable *item = head; item != NULL; item = item->next)
		if (item->filename != NULL)
			report_if_unknown(to, item->name,
							  psprintf("%s, line %d", last_dir_separator(item->filename) + 1, item->sourceline));
	report_missing_units(to, head);
	FreeConfigVariables(head);
	foreach (cell, pgr_unknown_on_command_line)
		report_if_unknown(to, lfirst(cell), "the command line");
}

/* The shared values that this node has refused. */
static void
report_shared_settings(PgrReport *to)
{
	char *rest = pgr_facts_published(PGR_PUBLISHED_SHARED);

	for (char *refusal; (refusal = strsep(&rest, "\n")) != NULL && *refusal != '\0';)
	{
		char *name = strsep(&refusal, "\t");

		if (*refusal != '\0' && strchr(name, ' ') == NULL)
			pgr_check_report(to, "shared settings", name, false,
							 psprintf("this node has refused the shared value of %s: %s", name,
									  to->table == NULL && superuser() ? refusal : "a superuser's check() says why"),
							 "Remove the cause, or give this node another value with pg_replica.set().");
	}
}

void
pgr_report_limits(PgrReport *to)
{
	report_unknown_settings(to);
	report_shared_settings(to);
	report_uncopied_slots(to);
	report_tablespaces(to);
	report_passphrase_command(to);
	report_build(to);
}
