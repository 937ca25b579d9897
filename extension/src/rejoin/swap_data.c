/*
 * rejoin/swap_data.c
 *		Moving the data of a data directory out and in, and not the node's own files.
 *
 * For a rewind only what Postgres makes is moved out: pg_rewind brings
 * everything else from the source as a whole.  What comes in takes the place of
 * what has its name here.  What the source does not have stays.
 *
 * A directory is renamed as a whole, except "global": its pg_control must be
 * readable in the data directory at every moment, or the postmaster could
 * not come as far as to go on with the work.  It is copied out and renamed in,
 * last of all.  In the place of "base" an empty directory stays: the units of
 * Red Hat's packages start no server without it.
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog_internal.h"
#include "common/file_perm.h"

#include "base/files.h"
#include "rejoin/own_files.h"
#include "rejoin/tablespaces.h"
#include "rejoin/work.h"

/* Files at the top that Postgres makes for a start. */
static const char *const data_files[] = {"backup_label", "backup_manifest", "tablespace_map", "backup_label.old",
										 "tablespace_map.old"};

static bool
is_symlink(const char *path)
{
	struct stat status;

	return lstat(path, &status) == 0 && S_ISLNK(status.st_mode);
}

static bool
is_directory(const char *path)
{
	struct stat status;

	return stat(path, &status) == 0 && S_ISDIR(status.st_mode);
}

static bool
remove_entry(const char *directory, const char *name, void *argument)
{
	char path[MAXPGPATH];

	/* Where a link points, or something is mounted, may be the top of a file system. */
	if (strcmp(name, "lost+found") == 0)
		return true;
	snprintf(path, sizeof(path), "%s/%s", directory, name);
	return pgr_file_tree_remove(path) || pgr_progress_failed_to("remove", path);
}

/* The directory stays, with what is mounted there, and "from" as well: so this can be repeated. */
static bool
copy_content(const char *from, const char *to)
{
	char path[MAXPGPATH];

	snprintf(path, sizeof(path), "%s/.", to);
	if (!pgr_file_exists(path) && mkdir(to, pg_dir_create_mode) != 0)
		return pgr_progress_failed_to("make directory", to);
	if (!pgr_file_each_in(path, remove_entry, NULL))
		return pgr_progress_failed_to("empty", to);
	return (pgr_file_tree_copy(from, path) && pgr_file_tree_fsync(path)) || pgr_progress_failed_to("copy", from);
}

/* An absent source has moved already. */
static bool
move(const char *from, const char *to)
{
	if (!pgr_file_exists(from))
		return true;
	if (rename(from, to) == 0)
		return true;
	/* One of them is a file system of its own. */
	if (errno == EBUSY || errno == EXDEV)
		return copy_content(from, to);
	return pgr_progress_failed_to("move", from);
}

typedef struct Move
{
	const char *to;
	bool (*is_wanted)(const char *name);
} Move;

static bool
is_not_control(const char *name)
{
	return strcmp(name, "pg_control") != 0;
}

static bool
move_entry(const char *directory, const char *name, void *argument)
{
	const Move *moving = argument;
	char from[MAXPGPATH], to[MAXPGPATH];

	if (!moving->is_wanted(name))
		return true;
	snprintf(from, sizeof(from), "%s/%s", directory, name);
	snprintf(to, sizeof(to), "%s/%s", moving->to, name);
	if (rename(from, to) != 0)
		return pgr_progress_failed_to("move", from);
	return true;
}

static bool
move_entries(const char *from, const char *to, bool (*is_wanted)(const char *))
{
	Move moving = {to, is_wanted};

	if (!pgr_file_each_in(from, move_entry, &moving))
		return pgr_progress_failed_to("move what is in", from);
	if (!pgr_file_fsync(to) || !pgr_file_fsync(from))
		return pgr_progress_failed_to("fsync", from);
	return true;
}

static bool
make_directory(const char *path)
{
	struct stat status;

	/* pg_rewind and the server want the permissions of the data directory. */
	if (stat(".", &status) != 0)
		return pgr_progress_failed_to("examine", ".");
	if (mkdir(path, S_IRWXU) != 0 && errno != EEXIST)
		return pgr_progress_failed_to("make directory", path);
	if (chmod(path, status.st_mode & 07777) != 0)
		return pgr_progress_failed_to("set permissions of", path);
	return true;
}

/*
 * It may be a file system of its own, so the WAL moves into a directory inside of
 * it, to which the other directory gets a link.  What an operator keeps there stays:
 * pg_rewind would remove what the source does not have.
 */
static bool
move_wal_aside(const char *directory)
{
	char target[PATH_MAX];
	char inner[PATH_MAX + 32];
	char path[MAXPGPATH];

	snprintf(path, sizeof(path), "%s/%s", directory, XLOGDIR);
	if (realpath(XLOGDIR, target) == NULL)
		return pgr_progress_failed_to("examine", XLOGDIR);
	snprintf(inner, sizeof(inner), "%s/%s", target, PGR_REWIND_DIRECTORY);
	if (!make_directory(inner))
		return false;
	if (!pgr_file_exists(path) && symlink(inner, path) != 0)
		return pgr_progress_failed_to("link", path);
	return move_entries(target, inner, pgr_own_files_is_wal_entry);
}

static bool
copy_into(const char *directory, const char *name)
{
	char temporary[MAXPGPATH], path[MAXPGPATH];

	snprintf(path, sizeof(path), "%s/%s", directory, name);
	snprintf(temporary, sizeof(temporary), "%s.new", path);
	if (!pgr_file_copy(name, temporary) || rename(temporary, path) != 0)
		return pgr_progress_failed_to("copy", name);
	return true;
}

static bool
is_moved_as_a_whole(const char *name)
{
	return pgr_own_files_is_data_directory(name) && strcmp(name, "global") != 0 && strcmp(name, XLOGDIR) != 0;
}

static bool
move_directory_out(const char *directory, const char *name, void *argument)
{
	char path[MAXPGPATH];
	bool is_base = strcmp(name, "base") == 0;

	snprintf(path, sizeof(path), "%s/%s", (const char *) argument, name);
	if (!is_moved_as_a_whole(name) || (is_base && !pgr_file_exists(PGR_FIRST_DATABASE)))
		return true;
	return move(name, path) && (!is_base || make_directory(name));
}

bool
pgr_swap_out_of_data_directory(const char *to)
{
	char path[MAXPGPATH];

	snprintf(path, sizeof(path), "%s/global", to);
	if (!make_directory(to) || !make_directory(path) || !copy_into(to, "PG_VERSION") ||
		!copy_into(to, XLOG_CONTROL_FILE) || !move_entries("global", path, is_not_control) || !move_wal_aside(to) ||
		!pgr_file_each_in(".", move_directory_out, unconstify(char *, to)))
		return false;
	for (size_t i = 0; i < lengthof(data_files); i++)
	{
		snprintf(path, sizeof(path), "%s/%s", to, data_files[i]);
		if (!move(data_files[i], path))
			return false;
	}
	if (!pgr_file_fsync(to) || !pgr_file_fsync("."))
		return pgr_progress_failed_to("fsync", to);
	return true;
}

/*
 * The other side has a link to the same directory (rewind), or to one inside of
 * it (clone).  Only where there was none here, it has the directory itself.
 */
static bool
return_wal(const char *from)
{
	char path[MAXPGPATH];
	char inner[PATH_MAX], outer[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", from, XLOGDIR);
	if (!pgr_file_exists(XLOGDIR))
		return move(path, XLOGDIR);
	if (!pgr_file_exists(path))
		return true;
	if (realpath(XLOGDIR, outer) == NULL)
		return pgr_progress_failed_to("examine", XLOGDIR);
	if (realpath(path, inner) != NULL && strcmp(inner, outer) != 0)
	{
		/* What else the source has there is its operator's. */
		if (!move_entries(inner, outer, pgr_own_files_is_wal_entry))
			return false;
		if (!pgr_file_tree_remove(inner))
			return pgr_progress_failed_to("remove", inner);
	}
	if (unlink(path) != 0 && errno != ENOENT)
		return pgr_progress_failed_to("remove", path);
	return true;
}

/*
 * What had the name until now goes with the directory that the new one comes
 * from.  Where this node has such a directory on another disk, it stays there.
 */
static bool
replace(const char *from, const char *path, const char *name)
{
	char old[MAXPGPATH];

	if (is_symlink(name) && is_directory(name) && is_directory(path))
		return copy_content(path, name);
	snprintf(old, sizeof(old), "%s/pg_replica.old", from);
	if (!pgr_file_tree_remove(old))
		return pgr_progress_failed_to("remove", old);
	if (pgr_file_exists(name) && rename(name, old) != 0 && errno != EBUSY)
		return pgr_progress_failed_to("move", name);
	return move(path, name);
}

/* Everything that the source has, but its pg_control, which comes last, and what is a node's own. */
static bool
take_over(const char *from, const char *name, void *argument)
{
	char path[MAXPGPATH];

	snprintf(path, sizeof(path), "%s/%s", from, name);
	if (is_moved_as_a_whole(name))
		return move(path, name);
	return pgr_own_files_is_data_directory(name) || strcmp(name, "PG_VERSION") == 0 || pgr_is_own_file(name) ||
		   replace(from, path, name);
}

bool
pgr_swap_into_data_directory(const char *from)
{
	char path[MAXPGPATH];

	pgr_own_files_find();
	if (!return_wal(from) || !pgr_file_each_in(from, take_over, NULL))
		return false;
	snprintf(path, sizeof(path), "%s/global", from);
	if (pgr_file_exists(path) && !move_entries(path, "global", is_not_control))
		return false;
	if (!pgr_file_fsync("."))
		return pgr_progress_failed_to("fsync", ".");
	snprintf(path, sizeof(path), "%s/PG_VERSION", from);
	if (!move(path, "PG_VERSION"))
		return false;
	snprintf(path, sizeof(path), "%s/%s", from, XLOG_CONTROL_FILE);
	if (!move(path, XLOG_CONTROL_FILE))
		return false;
	if (!pgr_file_fsync("global") || !pgr_file_fsync("."))
		return pgr_progress_failed_to("fsync", "global");
	return true;
}

/*
 * Postgres's own, but pg_control, and what an operator keeps in pg_wal.  There the
 * new WAL waits in a directory, and perhaps that of an unfinished rewind.
 */
static bool
remove_old_wal(const char *directory, const char *name, void *argument)
{
	return (!pgr_own_files_is_wal_entry(name) && strcmp(name, PGR_REWIND_DIRECTORY) != 0) ||
		   remove_entry(directory, name, argument);
}

static bool
remove_but_control(const char *directory, const char *name, void *argument)
{
	return !is_not_control(name) || remove_entry(directory, name, argument);
}

/* The copy has a directory where there is a symbolic link.  Where something is mounted, an empty one stays. */
static bool
remove_old_directory(const char *directory, const char *name, void *argument)
{
	char path[MAXPGPATH];

	if (!is_moved_as_a_whole(name))
		return true;
	snprintf(path, sizeof(path), "%s/.", name);
	if (is_directory(name) && !pgr_file_each_in(path, remove_entry, NULL))
		return pgr_progress_failed_to("empty", name);
	if ((is_symlink(name) ? unlink(name) : rmdir(name)) != 0 && errno != EBUSY)
		return pgr_progress_failed_to("remove", name);
	return strcmp(name, "base") != 0 || make_directory(name);
}

bool
pgr_swap_remove_old_data(void)
{
	/* The links say where there is some. */
	if (!pgr_tablespaces_remove_old_data() || !pgr_file_each_in(".", remove_old_directory, NULL))
		return false;
	for (size_t i = 0; i < lengthof(data_files); i++)
		if (!pgr_file_tree_remove(data_files[i]))
			return pgr_progress_failed_to("remove", data_files[i]);
	/* What comes back after a power failure would be in the way of what moves in. */
	if (pgr_file_exists(XLOGDIR "/.") && (!pgr_file_each_in(XLOGDIR, remove_old_wal, NULL) || !pgr_file_fsync(XLOGDIR)))
		return pgr_progress_failed_to("empty", XLOGDIR);
	if (!pgr_file_each_in("global", remove_but_control, NULL) || !pgr_file_fsync("global"))
		return pgr_progress_failed_to("empty", "global");
	if (!pgr_file_tree_remove(PGR_REWIND_DIRECTORY))
		return pgr_progress_failed_to("remove", PGR_REWIND_DIRECTORY);
	if (!pgr_file_fsync("."))
		return pgr_progress_failed_to("fsync", ".");
	return true;
}
