/*
 * base/files.c
 *		Durable changes to files and directories.
 */
#include "postgres.h"

#include <dirent.h>
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/file_perm.h"

#include "base/files.h"
#include "base/text.h"

#define COPY_BUFFER (256 * 1024)
#define OPEN_DIRECTORIES 8

void
pgr_file_close(const int *fd)
{
	int saved = errno;

	if (*fd >= 0)
		close(*fd);
	errno = saved;
}

bool
pgr_file_fsync(const char *path)
{
	int fd PGR_CLOSES = open(path, O_RDONLY | O_CLOEXEC);

	return fd >= 0 && fsync(fd) == 0;
}

bool
pgr_file_fsync_parent(const char *path)
{
	char copy[MAXPGPATH];

	strlcpy(copy, path, sizeof(copy));
	return pgr_file_fsync(dirname(copy));
}

bool
pgr_file_write_at(int fd, const void *content, size_t length, off_t offset)
{
	for (size_t done = 0; done < length;)
	{
		ssize_t n = pwrite(fd, (const char *) content + done, length - done, offset + done);

		if (n == 0)
			errno = ENOSPC;
		if (n <= 0 && errno != EINTR)
			return false;
		done += Max(n, 0);
	}
	return true;
}

ssize_t
pgr_file_read_from(int fd, void *buffer, size_t size)
{
	size_t done = 0;
	ssize_t n;

	while (done < size && (n = read(fd, (char *) buffer + done, size - done)) != 0)
	{
		if (n < 0 && errno != EINTR)
			return -1;
		done += Max(n, 0);
	}
	return done;
}

/*
 * Files in the data directory, which is the current one of all processes, are as
 * readable for a group as the directory itself.
 */
static mode_t
mode_of_new_file(const char *path)
{
	return path[0] == '/' ? S_IRUSR | S_IWUSR : pg_file_create_mode;
}

bool
pgr_file_write(const char *path, const void *content, size_t length)
{
	char *temporary = pgr_sprintf("%s.pg_replica-new", path);
	int fd PGR_CLOSES = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode_of_new_file(path));

	return fd >= 0 && pgr_file_write_at(fd, content, length, 0) && fsync(fd) == 0 && rename(temporary, path) == 0 &&
		   pgr_file_fsync_parent(path);
}

char *
pgr_file_read(const char *path, size_t limit, size_t *length)
{
	int fd PGR_CLOSES = open(path, O_RDONLY | O_CLOEXEC);
	struct stat status;
	char *content = NULL;
	ssize_t got = -1;

	if (fd < 0 || fstat(fd, &status) != 0)
		return NULL;
	if (!S_ISREG(status.st_mode) || (uint64) status.st_size > limit)
		errno = EFBIG;
	else if ((content = malloc(status.st_size + 1)) != NULL)
		got = pgr_file_read_from(fd, content, status.st_size);
	if (got < 0)
	{
		free(content);
		return NULL;
	}
	content[got] = '\0';
	if (length != NULL)
		*length = got;
	return content;
}

bool
pgr_file_read_start(const char *path, char *text, size_t size)
{
	int fd PGR_CLOSES = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t length = fd < 0 ? -1 : read(fd, text, size - 1);

	text[Max(length, 0)] = '\0';
	/* cppcheck-suppress resourceLeak ; PGR_CLOSES */
	return length > 0;
}

bool
pgr_file_exists(const char *path)
{
	struct stat status;

	return lstat(path, &status) == 0;
}

bool
pgr_file_may_exist(const char *path)
{
	return pgr_file_exists(path) || (errno != ENOENT && errno != ENOTDIR);
}

bool
pgr_file_copy(const char *from, const char *to)
{
	static char buffer[COPY_BUFFER];
	int source PGR_CLOSES = open(from, O_RDONLY | O_CLOEXEC);
	int target PGR_CLOSES = source < 0 ? -1 : open(to, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode_of_new_file(to));
	off_t at = 0;
	ssize_t n;

	if (target < 0)
		/* cppcheck-suppress resourceLeak ; PGR_CLOSES */
		return false;
	while ((n = pgr_file_read_from(source, buffer, sizeof(buffer))) > 0 && pgr_file_write_at(target, buffer, n, at))
		at += n;
	return n == 0 && fsync(target) == 0;
}

static int
is_entry(const struct dirent *entry)
{
	return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

PgrEntry
pgr_file_list(const char *directory, bool *good)
{
	PgrEntry entry = {.directory = directory, .good = good};

	if (good == NULL || *good)
		/* cppcheck-suppress nullPointer ; without a comparison the entries are not sorted */
		entry.n = scandir(directory, &entry.all, is_entry, NULL);
	if (entry.n < 0 && good != NULL)
		*good = false;
	return entry;
}

bool
pgr_file_list_next(PgrEntry *entry)
{
	if (entry->next >= entry->n || (entry->good != NULL && !*entry->good))
		return false;
	entry->name = entry->all[entry->next++]->d_name;
	snprintf(entry->path, sizeof(entry->path), "%s/%s", entry->directory, entry->name);
	return true;
}

void
pgr_file_list_end(PgrEntry *entry)
{
	int saved = errno;

	for (int i = 0; i < entry->n; i++)
		free(entry->all[i]);
	free(entry->all);
	errno = saved;
}

bool
pgr_file_tree_remove(const char *path)
{
	struct stat status;
	bool good = true;

	if (lstat(path, &status) != 0)
		return errno == ENOENT;
	if (!S_ISDIR(status.st_mode))
		return unlink(path) == 0 || errno == ENOENT;
	/* Somebody may have protected it, and nothing can be removed from it then. */
	if ((status.st_mode & S_IRWXU) != S_IRWXU)
		(void) chmod(path, S_IRWXU);
	pgr_file_foreach (entry, path, &good)
		good = pgr_file_tree_remove(entry.path);
	return good && (rmdir(path) == 0 || errno == ENOENT);
}

static bool
copy_link(const char *from, const char *to)
{
	char target[MAXPGPATH];
	ssize_t length = readlink(from, target, sizeof(target) - 1);

	if (length < 0)
		return false;
	target[length] = '\0';
	return symlink(target, to) == 0;
}

bool
pgr_file_tree_copy(const char *from, const char *to)
{
	struct stat status;
	bool good = true;

	if (lstat(from, &status) != 0)
		return false;
	if (S_ISLNK(status.st_mode))
		return copy_link(from, to);
	if (S_ISREG(status.st_mode))
		return pgr_file_copy(from, to) && chmod(to, status.st_mode & 07777) == 0;
	if (!S_ISDIR(status.st_mode))
		return true;
	if (mkdir(to, S_IRWXU) != 0 && errno != EEXIST)
		return false;
	pgr_file_foreach (entry, from, &good)
		good = pgr_file_tree_copy(entry.path, pgr_sprintf("%s/%s", to, entry.name));
	/* A directory that was there already may belong to another user, or be mounted read-only. */
	return good && (chmod(to, status.st_mode & 07777) == 0 || errno == EPERM || errno == EROFS);
}

bool
pgr_file_tree_set_modes(const char *path)
{
	struct stat status;
	mode_t mode;
	bool good = true;

	if (lstat(path, &status) != 0)
		return false;
	if (!S_ISDIR(status.st_mode) && !S_ISREG(status.st_mode))
		return true;
	mode = status.st_mode & S_IRWXU;
	if ((pg_dir_create_mode & S_IRGRP) != 0)
		mode |= (mode & (S_IRUSR | S_IXUSR)) >> 3;
	if ((status.st_mode & 07777) != mode && chmod(path, mode) != 0)
		return false;
	if (S_ISDIR(status.st_mode))
		pgr_file_foreach (entry, path, &good)
			good = pgr_file_tree_set_modes(entry.path);
	return good;
}

/* This process has not written it, so it need not sync it. */
static bool
is_private_to_another(const char *path, const struct stat *status)
{
	return status->st_uid != geteuid() && access(path, R_OK) != 0 && errno == EACCES;
}

bool
pgr_file_tree_fsync(const char *path)
{
	struct stat status;
	bool good = true;

	if (lstat(path, &status) != 0)
		return false;
	if (is_private_to_another(path, &status))
		return true;
	if (S_ISDIR(status.st_mode))
		pgr_file_foreach (entry, path, &good)
			good = pgr_file_tree_fsync(entry.path);
	else if (!S_ISREG(status.st_mode))
		return true;
	return good && pgr_file_fsync(path);
}

static int
sync_file_system(const char *path, const struct stat *status, int kind, struct FTW *where)
{
	static dev_t synced;
	int fd PGR_CLOSES = -1;

	if (kind == FTW_DNR && is_private_to_another(path, status))
		return 0;
	if (kind == FTW_NS || kind == FTW_DNR)
		return -1;
	if (kind == FTW_SL || (where->level > 0 && (kind != FTW_D || status->st_dev == synced)))
		return 0;
	synced = status->st_dev;
	fd = open(path, O_RDONLY | O_CLOEXEC);
	return fd < 0 ? -1 : syncfs(fd);
}

bool
pgr_file_tree_syncfs(const char *path)
{
	return nftw(path, sync_file_system, OPEN_DIRECTORIES, FTW_PHYS) == 0;
}

static int entries_left;

static int
count_entry(const char *path, const struct stat *status, int kind, struct FTW *where)
{
	return --entries_left < 0;
}

bool
pgr_file_tree_exceeds(const char *path, int entries)
{
	entries_left = entries;
	return nftw(path, count_entry, OPEN_DIRECTORIES, FTW_PHYS) == 1;
}

uint64
pgr_file_tree_size(const char *path)
{
	struct stat status;
	uint64 size = 0;

	pgr_file_foreach (entry, path, NULL)
		if (lstat(entry.path, &status) == 0)
			size += S_ISDIR(status.st_mode)	  ? pgr_file_tree_size(entry.path)
					: S_ISREG(status.st_mode) ? status.st_size
											  : 0;
	return size;
}
