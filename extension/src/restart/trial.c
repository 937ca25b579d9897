/*
 * restart/trial.c
 *		The running server tries its next start.
 *
 * Asked for a setting that follows from others, "postgres -C" does the first half of
 * a start: it reads the files, checks the settings against each other, and loads the
 * libraries.  pg_replica in that process checks the rest (trial_checks.c).  It also
 * takes postmaster.pid, so it is given a stand-in for the data directory.
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog_internal.h"
#include "miscadmin.h"
#include "postmaster/interrupt.h"
#include "postmaster/postmaster.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/varlena.h"

#include "base/files.h"
#include "base/program.h"
#include "base/text.h"
#include "restart/restart.h"
#include "restart/trial.h"
#include "settings/settings.h"

/* A library may wait for something when it is loaded, and a name server may be silent. */
#define LIMIT_MS 10000

/* trial_checks.c compares these settings with the values of the running server. */
static const char *const told[] = {"data_directory",		  "port",
								   "listen_addresses",		  "shared_memory_size",
								   "pg_replica.nodes",		  "pg_replica.node_name",
								   "pg_replica.state_dir",	  "pg_replica.listen_addresses",
								   "pg_replica.port",		  "session_preload_libraries",
								   "local_preload_libraries", "dynamic_library_path",
								   "archive_library"};

typedef struct Output
{
	char *text; /* the last message, the verdict, or the value of the setting */
	size_t size;
	bool has_verdict;
	bool is_final;
} Output;

/* The message before "configuration file contains errors" says where the error is. */
static void
take_line(const char *line, Output *output)
{
	const char *message = strstr(line, ":  ");

	if (output->is_final)
		return;
	output->has_verdict = strncmp(line, PGR_TRIAL_VERDICT, strlen(PGR_TRIAL_VERDICT)) == 0;
	output->is_final = output->has_verdict || strstr(line, "FATAL:  ") != NULL;
	if (output->has_verdict)
		strlcpy(output->text, line + strlen(PGR_TRIAL_VERDICT), output->size);
	else if (strstr(line, "contains errors") == NULL || output->text[0] == '\0')
		strlcpy(output->text, message != NULL ? message + 3 : line, output->size);
}

/* Runs "postgres -C name" with the arguments of the next start, and with these settings behind them. */
static bool
run(const char *name, List *settings, Output *output)
{
	/* A server that has called join() has not kept its arguments. */
	char *usual[] = {"postgres",
					 "-D",
					 DataDir,
					 psprintf("--config_file=%s", ConfigFileName),
					 psprintf("--hba_file=%s", HbaFileName),
					 psprintf("--port=%d", PostPortNumber),
					 NULL};
	char *const *given = pgr_restart_arguments() != NULL ? pgr_restart_arguments() : usual;
	PgrProgram program;
	char **words;
	int n = 0;
	ListCell *cell;
	bool succeeded;

	while (given[n] != NULL)
		n++;
	words = palloc0((n + 2 * list_length(settings) + 6) * sizeof(char *));
	words[0] = my_exec_path;
	words[1] = "-C";
	words[2] = unconstify(char *, name);
	memcpy(words + 3, given + 1, (n - 1) * sizeof(char *));
	n += 2;
	/* take_line() reads English messages. */
	words[n++] = "--lc_messages=C";
	words[n++] = "--log_destination=stderr";
	words[n++] = "--log_error_verbosity=terse";
	foreach (cell, settings)
	{
		words[n++] = "-c";
		words[n++] = lfirst(cell);
	}
	succeeded = pgr_program_start(&program, words, -1, LIMIT_MS);
	pfree(words);
	if (!succeeded)
		return pgr_fail(output->text, output->size, "a trial of the start could not begin: %m");
	/* A shutdown waits for the assistant, and the clients of a primary wait for the shutdown. */
	program.gives_up = &ShutdownRequestPending;
	output->text[0] = '\0';
	for (const char *line; (line = pgr_program_line(&program)) != NULL;)
		take_line(line, output);
	/* A server that starts has SIGTERM blocked, and would leave its ssl_passphrase_command behind. */
	if (program.is_stuck)
		pgr_program_kill(&program);
	succeeded = pgr_program_finish(&program, false);
	if (program.is_stuck && !output->is_final)
		strlcpy(output->text, "a trial of the start did not end: a library, DNS or ssl_passphrase_command may hang",
				output->size);
	else if (!succeeded && output->text[0] == '\0')
		strlcpy(output->text, "a trial of the start crashed", output->size);
	return succeeded;
}

bool
pgr_trial_setting(const char *name, char *out, size_t size)
{
	Output output = {out, size};

	return run(name, NIL, &output);
}

/* The stand-in has links to the three files that Postgres reads before it loads libraries. */
static bool
make_stand_in(const char *directory)
{
	static const char *const files[] = {"PG_VERSION", XLOG_CONTROL_FILE, PG_AUTOCONF_FILENAME};

	if (!pgr_file_tree_remove(directory) || mkdir(directory, S_IRWXU) != 0 ||
		mkdir(psprintf("%s/global", directory), S_IRWXU) != 0)
		return false;
	for (int i = 0; i < lengthof(files); i++)
		if (symlink(psprintf("%s/%s", DataDir, files[i]), psprintf("%s/%s", directory, files[i])) != 0)
			return false;
	return true;
}

static List *
settings_of_trial(const char *directory)
{
	List *settings = list_make1(psprintf("data_directory=%s", directory));

	for (int i = 0; i < lengthof(told); i++)
		if (pgr_restart_arguments() != NULL || !pgr_setting_is_meant_for_us(told[i]))
			settings =
				lappend(settings, psprintf(PGR_TRIAL_PREFIX "%s=%s", told[i], GetConfigOption(told[i], false, false)));
	return settings;
}

/* A state directory that is full or read-only says nothing about the next start. */
static bool
load_libraries(Output *output)
{
	char *directory = psprintf("%s/pg_replica.trial", pgr_state_dir);
	bool loaded = !make_stand_in(directory) || run("shared_memory_size", settings_of_trial(directory), output) ||
				  strstr(output->text, "postmaster.pid") != NULL;

	(void) pgr_file_tree_remove(directory);
	return loaded;
}

/* The list may say "pg_replica", "$libdir/pg_replica" or "/usr/lib/postgresql/15/lib/pg_replica.so". */
static bool
preloads_pg_replica(void)
{
	char list[1024];
	List *names;
	ListCell *cell;

	if (!pgr_trial_setting("shared_preload_libraries", list, sizeof(list)) ||
		!SplitDirectoriesString(list, ',', &names))
		return false;
	foreach (cell, names)
	{
		const char *slash = strrchr(lfirst(cell), '/');
		const char *name = slash == NULL ? lfirst(cell) : slash + 1;

		if (strcmp(name, "pg_replica") == 0 || strcmp(name, "pg_replica" DLSUFFIX) == 0)
			return true;
	}
	return false;
}

static bool
try_start(char *why, size_t size)
{
	Output output = {why, size};
	struct stat here, there;

	if (!pgr_trial_setting("data_directory", why, size))
		return false;
	if (stat(".", &here) != 0 || stat(why, &there) != 0 || here.st_dev != there.st_dev || here.st_ino != there.st_ino)
		return pgr_fail(why, size,
						"data_directory names another directory: stop and start this server by hand for that");
	if (!load_libraries(&output))
		return false;
	if (output.has_verdict)
		return true;
	/* No verdict came, as when the files no longer load pg_replica. */
	strlcpy(why, preloads_pg_replica() ? "" : "shared_preload_libraries lacks pg_replica", size);
	return why[0] == '\0';
}

bool
pgr_trial_run(char *why, size_t size)
{
	MemoryContext scratch = AllocSetContextCreate(TopMemoryContext, "pg_replica trial", ALLOCSET_SMALL_SIZES);
	MemoryContext before = MemoryContextSwitchTo(scratch);
	bool keeps_vote = try_start(why, size);

	MemoryContextSwitchTo(before);
	MemoryContextDelete(scratch);
	return keeps_vote;
}

char *
pgr_trial_of_files(const char *parent, const char *auto_conf, const char *hba)
{
	char *directory = psprintf("%s/pg_replica.trial_of_files", parent);
	/* Beside the real one, because it can name other files by relative paths. */
	char *hba_path = psprintf("%s.trial", HbaFileName);
	List *settings = lappend(settings_of_trial(directory), PGR_TRIAL_OF_FILES "=on");
	Output output = {palloc0(PGR_FAILURE_SIZE), PGR_FAILURE_SIZE};

	if (hba != NULL)
		settings = lappend(settings, psprintf("hba_file=%s", hba_path));
	if (hba != NULL && !pgr_file_write(hba_path, hba, strlen(hba)))
		snprintf(output.text, output.size, "could not write file \"%s\": %m", hba_path);
	/* The new file takes the place of the link. */
	else if (!make_stand_in(directory) ||
			 !pgr_file_write(psprintf("%s/" PG_AUTOCONF_FILENAME, directory), auto_conf, strlen(auto_conf)))
		snprintf(output.text, output.size, "could not write in directory \"%s\": %m", directory);
	else if (run("shared_memory_size", settings, &output) && !output.has_verdict)
		strlcpy(output.text, "shared_preload_libraries lacks pg_replica", output.size);
	(void) unlink(hba_path);
	(void) pgr_file_tree_remove(directory);
	return output.text[0] != '\0' ? output.text : NULL;
}
