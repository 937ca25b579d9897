/*
 * rejoin/swap_data.c
 *		Moving the data of a data directory out and in, and not the node's own files.
 *
 * For a rewind only what Postgres makes is moved out: pg_rewind brings everything else from the source
 * as a whole.  An entry that comes in replaces the one of the same name.  Entries that the source does
 * not have stay.
 *
 * A directory is renamed as a whole, except "global": its pg_control must be
 * readable in the data directory at every moment, or the postmaster could
 * not come as far as to go on with the work.  It is copied out and renamed in,
 * last of all.  In the place of "base" an empty directory stays: the units of
 * Red Hat's packages start no server without it.
 */
#include "postgres.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog_internal.h"
#include "common/file_perm.h"

#include "base/files.h"
#include "base/text.h"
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

/* Removes the wanted entries of a directory; with NULL all of them. */
static bool
remove_entries(const char *directory, bool (*is_wanted)(const char *name))
{
	bool good = true;

	/* A link may point to the top of a file system, or one may be mounted here: lost+found stays. */
	pgr_file_foreach (entry, directory, &good)
		if (strcmp(entry.name, "lost+found") != 0 && (is_wanted == NULL || is_wanted(entry.name)))
			good = pgr_file_tree_remove(entry.path) || pgr_progress_failed_to("remove", entry.path);
	return good;
}

/* The directory stays, with what is mounted there, and "from" as well: so this can be repeated. */
static bool
copy_content(const char *from, const char *to)
{
	char *path = pgr_sprintf("%s/.", to);

	if (!pgr_file_exists(path) && mkdir(to, pg_dir_create_mode) != 0)
		return pgr_progress_failed_to("make directory", to);
	if (!remove_entries(path, NULL))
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

static bool
is_not_control(const char *name)
{
	return strcmp(name, "pg_control") != 0;
}

static bool
move_entries(const char *from, const char *to, bool (*is_wanted)(const char *))
{
	bool good = true;

	pgr_file_foreach (entry, from, &good)
		if (is_wanted(entry.name) && rename(entry.path, pgr_sprintf("%s/%s", to, entry.name)) != 0)
			good = pgr_progress_failed_to("move", entry.path);
	if (!good)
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
 * It may be a file system of its own, so the WAL moves into a directory inside of it,
 * to which the other directory gets a link.  An operator's files stay in pg_wal:
 * pg_rewind would remove what the source does not have.
 */
static bool
move_wal_aside(const char *directory)
{
	char target[PATH_MAX];
	char inner[PATH_MAX + 32];
	char *path = pgr_sprintf("%s/%s", directory, XLOGDIR);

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
	char *path = pgr_sprintf("%s/%s", directory, name);
	char *temporary = pgr_sprintf("%s.new", path);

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
move_directory_out(const char *name, const char *to)
{
	char *path = pgr_sprintf("%s/%s", to, name);
	bool is_base = strcmp(name, "base") == 0;

	if (!is_moved_as_a_whole(name) || (is_base && !pgr_file_exists(PGR_FIRST_DATABASE)))
		return true;
	if (!is_base)
		return move(name, path);
	/* In one step where the file system can, so that "base" is never missing. */
	if (make_directory(path) && renameat2(AT_FDCWD, name, AT_FDCWD, path, RENAME_EXCHANGE) == 0)
		return true;
	(void) rmdir(path);
	return move(name, path) && make_directory(name);
}

bool
pgr_swap_out_of_data_directory(const char *to)
{
	char *path = pgr_sprintf("%s/global", to);
	bool good;

	good = make_directory(to) && make_directory(path) && copy_into(to, "PG_VERSION") &&
		   copy_into(to, XLOG_CONTROL_FILE) && move_entries("global", path, is_not_control) && move_wal_aside(to);
	pgr_file_foreach (entry, ".", &good)
		good = move_directory_out(entry.name, to);
	if (!good)
		return false;
	for (size_t i = 0; i < lengthof(data_files); i++)
		if (!move(data_files[i], pgr_sprintf("%s/%s", to, data_files[i])))
			return false;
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
	char *path = pgr_sprintf("%s/%s", from, XLOGDIR);
	char inner[PATH_MAX], outer[PATH_MAX];

	if (!pgr_file_exists(XLOGDIR))
		return move(path, XLOGDIR);
	if (!pgr_file_exists(path))
		return true;
	if (realpath(XLOGDIR, outer) == NULL)
		return pgr_progress_failed_to("examine", XLOGDIR);
	if (realpath(path, inner) != NULL && strcmp(inner, outer) != 0)
	{
		/* Other files in the source's pg_wal belong to its operator, and are not taken. */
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
 * The old entry of this name moves into "from", and is removed with it.  If the old
 * one is a link to a directory on another disk, the new content is copied there.
 */
static bool
replace(const char *from, const char *path, const char *name)
{
	char *old = pgr_sprintf("%s/pg_replica.old", from);

	if (is_symlink(name) && is_directory(name) && is_directory(path))
		return copy_content(path, name);
	if (!pgr_file_tree_remove(old))
		return pgr_progress_failed_to("remove", old);
	if (pgr_file_exists(name) && rename(name, old) != 0 && errno != EBUSY)
		return pgr_progress_failed_to("move", name);
	return move(path, name);
}

/* Moves one entry of the new data in.  global, pg_wal and PG_VERSION come elsewhere; a node's own files stay. */
static bool
take_over(const char *from, const char *path, const char *name)
{
	if (is_moved_as_a_whole(name))
		return move(path, name);
	return pgr_own_files_is_data_directory(name) || strcmp(name, "PG_VERSION") == 0 || pgr_is_own_file(name) ||
		   replace(from, path, name);
}

bool
pgr_swap_into_data_directory(const char *from)
{
	char *path = pgr_sprintf("%s/global", from);
	bool good;

	pgr_own_files_find();
	good = return_wal(from);
	pgr_file_foreach (entry, from, &good)
		good = take_over(from, entry.path, entry.name);
	if (!good)
		return false;
	if (pgr_file_exists(path) && !move_entries(path, "global", is_not_control))
		return false;
	if (!pgr_file_fsync("."))
		return pgr_progress_failed_to("fsync", ".");
	if (!move(pgr_sprintf("%s/PG_VERSION", from), "PG_VERSION"))
		return false;
	if (!move(pgr_sprintf("%s/" XLOG_CONTROL_FILE, from), XLOG_CONTROL_FILE))
		return false;
	if (!pgr_file_fsync("global") || !pgr_file_fsync("."))
		return pgr_progress_failed_to("fsync", "global");
	return true;
}

/* The files of an operator stay in pg_wal, and so does the directory of the new WAL. */
static bool
is_old_wal(const char *name)
{
	return pgr_own_files_is_wal_entry(name) || strcmp(name, PGR_REWIND_DIRECTORY) == 0;
}

/* The copy has a directory where there is a symbolic link.  Where something is mounted, an empty one stays. */
static bool
remove_old_directory(const char *name)
{
	if (!is_moved_as_a_whole(name))
		return true;
	if (is_directory(name) && !remove_entries(pgr_sprintf("%s/.", name), NULL))
		return pgr_progress_failed_to("empty", name);
	if (strcmp(name, "base") == 0 && !is_symlink(name))
		return true;
	if ((is_symlink(name) ? unlink(name) : rmdir(name)) != 0 && errno != EBUSY)
		return pgr_progress_failed_to("remove", name);
	return strcmp(name, "base") != 0 || make_directory(name);
}

bool
pgr_swap_remove_old_data(void)
{
	/* Tablespaces come first: only the links in pg_tblspc say where they are. */
	bool good = pgr_tablespaces_remove_old_data();

	pgr_file_foreach (entry, ".", &good)
		good = remove_old_directory(entry.name);
	if (!good)
		return false;
	for (size_t i = 0; i < lengthof(data_files); i++)
		if (!pgr_file_tree_remove(data_files[i]))
			return pgr_progress_failed_to("remove", data_files[i]);
	/* Without the fsync, a power failure could bring back old files in the place of new ones. */
	if (pgr_file_exists(XLOGDIR "/.") && (!remove_entries(XLOGDIR, is_old_wal) || !pgr_file_fsync(XLOGDIR)))
		return pgr_progress_failed_to("empty", XLOGDIR);
	if (!remove_entries("global", is_not_control) || !pgr_file_fsync("global"))
		return pgr_progress_failed_to("empty", "global");
	if (!pgr_file_tree_remove(PGR_REWIND_DIRECTORY))
		return pgr_progress_failed_to("remove", PGR_REWIND_DIRECTORY);
	if (!pgr_file_fsync("."))
		return pgr_progress_failed_to("fsync", ".");
	return true;
}
