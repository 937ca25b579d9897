/*
 * restart/settings_for_restart.c
 *		A restart that no operator asked for goes on with the settings that the
 *		server has, whatever the files say for its next start.
 *
 * Postgres that recovers from a crash keeps the settings that it has, and a
 * reload changes none that needs a restart.  A restart in place reads the files
 * like a start, at a moment that no operator chose, perhaps on all nodes one
 * after the other.  So what waits for a restart or a reload goes on waiting:
 * those settings stand on the command line.  It wins over all files until an
 * operator restarts the server, but over no reload of what a reload can change.
 * A file that cannot be read at all is replaced by one that says what is in force.
 */
#include "postgres.h"
#include "base/compat.h"

#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>

#include "lib/stringinfo.h"
#include "miscadmin.h"
#include "postmaster/syslogger.h"
#include "storage/fd.h"

#include "base/files.h"
#include "base/process.h"
#include "base/program.h"
#include "restart/files_for_restart.h"
#include "restart/libraries_for_restart.h"
#include "restart/reload_aside.h"
#include "restart/restart.h"
#include "restart/settings_for_restart.h"
#include "settings/settings.h"

#define OPTION "config_file="
#define SAVED_LIMIT (1024 * 1024)
#define AUTO_FILE_ASIDE PG_AUTOCONF_FILENAME ".unreadable"

/* Settings as text: "name=value", each with its zero byte. */
typedef struct Kept
{
	int n;
	size_t used;
	char text[256 * 1024];
} Kept;

/* Of each setting that needs a restart: what it was before this extension had a say. */
static struct
{
	const char *name;
	char *value;
	GucSource source;
} planned[1024];
static int n_planned = 0;

void
pgr_settings_note_planned(void)
{
	int count;
	struct config_generic **all = pgr_all_settings(&count);

	for (int i = 0; i < count && n_planned < lengthof(planned); i++)
	{
		const char *value;

		if (all[i]->context != PGC_POSTMASTER)
			continue;
		value = GetConfigOption(all[i]->name, false, false);
		planned[n_planned].name = all[i]->name;
		planned[n_planned].source = all[i]->source;
		planned[n_planned++].value = strdup(value == NULL ? "" : value);
	}
}

/* What the next start must be told to come to the same; libraries that are loaded later define more. */
static const char *
planned_value(const char *name)
{
	const char *value = pgr_file_named(name);

	for (int i = 0; value == NULL && i < n_planned; i++)
		if (strcmp(planned[i].name, name) == 0)
			value = planned[i].value;
	if (value != NULL)
		return value;
	value = GetConfigOption(name, false, false);
	return value == NULL ? "" : value;
}

/*
 * pgr_waits_for_restart
 *		Postgres marks each setting for which a file has another value than the
 *		command line, though a start changes nothing there.  What has left the files
 *		stays marked when it was never in force, and is not marked where pg_replica
 *		has raised it.
 */
bool
pgr_waits_for_restart(const struct config_generic *setting)
{
	bool marked = (setting->status & GUC_PENDING_RESTART) != 0;
	bool kept = pgr_restart_added(setting->name) != NULL;
	GucSource source = setting->source;

	if (setting->context != PGC_POSTMASTER)
		return false;
	for (int i = 0; i < n_planned; i++)
		if (strcmp(planned[i].name, setting->name) == 0)
			source = planned[i].source;
	if (source == PGC_S_ARGV && !kept)
		return false;
	if ((setting->status & GUC_IS_IN_FILE) != 0 || kept)
		return marked;
	return source == PGC_S_FILE && (marked || setting->source != source);
}

/* "config_file=/var/lib/pg_replica/n1/settings.conf" */
static const char *
our_argument(void)
{
	static char argument[MAXPGPATH + sizeof(OPTION)];

	snprintf(argument, sizeof(argument), OPTION "%s/settings.conf", pgr_state_dir);
	canonicalize_path(argument + strlen(OPTION));
	return argument;
}

static const char *
our_file(void)
{
	return our_argument() + strlen(OPTION);
}

bool
pgr_settings_is_ours(const char *argument)
{
	return strcmp(argument, our_argument()) == 0;
}

/* The first two lines of the file say it; mended, nothing was wrong. */
bool
pgr_settings_replaced(char *file, size_t file_size, char *error, size_t error_size)
{
	char *text, *lines[2], *rest;

	if (strcmp(ConfigFileName, our_file()) != 0)
		return false;
	text = rest = pgr_file_read(our_file(), SAVED_LIMIT, NULL);
	for (int i = 0; i < lengthof(lines); i++)
	{
		char *line = rest == NULL ? NULL : strsep(&rest, "\n");

		lines[i] = line != NULL && strlen(line) > 2 ? line + 2 : "";
	}
	strlcpy(file, lines[0], file_size);
	strlcpy(error, lines[1], error_size);
	free(text);
	return true;
}

/* "2026-01-31 12:00:00.000 UTC [1234] LOG:  syntax error in file ...": the first says where. */
static void
take_reason(const char *line, void *argument)
{
	char *reason = argument;
	const char *text = strstr(line, ":  ");

	if (reason[0] == '\0' && text != NULL)
		strlcpy(reason, text + 3, PGR_SETTINGS_ERROR_SIZE);
}

/* Postgres reads all of it, prints one setting, and touches nothing. */
static bool
can_be_read(const char *file, char *reason)
{
	char option[MAXPGPATH + sizeof(OPTION)];
	char directory[MAXPGPATH + 32];
	char *arguments[] = {"-D", DataDir, "-c", option, "-c", directory, "-C", "data_directory", NULL};
	PgrProgram tool = {.name = "postgres",
					   .arguments = arguments,
					   .silent = true,
					   .line = take_reason,
					   .argument = reason,
					   .lock_fd = &pgr_data_lock_fd};

	reason[0] = '\0';
	snprintf(option, sizeof(option), OPTION "%s", file);
	snprintf(directory, sizeof(directory), "data_directory=%s", DataDir);
	if (pgr_program_run(&tool))
		return true;
	if (reason[0] == '\0')
		strlcpy(reason, tool.last_line, PGR_SETTINGS_ERROR_SIZE);
	return false;
}

static void
add_setting(StringInfo out, const char *name, const char *value)
{
	appendStringInfo(out, "%s = '", name);
	for (const char *at = value == NULL ? "" : value; *at != '\0'; at++)
	{
		if (*at == '\'' || *at == '\\')
			appendStringInfoChar(out, *at);
		if (*at == '\n')
			appendStringInfoString(out, "\\n");
		else
			appendStringInfoChar(out, *at);
	}
	appendStringInfoString(out, "'\n");
}

/* postgresql.auto.conf is read after any configuration file, so what it says is not repeated there. */
static void
add_settings_of(StringInfo out, bool automatic)
{
	int count;
	struct config_generic **all = pgr_all_settings(&count);

	for (int i = 0; i < count; i++)
		if (all[i]->source == PGC_S_FILE && all[i]->sourcefile != NULL &&
			(strstr(all[i]->sourcefile, PG_AUTOCONF_FILENAME) != NULL) == automatic)
			add_setting(out, all[i]->name, GetConfigOption(all[i]->name, false, false));
}

/* What is looked for beside the configuration file does not move with it. */
static void
begin_file(StringInfo out, const char *file, const char *reason)
{
	static const char *const places[] = {"data_directory", "hba_file", "ident_file"};

	initStringInfo(out);
	appendStringInfo(out, "# %s\n# %s\n", file, reason);
	for (int i = 0; i < lengthof(places); i++)
		add_setting(out, places[i], GetConfigOption(places[i], false, false));
}

static bool
save(const char *file, const char *reason)
{
	StringInfoData out;

	begin_file(&out, file, reason);
	add_settings_of(&out, false);
	return pgr_file_write(our_file(), out.data, out.len);
}

/* Postgres reads this one beside any other, so it must be whole. */
static bool
replace_auto_file(const char *reason)
{
	StringInfoData out;

	if (rename(PG_AUTOCONF_FILENAME, AUTO_FILE_ASIDE) != 0)
		return false;
	initStringInfo(&out);
	add_settings_of(&out, true);
	if (!pgr_file_write(PG_AUTOCONF_FILENAME, out.data, out.len))
		return false;
	ereport(
		LOG,
		(errmsg("pg_replica wrote \"%s\" anew, with the settings that were in force, because it could not be read: %s",
				PG_AUTOCONF_FILENAME, reason),
		 errdetail("What it held before is in \"%s/%s\".", DataDir, AUTO_FILE_ASIDE)));
	return true;
}

void
pgr_settings_reloaded(void)
{
	char file[MAXPGPATH];
	char reason[PGR_SETTINGS_ERROR_SIZE];
	StringInfoData out;

	if (!pgr_settings_replaced(file, sizeof(file), reason, sizeof(reason)) || reason[0] == '\0' ||
		!can_be_read(file, reason))
		return;
	begin_file(&out, file, "");
	add_setting(&out, "include", file);
	if (pgr_file_write(our_file(), out.data, out.len))
		(void) kill(PostmasterPid, SIGHUP);
	pfree(out.data);
}

/* The usual file, or ours in its place. */
static const char *
file_for_restart(void)
{
	static char file[MAXPGPATH];
	char reason[PGR_SETTINGS_ERROR_SIZE];
	char other[PGR_SETTINGS_ERROR_SIZE];

	if (!pgr_settings_replaced(file, sizeof(file), other, sizeof(other)))
		strlcpy(file, ConfigFileName, sizeof(file));
	if (can_be_read(file, reason) || !save(file, reason))
		return file;
	if (!can_be_read(our_file(), other) &&
		(!replace_auto_file(other) || can_be_read(file, reason) || !can_be_read(our_file(), other)))
		return file;
	ereport(
		LOG,
		(errmsg("pg_replica restarts the server with the settings that it has, because of its configuration file: %s",
				reason)));
	return our_file();
}

static Kept *kept;

static void
keep(const char *name, const char *value)
{
	size_t room = sizeof(kept->text) - kept->used;
	size_t length = strlen(name) + 1 + strlen(value);

	if (length >= room || kept->n >= PGR_KEPT_MAX - 1)
		return;
	snprintf(kept->text + kept->used, room, "%s=%s", name, value);
	kept->used += length + 1;
	kept->n++;
}

/*
 * Where a file is silent about them, these follow from where the server was
 * told to look for its configuration.
 */
static bool
is_place_that_moves(const struct config_generic *setting)
{
	static const char *const places[][2] = {
		{"data_directory", ""}, {"hba_file", "/pg_hba.conf"}, {"ident_file", "/pg_ident.conf"}};
	const char *directory = pgr_restart_directory();
	char usual[MAXPGPATH];

	if ((setting->status & GUC_IS_IN_FILE) != 0)
		return false;
	for (int i = 0; i < lengthof(places); i++)
	{
		if (strcmp(setting->name, places[i][0]) != 0)
			continue;
		snprintf(usual, sizeof(usual), "%s%s", directory == NULL ? "" : directory, places[i][1]);
		canonicalize_path(usual);
		return strcmp(usual, GetConfigOption(setting->name, false, false)) != 0;
	}
	return false;
}

/* As a reload finds it.  What an earlier restart has kept is not the files' any more, and stays. */
static bool
find_waiting(void *file)
{
	bool stays = pg_atomic_read_u32(&pgr_restart->reads_files) == 0;
	PgrBefore before;
	int count;
	struct config_generic **all;

	ConfigFileName = strdup(file);
	pgr_reload_aside(&before);
	all = pgr_all_settings(&count);
	for (int i = 0; i < count; i++)
		if (all[i]->context == PGC_POSTMASTER && strcmp(all[i]->name, "config_file") != 0 &&
			((stays && (pgr_waits_for_restart(all[i]) || pgr_restart_added(all[i]->name) != NULL)) ||
			 is_place_that_moves(all[i])))
			keep(all[i]->name, planned_value(all[i]->name));
	if (stays && !pgr_restart_has_failed())
		pgr_reload_changes(&before, keep);
	return true;
}

static void
use_copy(const char *setting, const char *copy)
{
	keep(setting, copy);
}

/*
 * A directory for sockets may be gone, as when another program's service cleans up
 * below /run.  The server has its socket all the same, and a start would fail.
 */
static void
leave_out_missing_directories(void)
{
	const char *all = GetConfigOption("unix_socket_directories", false, false);
	char *copy = strdup(all);
	char *rest;
	char left[MAXPGPATH] = "";
	bool missing = false;

	for (char *name = copy == NULL ? NULL : strtok_r(copy, ",", &rest); name != NULL; name = strtok_r(NULL, ",", &rest))
	{
		name += strspn(name, " ");
		/* An abstract one needs none, and a quoted name is left to Postgres. */
		if (name[0] == '/' && access(name, W_OK | X_OK) != 0)
		{
			missing = true;
			ereport(LOG, (errmsg("pg_replica restarts the server without a socket in directory \"%s\": %m", name)));
			continue;
		}
		if (left[0] != '\0')
			strlcat(left, ",", sizeof(left));
		strlcat(left, name, sizeof(left));
	}
	if (missing)
		keep("unix_socket_directories", left);
	free(copy);
}

/*
 * The collector of the running server has its file open, whatever became of the
 * directory.  A start ends where none can be opened.
 */
static void
replace_lost_log_directory(void)
{
	char log[MAXPGPATH];

	snprintf(log, sizeof(log), "%s/server_log", pgr_state_dir);
	canonicalize_path(log);
	if (!Logging_collector || MakePGDirectory(Log_directory) == 0 || access(Log_directory, W_OK | X_OK) == 0)
		return;
	ereport(
		LOG,
		(errmsg("pg_replica restarts the server with its log in directory \"%s\", because \"%s\" cannot be written: %m",
				log, Log_directory)));
	keep("log_directory", log);
}

const char *const *
pgr_settings_for_restart(void)
{
	static const char *settings[PGR_KEPT_MAX + 1];
	const char *file = file_for_restart();
	const char *at;
	int waiting;
	int n = 0;

	kept = mmap(NULL, sizeof(Kept), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (strcmp(file, our_file()) == 0)
		settings[n++] = our_argument();
	if (kept == MAP_FAILED)
		return settings;
	/* whatever goes wrong there must not keep the server from starting */
	if (!pgr_process_try_aside(find_waiting, unconstify(char *, file)))
		ereport(LOG,
				(errmsg("pg_replica could not find out which settings wait for a restart: they come into force now")));
	waiting = kept->n;
	pgr_files_replace(use_copy);
	pgr_libraries_replace(use_copy);
	leave_out_missing_directories();
	replace_lost_log_directory();
	at = kept->text;
	for (int i = 0; i < kept->n; i++, at += strlen(at) + 1)
		settings[n++] = at;
	if (waiting > 0)
		ereport(
			LOG,
			(errmsg("pg_replica restarts the server with the settings that it has: %d wait for an operator's restart",
					waiting)));
	return settings;
}
