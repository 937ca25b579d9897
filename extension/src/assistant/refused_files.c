/*
 * assistant/refused_files.c
 *		Configuration files that have a mistake with which a reload changes nothing.
 *
 * In a synchronous mode a primary needs a reload for each synchronous_standby_names, or takes no writes.  So it puts
 * the files back as PostgreSQL has last accepted them, which changes no other setting.  A standby that could not do
 * that is better not promoted.
 */
#include "postgres.h"

#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/compat.h"

#include "miscadmin.h"
#include "utils/memutils.h"

#include "assistant/assistant.h"
#include "base/clock.h"
#include "base/files.h"
#include "fence/sync_readers.h"
#include "settings/auto_conf.h"
#include "state/findings.h"

#define LOOK_AGAIN_MS 1000

/* 0: the files were good at the last reload. */
static int64 due_ms = 0;

/* The files of the last good reload: "name" is the path, and "value" the text. */
static ConfigVariable *accepted = NULL;

/* A value that cannot be used is skipped, and so is an unknown setting of an extension. */
static bool
stops_a_reload(const ConfigVariable *item)
{
	return item->name == NULL || (strchr(item->name, '.') == NULL && GetConfigOption(item->name, true, false) == NULL);
}

/* NULL for postgresql.auto.conf, too, which has the setting that a reload is needed for. */
static char *
text_of(const char *file)
{
	char *text = strstr(file, PG_AUTOCONF_FILENAME) == NULL ? pgr_file_read(file, MaxAllocSize / 2, NULL) : NULL;
	char *copy = text != NULL ? pstrdup(text) : NULL;

	free(text);
	return copy;
}

static void
remember(const char *file)
{
	MemoryContext before = MemoryContextSwitchTo(TopMemoryContext);
	char *text = pgr_conf_value(accepted, file) == NULL ? text_of(file) : NULL;

	if (text != NULL)
	{
		ConfigVariable *entry = palloc(sizeof(ConfigVariable));

		*entry = (ConfigVariable){.name = pstrdup(file), .value = text, .next = accepted};
		accepted = entry;
	}
	MemoryContextSwitchTo(before);
}

/* A file that root has added to conf.d belongs to root.  One that its owner may not write is meant to stay. */
static bool
may_replace(const char *file)
{
	char *directory = pstrdup(file);
	struct stat status;

	get_parent_directory(directory);
	return stat(file, &status) == 0 && (status.st_mode & S_IWUSR) != 0 && access(directory, W_OK) == 0;
}

/* What undoes an edit of this file, or NULL.  A file that had no settings is emptied, unless it may include others. */
static const char *
undoing(const char *file, const char *text)
{
	const char *former = pgr_conf_value(accepted, file);

	if (accepted == NULL || text == NULL || !may_replace(file))
		return NULL;
	if (former == NULL)
		return strcasestr(text, "include") == NULL ? "" : NULL;
	return strcmp(former, text) != 0 ? former : NULL;
}

/* True: there is a mistake, and it can be undone. */
static bool
look(const ConfigVariable *item)
{
	const char *file;
	bool can_undo;

	while (item != NULL && !stops_a_reload(item))
		item = item->next;
	file = item == NULL ? NULL : item->filename != NULL ? item->filename : ConfigFileName;
	can_undo = file != NULL && undoing(file, text_of(file)) != NULL;
	pgr_finding_set(PGR_FINDING_RELOAD, file == NULL || can_undo
											? ""
											: psprintf("it cannot reload its configuration, which a new primary must: "
													   "there is a mistake in %s, line %d",
													   last_dir_separator(file) + 1, item->sourceline));
	due_ms = file == NULL ? 0 : pgr_now_ms() + LOOK_AGAIN_MS;
	return can_undo;
}

static void
put_back(const char *file)
{
	const char *text = text_of(file);
	const char *former = undoing(file, text);
	char *kept = psprintf("%s.refused", file);

	if (former != NULL && pgr_file_write(kept, text, strlen(text)) && pgr_conf_file_replace(file, former, 0))
		ereport(WARNING, (errmsg("pg_replica has undone an edit of \"%s\"", file),
						  errdetail("Commits need a reload, which a mistake in the configuration files prevented."),
						  errhint("The edited text is in \"%s\".", kept)));
}

/* The accepted files come first, since they may then include no new one.  A failure is not tried again. */
static void
undo_edits(void)
{
	bool whole = true;

	for (const ConfigVariable *file = accepted; file != NULL; file = file->next)
		if (pgr_file_may_exist(file->name))
			put_back(file->name);
		else
			whole = pgr_file_write(file->name, file->value, strlen(file->value)) && whole;
	for (const ConfigVariable *item = pgr_conf_files_read(); whole && item != NULL; item = item->next)
		if (item->filename != NULL)
			put_back(item->filename);
	FreeConfigVariables(accepted);
	accepted = NULL;
	(void) kill(PostmasterPid, SIGHUP);
}

void
pgr_refused_files_look(void)
{
	const ConfigVariable *items = pgr_conf_files_read();

	if (look(items) || due_ms != 0)
		return;
	FreeConfigVariables(accepted);
	accepted = NULL;
	for (remember(ConfigFileName); items != NULL; items = items->next)
		remember(items->filename);
}

void
pgr_refused_files_tend(void)
{
	if (pg_atomic_exchange_u32(&pgr_sync->unread, 0) != 0 && look(pgr_conf_files_read()))
		undo_edits();
	if (due_ms != 0 && pgr_now_ms() >= due_ms)
		(void) look(pgr_conf_files_read());
	if (due_ms != 0)
		pgr_assistant_turn_within(LOOK_AGAIN_MS);
}
