/*
 * rejoin/file_calls.c
 *		The calls of Java that are about files.
 */
#include "postgres.h"

#include <fcntl.h>
#include <limits.h>
#include <mntent.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/compat.h"

#include "common/file_perm.h"

#include "base/disk_space.h"
#include "base/files.h"
#include "rejoin/calls.h"
#include "settings/settings.h"

#define TEXT_LIMIT (4 * 1024 * 1024)

static bool
list(const char *directory, StringInfo reply)
{
	bool good = true;

	pgr_file_foreach (entry, directory, &good)
		good = REPLY("%s", entry.name);
	return good;
}

static bool
read_lines(const char *path, StringInfo reply)
{
	char *text = pgr_file_read(path, TEXT_LIMIT, NULL);
	bool good = text != NULL;

	for (char *rest = text; rest != NULL;)
		good = REPLY("%s", strsep(&rest, "\r\n"));
	free(text);
	return good;
}

static bool
may_empty(const char *directory)
{
	struct stat status;

	if (stat(directory, &status) != 0)
		return false;
	if (access(directory, R_OK | W_OK | X_OK) != 0)
		return errno == EACCES && status.st_uid == geteuid();
	return status.st_uid == geteuid() || (status.st_mode & S_ISVTX) == 0;
}

/* A bind mount has no device number of its own, and statx() tells a mount point only since Linux 5.8. */
static bool
list_mount_points(const char *directory, StringInfo reply)
{
	FILE *table = setmntent("/proc/self/mounts", "re");
	size_t length = strlen(directory);

	if (table == NULL)
		return false;
	for (const struct mntent *mount; (mount = getmntent(table)) != NULL;)
		if (strncmp(mount->mnt_dir, directory, length) == 0 && mount->mnt_dir[length] == '/')
			(void) REPLY("%s", mount->mnt_dir + length + 1);
	endmntent(table);
	return true;
}

bool
pgr_file_call(char **word, StringInfo reply)
{
	char *path = word[1];
	char target[PATH_MAX];
	struct stat status;
	PgrDiskSpace space;
	int n;

	if (IS("EXISTS"))
		return pgr_file_exists(path);
	if (IS("MAY_EMPTY"))
		return may_empty(path);
	if (IS("MOUNT_POINTS"))
		return list_mount_points(path, reply);
	if (IS("EXAMINE"))
		return stat(path, &status) == 0 &&
			   REPLY("%u %lld %llu %llu %lld%09ld", status.st_mode, (long long) status.st_size,
					 (unsigned long long) status.st_dev, (unsigned long long) status.st_ino,
					 (long long) status.st_mtim.tv_sec, status.st_mtim.tv_nsec);
	if (IS("LIST"))
		return list(path, reply);
	if (IS("READ"))
		return read_lines(path, reply);
	if (IS("WRITE"))
		return pgr_file_write(path, word[2], strlen(word[2]));
	if (IS("CREATE"))
		return (n = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, pg_file_create_mode)) >= 0 && close(n) == 0;
	if (IS("READ_LINK"))
		return (n = readlink(path, target, sizeof(target))) > 0 && REPLY("%.*s", n, target);
	if (IS("RESOLVE"))
		return realpath(path, target) != NULL && REPLY("%s", target);
	if (IS("RENAME"))
		return rename(path, word[2]) == 0;
	if (IS("EXCHANGE"))
		return renameat2(AT_FDCWD, path, AT_FDCWD, word[2], RENAME_EXCHANGE) == 0;
	if (IS("UNLINK"))
		return unlink(path) == 0;
	if (IS("REMOVE_DIRECTORY"))
		return rmdir(path) == 0;
	if (IS("MAKE_DIRECTORY"))
		return pg_mkdir_p(path, pg_dir_create_mode) == 0;
	if (IS("MAKE_PRIVATE_DIRECTORY"))
		return mkdir(path, S_IRWXU) == 0 || errno == EEXIST;
	if (IS("SET_MODE"))
		return chmod(path, atoi(word[2])) == 0;
	if (IS("SYMLINK"))
		return symlink(word[2], path) == 0;
	if (IS("HARD_LINK"))
		return link(path, word[2]) == 0;
	if (IS("SYNC"))
		return pgr_file_fsync(path);
	if (IS("COPY"))
		return pgr_file_copy(path, word[2]);
	if (IS("REMOVE_TREE"))
		return pgr_file_tree_remove(path);
	if (IS("COPY_TREE"))
		return pgr_file_tree_copy(path, word[2]);
	if (IS("SYNC_TREE"))
		return pgr_sync_method_is_syncfs(path) ? pgr_file_tree_syncfs(path) : pgr_file_tree_fsync(path);
	if (IS("SET_TREE_MODES"))
		return pgr_file_tree_set_modes(path);
	if (IS("TREE_SIZE"))
		return REPLY(UINT64_FORMAT, pgr_file_tree_size(path));
	if (IS("FREE_SPACE"))
		return pgr_disk_space(path, &space) && REPLY(UINT64_FORMAT, space.available);
	/* Java would take a failure for the answer "no". */
	elog(FATAL, "pg_replica's helper does not know the call %s", word[0]);
}
