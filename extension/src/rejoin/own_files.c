/*
 * rejoin/own_files.c
 *		The files in the data directory that belong to this node and not to the data.
 *
 * Configuration, keys and logs stay where they are when the data is replaced;
 * everything else comes from the source.  A node's own file is known by
 * its name, or because a setting or a configuration file of this node names it.
 */
#include "postgres.h"

#include <ctype.h>
#include <fnmatch.h>
#include <limits.h>
#include <unistd.h>

#include "access/xlog_internal.h"
#include "miscadmin.h"
#include "utils/guc.h"

#include "base/files.h"
#include "base/text.h"
#include "rejoin/own_files.h"
#include "rejoin/work.h"

#define NAMED_MAX 256
#define INCLUDE_DEPTH 10
#define FILE_LIMIT (4 * 1024 * 1024)

static char *named[NAMED_MAX];
static int n_named = 0;

bool
pgr_own_files_is_data_directory(const char *name)
{
	static const char *const directories[] = {
		"base",		   "global",	  "pg_commit_ts", "pg_dynshmem",  "pg_logical", "pg_multixact",
		"pg_notify",   "pg_replslot", "pg_serial",	  "pg_snapshots", "pg_stat",	"pg_stat_tmp",
		"pg_subtrans", "pg_tblspc",	  "pg_twophase",  "pg_wal",		  "pg_xact"};

	return pgr_text_is_among(name, directories, lengthof(directories));
}

bool
pgr_own_files_is_wal_entry(const char *name)
{
	return IsXLogFileName(name) || IsPartialXLogFileName(name) || IsBackupHistoryFileName(name) ||
		   IsTLHistoryFileName(name) || strcmp(name, "archive_status") == 0 || strcmp(name, "summaries") == 0 ||
		   strncmp(name, "xlogtemp.", 9) == 0 || strcmp(name, "RECOVERYXLOG") == 0 ||
		   strcmp(name, "RECOVERYHISTORY") == 0;
}

/* The part of a path below the data directory that lies at its top; nothing if it is elsewhere, or not there. */
static void
take_path(const char *path, const char *data)
{
	size_t length = strlen(data);
	char name[NAME_MAX + 1];

	if (path[0] == '/')
	{
		if (strncmp(path, data, length) != 0 || path[length] != '/')
			return;
		path += length;
	}
	while (path[0] == '/' || (path[0] == '.' && path[1] == '/'))
		path++;
	length = strcspn(path, "/");
	if (length == 0 || length > NAME_MAX)
		return;
	memcpy(name, path, length);
	name[length] = '\0';
	if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || pgr_own_files_is_data_directory(name) ||
		!pgr_file_exists(name) || pgr_text_is_among(name, (const char *const *) named, n_named) || n_named == NAMED_MAX)
		return;
	named[n_named++] = strdup(name);
}

/* Notes a path as it is written, and also where its links lead. */
static void
take(const char *path)
{
	char data[PATH_MAX], real[PATH_MAX];

	take_path(path, DataDir);
	if (realpath(".", data) == NULL)
		return;
	take_path(path, data);
	if (realpath(path, real) != NULL)
		take_path(real, data);
}

/* A path, a list of them, or a command with some in it. */
static void
take_all_in(const char *value)
{
	char *copy = strdup(value);
	char *rest;

	take(value);
	for (char *word = copy == NULL ? NULL : strtok_r(copy, " \t\n'\",;|&<>()=:", &rest); word != NULL;
		 word = strtok_r(NULL, " \t\n'\",;|&<>()=:", &rest))
		take(word);
	free(copy);
}

static void take_file(const char *path, int depth);

/* A relative name is relative to the file that includes it. */
static void
take_included(const char *file, const char *name, int depth)
{
	char path[MAXPGPATH];
	const char *slash = strrchr(file, '/');

	if (name[0] == '/' || slash == NULL)
		strlcpy(path, name, sizeof(path));
	else
		snprintf(path, sizeof(path), "%.*s/%s", (int) (slash - file), file, name);
	take_file(path, depth + 1);
}

/*
 * "@x", or @"x y", in files for authentication.  In a setting's value it is no
 * file's name, or it would do no harm that the file stays.
 */
static void
take_listed(const char *file, const char *line, int depth)
{
	for (const char *at = strchr(line, '@'); at != NULL; at = strchr(at + 1, '@'))
	{
		const char *name = at[1] == '"' ? at + 2 : at + 1;
		char path[MAXPGPATH];

		if (at > line && strchr(" \t,", at[-1]) == NULL)
			continue;
		strlcpy(path, name, sizeof(path));
		path[strcspn(path, at[1] == '"' ? "\"" : " \t,")] = '\0';
		if (path[0] != '\0')
			take_included(file, path, depth);
	}
}

/* "include 'x'", also with an equals sign, in any configuration file. */
static void
take_line(const char *file, char *line, int depth)
{
	char *name, *end;

	line += strspn(line, " \t");
	if (pg_strncasecmp(line, "include", 7) != 0)
	{
		if (line[0] != '#')
			take_listed(file, line, depth);
		return;
	}
	name = line + strcspn(line, " \t=");
	name += strspn(name, " \t=");
	end = name[0] == '\'' || name[0] == '"' ? strchr(name + 1, name[0]) : name + strcspn(name, " \t#");
	if (name[0] == '\'' || name[0] == '"')
		name++;
	if (end != NULL)
		*end = '\0';
	take_included(file, name, depth);
}

/* Notes a configuration file and what it includes, or a directory of such files. */
static void
take_file(const char *path, int depth)
{
	char *text, *rest;

	take(path);
	if (depth > INCLUDE_DEPTH)
		return;
	text = rest = pgr_file_read(path, FILE_LIMIT, NULL);
	if (text == NULL)
		pgr_file_foreach (entry, path, NULL)
			if (fnmatch("?*.conf", entry.name, 0) == 0)
				take_file(entry.path, depth);
	for (char *line = NULL; rest != NULL && (line = strsep(&rest, "\r\n")) != NULL;)
		take_line(path, line, depth);
	free(text);
}

static void
take_setting(const char *name, void (*take_value)(const char *value))
{
	const char *value = GetConfigOption(name, true, false);

	if (value != NULL && value[0] != '\0')
		take_value(value);
}

static void
take_top_file(const char *path)
{
	take_file(path, 0);
}

void
pgr_own_files_find(void)
{
	static const char *const links[] = {"pg_tblspc", PGR_REWIND_DIRECTORY "/pg_tblspc",
										PGR_CLONE_DIRECTORY "/pg_tblspc"};
	static const char *const files[] = {"config_file", "hba_file", "ident_file"};
	static const char *const others[] = {"ssl_cert_file",
										 "ssl_key_file",
										 "ssl_ca_file",
										 "ssl_crl_file",
										 "ssl_crl_dir",
										 "ssl_dh_params_file",
										 "ssl_passphrase_command",
										 "krb_server_keyfile",
										 "log_directory",
										 "external_pid_file",
										 "unix_socket_directories",
										 "archive_command",
										 "archive_cleanup_command",
										 "restore_command",
										 "recovery_end_command",
										 "pg_replica.secret_file",
										 "pg_replica.passfile",
										 "pg_replica.conninfo_options",
										 "pg_replica.other_cluster",
										 "pg_replica.health_check_command",
										 "pg_replica.role_change_command",
										 "pg_replica.clone_command",
										 "pg_replica.trace_file"};

	while (n_named > 0)
		free(named[--n_named]);
	for (size_t i = 0; i < lengthof(files); i++)
		take_setting(files[i], take_top_file);
	/* A tablespace inside the data directory is moved with the other tablespaces. */
	for (size_t i = 0; i < lengthof(links); i++)
		pgr_file_foreach (link, links[i], NULL)
			take(link.path);
	for (size_t i = 0; i < lengthof(others); i++)
		take_setting(others[i], take_all_in);
}

bool
pgr_is_own_file(const char *name)
{
	static const char *const always[] = {
		"postgresql.conf",			"pg_hba.conf",		"pg_ident.conf",		"postgresql.auto.conf",
		"postgresql.auto.conf.tmp", "postmaster.pid",	"postmaster.opts",		"standby.signal",
		"recovery.signal",			"current_logfiles", "current_logfiles.tmp", "lost+found"};
	const char *logs = GetConfigOption("log_directory", true, false);

	/*
	 * The source's logs are its own, also where this server has none yet.  Hidden
	 * files are of a person or a program on this machine.
	 */
	return pgr_text_is_among(name, always, lengthof(always)) || strncmp(name, "pg_replica.", 11) == 0 ||
		   strncmp(name, ".s.PGSQL.", 9) == 0 || (logs != NULL && strcmp(name, logs) == 0) ||
		   ((name[0] == '.' || pgr_text_is_among(name, (const char *const *) named, n_named)) && pgr_file_exists(name));
}
