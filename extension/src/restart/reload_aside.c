/*
 * restart/reload_aside.c
 *		What a reload would change, found out in a process that is given up.
 *
 * An operator says when the files come into force.  A restart in place has to know
 * what they would change, and must not change it.
 */
#include "postgres.h"

#include <sys/mman.h>

#include "base/compat.h"

#include "utils/guc.h"
#include "utils/guc_tables.h"

#include "base/process.h"
#include "restart/reload_aside.h"
#include "restart/restart.h"
#include "settings/settings.h"

#define PENDING_MAX 256

static const char *
value_of(const char *name)
{
	const char *value = GetConfigOption(name, true, false);

	return value == NULL ? "" : value;
}

static void
say_nothing(ErrorData *message)
{
	message->output_to_server = false;
}

void
pgr_reload_aside(PgrBefore *before)
{
	int count;
	struct config_generic **all = pgr_all_settings(&count);

	before->n = 0;
	before->settings = calloc(count, sizeof(before->settings[0]));
	for (int i = 0; before->settings != NULL && i < count; i++)
	{
		if (all[i]->context == PGC_POSTMASTER || all[i]->context == PGC_INTERNAL)
			continue;
		before->settings[before->n].name = all[i]->name;
		before->settings[before->n++].value = strdup(value_of(all[i]->name));
	}
	emit_log_hook = say_nothing;
	ProcessConfigFile(PGC_SIGHUP);
}

/* What pg_replica writes into postgresql.auto.conf itself has been decided by the cluster, not prepared by an operator.
 */
static bool
is_written_by_us(const char *name)
{
	return pgr_sync_generation != 0 &&
		   (strcmp(name, "synchronous_standby_names") == 0 || strcmp(name, "pg_replica.sync_generation") == 0);
}

void
pgr_reload_changes(const PgrBefore *before, void (*changed)(const char *name, const char *former))
{
	for (int i = 0; i < before->n; i++)
	{
		const char *name = before->settings[i].name;
		const char *former = before->settings[i].value;

		if (former != NULL && strcmp(former, value_of(name)) != 0 && !is_written_by_us(name))
			changed(name, former);
	}
}

/* Else the command line would win over the files. */
void
pgr_kept_settings_follow_reloads(void)
{
	int count;
	struct config_generic **all = pgr_all_settings(&count);

	for (int i = 0; i < count; i++)
		if (all[i]->context != PGC_POSTMASTER && all[i]->source == PGC_S_ARGV &&
			pgr_restart_added(all[i]->name) != NULL)
			all[i]->source = all[i]->reset_source = PGC_S_FILE;
}

typedef struct Pending
{
	int n;
	char names[PENDING_MAX][NAMEDATALEN];
} Pending;

static bool
find_pending(void *argument)
{
	Pending *pending = argument;
	PgrBefore before;
	int count;
	struct config_generic **all;

	pgr_reload_aside(&before);
	all = pgr_all_settings(&count);
	for (int i = 0; i < count && pending->n < PENDING_MAX; i++)
		if ((all[i]->status & GUC_PENDING_RESTART) != 0)
			strlcpy(pending->names[pending->n++], all[i]->name, NAMEDATALEN);
	return true;
}

void
pgr_reload_note_pending(void)
{
	Pending *pending;

	if (!pgr_restart_has_added())
		return;
	pending = mmap(NULL, sizeof(Pending), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (pending == MAP_FAILED)
		return;
	(void) pgr_process_try_aside(find_pending, pending);
	for (int i = 0; i < pending->n; i++)
	{
		struct config_generic *setting = pgr_find_setting(pending->names[i]);

		if (setting != NULL)
			setting->status |= GUC_PENDING_RESTART;
	}
	(void) munmap(pending, sizeof(Pending));
}
