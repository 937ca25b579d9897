/*
 * assistant/refused_files.c
 *		Do the configuration files have a mistake with which a reload changes nothing?
 *
 * In a synchronous mode a new primary needs a reload for its synchronous_standby_names.
 * With such a mistake it would take no writes, so it is better not promoted.
 */
#include "postgres.h"
#include "base/compat.h"

#include "utils/guc.h"

#include "assistant/assistant.h"
#include "base/clock.h"
#include "settings/auto_conf.h"
#include "state/findings.h"

#define LOOK_AGAIN_MS 1000

/* 0: the files were good at the last reload. */
static int64 due_ms = 0;

/* A value that cannot be used is skipped, and so is an unknown setting of an extension. */
static bool
stops_a_reload(const ConfigVariable *item)
{
	return item->name == NULL || (strchr(item->name, '.') == NULL && GetConfigOption(item->name, true, false) == NULL);
}

void
pgr_refused_files_look(void)
{
	const ConfigVariable *item = pgr_conf_files_read();
	const char *file;

	while (item != NULL && !stops_a_reload(item))
		item = item->next;
	file = item == NULL ? NULL : item->filename != NULL ? item->filename : ConfigFileName;
	pgr_finding_set(PGR_FINDING_RELOAD, file == NULL
											? ""
											: psprintf("it cannot reload its configuration, which a new primary must: "
													   "there is a mistake in %s, line %d",
													   last_dir_separator(file) + 1, item->sourceline));
	due_ms = file == NULL ? 0 : pgr_now_ms() + LOOK_AGAIN_MS;
}

void
pgr_refused_files_tend(void)
{
	if (due_ms != 0 && pgr_now_ms() >= due_ms)
		pgr_refused_files_look();
	if (due_ms != 0)
		pgr_assistant_turn_within(LOOK_AGAIN_MS);
}
