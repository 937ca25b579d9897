/*
 * assistant/settings/refused_files.c
 *		Configuration files that have a mistake with which a reload changes nothing.
 *
 * In a synchronous mode a primary needs a reload for each synchronous_standby_names, or takes no writes.  For that
 * moment, a stand-in with the settings of the last good reload takes the place of postgresql.conf.  It includes no
 * file, so the kind of the mistake does not matter, and no file of the operator's is written.  A standby that could
 * not do that is better not promoted.
 */
#include "postgres.h"

#include <signal.h>
#include <unistd.h>

#include "base/compat.h"

#include "lib/stringinfo.h"
#include "miscadmin.h"
#include "storage/ipc.h"
#include "utils/memutils.h"

#include "assistant/assistant.h"
#include "assistant/settings/refused_files.h"
#include "base/clock.h"
#include "base/files.h"
#include "fence/sync_readers.h"
#include "settings/auto_conf.h"
#include "state/findings.h"

#define LOOK_AGAIN_MS 1000

#define ASIDE_ENDING ".pg_replica-aside"
#define HEADING "# pg_replica reloads with this stand-in. Your file has the ending " ASIDE_ENDING ", and comes back.\n"

/* 0: the files were good at the last reload. */
static int64 due_ms = 0;

/* The text of the stand-in; NULL: this process has seen no good files. */
static char *accepted = NULL;
static bool stands_in = false;

/* A value that cannot be used is skipped, and so is an unknown setting of an extension. */
static const ConfigVariable *
first_mistake(const ConfigVariable *item)
{
	while (item != NULL && item->name != NULL &&
		   (strchr(item->name, '.') != NULL || GetConfigOption(item->name, true, false) != NULL))
		item = item->next;
	return item;
}

static bool
is_in_auto_conf(const ConfigVariable *item)
{
	return item->filename != NULL && strstr(item->filename, PG_AUTOCONF_FILENAME) != NULL;
}

static void
remember(const ConfigVariable *items)
{
	StringInfoData text;

	initStringInfo(&text);
	appendStringInfoString(&text, HEADING);
	for (const ConfigVariable *item = items; item != NULL && !is_in_auto_conf(item); item = item->next)
	{
		appendStringInfo(&text, "%s = '", item->name);
		for (const char *c = item->value; *c != '\0'; c++)
			appendStringInfo(&text, strchr("'\\\n", *c) != NULL ? "\\%03o" : "%c", *c);
		appendStringInfoString(&text, "'\n");
	}
	if (accepted != NULL)
		pfree(accepted);
	accepted = MemoryContextStrdup(TopMemoryContext, text.data);
}

/* True: the files have a mistake, and the stand-in gets past it. */
static bool
look(const ConfigVariable *items)
{
	const ConfigVariable *mistake = first_mistake(items);
	char *directory = pstrdup(ConfigFileName);
	bool can_pass;

	get_parent_directory(directory);
	can_pass = mistake != NULL && accepted != NULL && !is_in_auto_conf(mistake) && access(directory, W_OK) == 0;
	pgr_finding_set(
		PGR_FINDING_RELOAD,
		mistake == NULL || can_pass
			? ""
			: psprintf("it cannot reload its configuration, which a new primary must: "
					   "there is a mistake in %s, line %d",
					   last_dir_separator(mistake->filename != NULL ? mistake->filename : ConfigFileName) + 1,
					   mistake->sourceline));
	due_ms = mistake == NULL ? 0 : pgr_now_ms() + LOOK_AGAIN_MS;
	return can_pass;
}

static void
stand_in(void)
{
	char *aside = psprintf("%s" ASIDE_ENDING, ConfigFileName);
	char *written = psprintf("%s.pg_replica", ConfigFileName);

	stands_in = pgr_file_write(written, accepted, strlen(accepted)) && rename(ConfigFileName, aside) == 0;
	if (!stands_in || rename(written, ConfigFileName) != 0)
	{
		ereport(WARNING, (errmsg("pg_replica could not put a stand-in in the place of \"%s\": %m", ConfigFileName)));
		accepted = NULL;
		return;
	}
	ereport(WARNING, (errmsg("pg_replica reloads with the last good settings, and without \"%s\"", ConfigFileName),
					  errdetail("Commits need a reload, which a mistake in the configuration files prevents."),
					  errhint("Fix the mistake that pg_replica.check() names, or this server cannot start again.")));
	due_ms = pgr_now_ms() + LOOK_AGAIN_MS;
	(void) kill(PostmasterPid, SIGHUP);
}

/* Also after a crash.  A file that the operator has saved meanwhile stays. */
static void
end_standing_in(void)
{
	char start[sizeof(HEADING)];

	if (!pgr_file_exists(ConfigFileName) ||
		(pgr_file_read_start(ConfigFileName, start, sizeof(start)) && strcmp(start, HEADING) == 0))
		(void) rename(psprintf("%s" ASIDE_ENDING, ConfigFileName), ConfigFileName);
	stands_in = false;
}

void
pgr_refused_files_look(void)
{
	const ConfigVariable *items;

	if (stands_in)
		return;
	items = pgr_conf_files_read();
	if (first_mistake(items) == NULL)
		remember(items);
	(void) look(items);
}

static void
end_at_exit(int code, Datum argument)
{
	end_standing_in();
}

/* If the server has started with the stand-in, that has the last good settings. */
void
pgr_refused_files_begin(void)
{
	pgr_refused_files_look();
	end_standing_in();
	(void) look(pgr_conf_files_read());
	on_proc_exit(end_at_exit, (Datum) 0);
}

void
pgr_refused_files_tend(void)
{
	if (due_ms != 0 && pgr_now_ms() >= due_ms)
	{
		end_standing_in();
		(void) look(pgr_conf_files_read());
	}
	if (!stands_in && pg_atomic_exchange_u32(&pgr_sync->unread, 0) != 0 && look(pgr_conf_files_read()))
		stand_in();
	if (due_ms != 0)
		pgr_assistant_turn_within(LOOK_AGAIN_MS);
}
