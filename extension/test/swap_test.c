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

#include "base/files.h"
#include "check.h"
#include "node_files.h"
#include "rejoin/own_files.h"
#include "rejoin/tablespaces.h"
#include "rejoin/work.h"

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
