/*
 * swap_test.c
 *		After a rewind and after a clone a data directory has what the source
 *		has, and the node's own files as they were.
 *
 * A plain program: it links rejoin/swap_data.c and rejoin/own_files.c, plays
 * pg_rewind and pg_basebackup, and needs no server.  See run.sh beside it.
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "common/file_perm.h"
#include "miscadmin.h"
#include "utils/guc.h"

#include "base/files.h"
#include "check.h"
#include "rejoin/own_files.h"
#include "rejoin/tablespaces.h"
#include "rejoin/work.h"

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

bool
pgr_progress_failed_to(const char *what, const char *path)
{
	printf("could not %s \"%s\": %s\n", what, path, strerror(errno));
	return false;
}

bool
pgr_tablespaces_remove_old_data(void)
{
	return true;
}

/* Makes the directories of the path, and the file with this content. */
/* They include one file by its name, and one by its whole path. */
static const char *
access_rules(void)
{
	static char rules[2 * MAXPGPATH];

	snprintf(rules, sizeof(rules), "host all @guests 10.0.0.0/8 md5\nhost all nobody,@\"%s/admins\" 10.0.0.0/8 md5\n",
			 DataDir);
	return rules;
}

static void
put(const char *path, const char *content)
{
	char directory[MAXPGPATH];
	FILE *file;

	strlcpy(directory, path, sizeof(directory));
	for (char *at = strchr(directory, '/'); at != NULL; at = strchr(at + 1, '/'))
	{
		*at = '\0';
		(void) mkdir(directory, S_IRWXU);
		*at = '/';
	}
	file = fopen(path, "w");
	if (file == NULL)
		abort();
	fputs(content, file);
	fclose(file);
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

	printf("%s\n", after);
	for (size_t i = 0; i < lengthof(owned); i++)
		if (strcmp(owned[i], "node.conf") != 0 && strcmp(owned[i], "access.conf") != 0)
			HAS(owned[i], "own");
	for (size_t i = 0; i < lengthof(replaced); i++)
		HAS(replaced[i], "new");
	HAS("access.conf", access_rules());
	HAS("disk/1", "new");
	HAS("new\nname", "new");
	HAS("backup.sh", "only here");
	HAS("orioledb_data/gone", "nothing");
	HAS("pg_wal/000000010000000000000002", "nothing");
	CHECK_OR_SAY(lstat("elsewhere", &status) == 0 && S_ISLNK(status.st_mode), " after %s", after);
	CHECK_OR_SAY(!pgr_file_exists("pg_wal/" PGR_REWIND_DIRECTORY) && !pgr_file_exists("pg_wal/" PGR_CLONE_DIRECTORY),
				 " after %s", after);
}

/* Red Hat's units look for the directory before they start a server, which is to go on with the work. */
static void
is_startable(const char *in_the_middle_of)
{
	struct stat status;

	CHECK_OR_SAY(stat("base", &status) == 0 && S_ISDIR(status.st_mode), " in the middle of %s", in_the_middle_of);
	CHECK_OR_SAY(!pgr_file_exists(PGR_FIRST_DATABASE), " in the middle of %s", in_the_middle_of);
	HAS("PG_VERSION", "old");
	HAS("global/pg_control", "old");
}

static void
rewinds(void)
{
	make_node();
	/* Ended in the middle, it is begun again. */
	for (int i = 0; i < 2; i++)
		CHECK_OR_SAY(pgr_swap_out_of_data_directory(PGR_REWIND_DIRECTORY), " the %dth time", i + 1);
	is_startable("a rewind");
	HAS(PGR_REWIND_DIRECTORY "/base/1/1", "old");
	HAS(PGR_REWIND_DIRECTORY "/global/pg_control", "old");
	HAS(PGR_REWIND_DIRECTORY "/pg_wal/000000010000000000000002", "old");
	CHECK_OR_SAY(!pgr_file_exists(PGR_REWIND_DIRECTORY "/pg_wal/dump.sql"), ": pg_rewind would remove it");
	(void) unlink(PGR_REWIND_DIRECTORY "/pg_wal/000000010000000000000002");
	make_copy(PGR_REWIND_DIRECTORY);
	for (int i = 0; i < 2; i++)
		CHECK_OR_SAY(pgr_swap_into_data_directory(PGR_REWIND_DIRECTORY), " the %dth time", i + 1);
	CHECK_OR_SAY(pgr_file_tree_remove(PGR_REWIND_DIRECTORY), ": %s", strerror(errno));
	is_as_it_should_be("a rewind");
}

/* The directories that were synced when nothing was in them but what stays. */
static bool wal_is_synced;
static bool global_is_synced;

int __real_fsync(int fd);
int __wrap_fsync(int fd);

static bool
is_open_at(int fd, const char *path)
{
	struct stat one, other;

	return fstat(fd, &one) == 0 && stat(path, &other) == 0 && one.st_dev == other.st_dev && one.st_ino == other.st_ino;
}

int
__wrap_fsync(int fd)
{
	wal_is_synced = wal_is_synced || (is_open_at(fd, "pg_wal") && !pgr_file_exists("pg_wal/archive_status"));
	global_is_synced = global_is_synced || (is_open_at(fd, "global") && !pgr_file_exists("global/1"));
	return __real_fsync(fd);
}

static void
clones(void)
{
	char target[MAXPGPATH];

	make_node();
	put("pg_wal/" PGR_CLONE_DIRECTORY "/x", "");
	(void) mkdir(PGR_CLONE_DIRECTORY, S_IRWXU);
	snprintf(target, sizeof(target), "%s/pg_wal/" PGR_CLONE_DIRECTORY, DataDir);
	if (symlink(target, PGR_CLONE_DIRECTORY "/pg_wal") != 0)
		abort();
	make_copy(PGR_CLONE_DIRECTORY);
	wal_is_synced = global_is_synced = false;
	for (int i = 0; i < 2; i++)
		CHECK_OR_SAY(pgr_swap_remove_old_data(), " the %dth time", i + 1);
	CHECK_OR_SAY(wal_is_synced && global_is_synced, ": what was removed may be back after a power failure");
	is_startable("a clone");
	for (int i = 0; i < 2; i++)
		CHECK_OR_SAY(pgr_swap_into_data_directory(PGR_CLONE_DIRECTORY), " the %dth time", i + 1);
	CHECK_OR_SAY(pgr_file_tree_remove(PGR_CLONE_DIRECTORY), ": %s", strerror(errno));
	is_as_it_should_be("a clone");
}

static void
modes_are_those_of_the_data_directory(void)
{
	struct stat status;

	(void) chmod("orioledb_data/1", S_IRUSR | S_IWUSR);
	SetDataDirectoryCreatePerm(S_IRWXU | S_IRGRP | S_IXGRP);
	CHECK_OR_SAY(pgr_file_tree_set_modes("orioledb_data"), ": %s", strerror(errno));
	CHECK_OR_SAY(stat("orioledb_data/1", &status) == 0 && (status.st_mode & 0777) == 0640, ": %o", status.st_mode);
	CHECK_OR_SAY(stat("orioledb_data", &status) == 0 && (status.st_mode & 0777) == 0750, ": %o", status.st_mode);
	CHECK_OR_SAY(pgr_file_write("standby.signal", "", 0) && stat("standby.signal", &status) == 0 &&
					 (status.st_mode & 0777) == 0640,
				 ": %o", status.st_mode);
	SetDataDirectoryCreatePerm(S_IRWXU);
	CHECK_OR_SAY(pgr_file_tree_set_modes("orioledb_data") && stat("orioledb_data/1", &status) == 0 &&
					 (status.st_mode & 0777) == 0600,
				 ": %o", status.st_mode);
}

int
main(int argc, char **argv)
{
	char data[MAXPGPATH];

	snprintf(data, sizeof(data), "%s/a data directory", argv[1]);
	DataDir = data;
	(void) umask(0);
	if (mkdir(data, S_IRWXU) != 0 || chdir(data) != 0)
		abort();
	rewinds();
	clones();
	modes_are_those_of_the_data_directory();
	return verdict("swap_test");
}
