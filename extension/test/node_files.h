/*
 * node_files.h
 *		A node's data directory before a rewind or clone, the source's copy, and
 *		what has to be there afterwards.  For killed_test.c.
 */
#ifndef PGR_NODE_FILES_H
#define PGR_NODE_FILES_H

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "miscadmin.h"
#include "utils/guc.h"

#include "base/files.h"
#include "check.h"
#include "rejoin/work.h"

#define PGR_REWIND_DIRECTORY "pg_replica.rewind"

char *DataDir;

/* Stand-ins for the rest of the host and for the server. */
static const struct
{
	const char *name;
	const char *value; /* below the data directory, if it begins with a slash */
} settings[] = {{"config_file", "/node.conf"},
				{"hba_file", "/access.conf"},
				{"ident_file", "/pg_ident.conf"},
				{"ssl_cert_file", "server.crt"},
				{"ssl_key_file", "keys/server.key"},
				{"ssl_ca_file", "ca.crt"},
				{"restore_command", "./fetch.sh %f %p"},
				{"pg_replica.conninfo_options", "sslmode=verify-full sslcert='client.crt' sslkey=client.key"},
				{"log_directory", "log"},
				{"archive_mode", "on"},
				{"archive_command", "test ! -f archive/%f && cp %p archive/%f"}};

const char *
GetConfigOption(const char *name, bool missing_ok, bool restrict_privileged)
{
	static char path[MAXPGPATH];

	for (size_t i = 0; i < lengthof(settings); i++)
		if (strcmp(settings[i].name, name) == 0)
		{
			snprintf(path, sizeof(path), "%s%s", settings[i].value[0] == '/' ? DataDir : "", settings[i].value);
			return path;
		}
	return NULL;
}

/* They include one file by its name, and one by its whole path. */
static const char *
access_rules(void)
{
	static char rules[2 * MAXPGPATH];

	snprintf(rules, sizeof(rules), "host all @guests 10.0.0.0/8 md5\nhost all nobody,@\"%s/admins\" 10.0.0.0/8 md5\n",
			 DataDir);
	return rules;
}

/* Makes the directories of the path, and the file with this content. */
static void
put(const char *path, const char *content)
{
	char directory[MAXPGPATH];
	int fd;

	strlcpy(directory, path, sizeof(directory));
	for (char *at = strchr(directory, '/'); at != NULL; at = strchr(at + 1, '/'))
	{
		*at = '\0';
		if (!pgr_file_exists(directory))
			(void) mkdir(directory, S_IRWXU);
		*at = '/';
	}
	fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, S_IRUSR | S_IWUSR);
	if (fd < 0 || write(fd, content, strlen(content)) < 0)
		abort();
	close(fd);
}

#define HAS(path, content)                                                                                       \
	do                                                                                                           \
	{                                                                                                            \
		char *text = pgr_file_read(path, 1000, NULL);                                                            \
		CHECK_OR_SAY(strcmp(text == NULL ? "nothing" : text, content) == 0, ": %s has \"%s\", not \"%s\"", path, \
					 text == NULL ? "nothing" : text, content);                                                  \
		free(text);                                                                                              \
	} while (0)

static const char *const owned[] = {"node.conf",
									"conf.d/10.conf",
									"only comments.conf",
									"pg_hba.conf",
									"access.conf",
									"admins",
									"guests",
									"server.crt",
									"ca.crt",
									"client.crt",
									"client.key",
									"fetch.sh",
									"keys/server.key",
									"vault/real.key",
									"log/today",
									"archive/000000010000000000000001",
									"postgresql.auto.conf",
									"pg_replica.identity",
									".pgpass",
									"pg_wal/dump.sql",
									"pg_wal/archive/000000010000000000000001.gz",
									"pg_wal/lost+found/x"};

static const char *const replaced[] = {"base/1/1",
									   "global/1",
									   "global/pg_control",
									   "PG_VERSION",
									   "pg_xact/0000",
									   "pg_wal/000000010000000000000001",
									   "pg_wal/archive_status/000000010000000000000001.done",
									   "orioledb_data/1",
									   "orioledb_data/deep/er/1",
									   "a file",
									   "elsewhere/1"};

static void
make_node(void)
{
	for (size_t i = 0; i < lengthof(owned); i++)
		put(owned[i], "own");
	for (size_t i = 0; i < lengthof(replaced); i++)
		put(replaced[i], "old");
	put("node.conf", "# include 'not this one'\ninclude_dir = 'conf.d'\ninclude 'only comments.conf' # really\n");
	put("access.conf", access_rules());
	put("orioledb_data/gone", "old");
	put("pg_wal/000000010000000000000002", "old");
	put("backup.sh", "only here");
	put("disk/1", "old");
	(void) chmod("orioledb_data/deep", S_IRUSR | S_IXUSR);
	/* A key behind a link, and an extension's directory on another disk. */
	(void) unlink("keys/server.key");
	(void) pgr_file_tree_remove("elsewhere");
	if (symlink("../vault/real.key", "keys/server.key") != 0 || symlink("disk", "elsewhere") != 0)
		abort();
}

/* Makes a copy as Postgres's programs leave it: the source, too, has all files that a node may call its own. */
static void
make_copy(const char *directory)
{
	char path[MAXPGPATH];

	for (size_t i = 0; i < lengthof(owned) + lengthof(replaced); i++)
	{
		snprintf(path, sizeof(path), "%s/%s", directory,
				 i < lengthof(owned) ? owned[i] : replaced[i - lengthof(owned)]);
		put(path, "new");
	}
	snprintf(path, sizeof(path), "%s/new\nname", directory);
	put(path, "new");
}

static void
is_as_it_should_be(const char *after)
{
	struct stat status;

	for (size_t i = 0; i < lengthof(owned); i++)
		if (strcmp(owned[i], "node.conf") != 0 && strcmp(owned[i], "access.conf") != 0)
			HAS(owned[i], "own");
	for (size_t i = 0; i < lengthof(replaced); i++)
		HAS(replaced[i], strcmp(replaced[i], "elsewhere/1") == 0 ? "old" : "new");
	HAS("access.conf", access_rules());
	HAS("disk/1", "old");
	HAS("new\nname", "new");
	HAS("backup.sh", "only here");
	HAS("orioledb_data/gone", "nothing");
	HAS("pg_wal/000000010000000000000002", "nothing");
	CHECK_OR_SAY(lstat("elsewhere", &status) == 0 && S_ISLNK(status.st_mode), " after %s", after);
	CHECK_OR_SAY(!pgr_file_exists("pg_wal/" PGR_REWIND_DIRECTORY) && !pgr_file_exists("pg_wal/" PGR_CLONE_DIRECTORY),
				 " after %s", after);
}

#endif /* PGR_NODE_FILES_H */
