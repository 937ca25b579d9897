/*
 * state/state_directory.c
 *		The state directory: what this node must not forget.
 *
 * Plain system calls on a directory descriptor, because the pre-start child
 * runs before Postgres's file layer is of use, and fsync() whatever the
 * setting "fsync" says: a vote that can be forgotten can be given twice (P9).
 */
#include "postgres.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/files.h"
#include "base/text.h"
#include "state/state_directory.h"

#define TEMPORARY_PREFIX ".new."
#define ROOM_PIECE (32 * 1024)

static int directory_fd = -1;
static int lock_fd = -1;
static char directory_path[MAXPGPATH];
static int failure = 0; /* errno of the last one */

static bool
failed(char *problem, size_t size, const char *what, const char *name)
{
	int saved = errno;

	failure = saved;
	snprintf(problem, size, "could not %s \"%s%s%s\": %s", what, directory_path, name[0] ? "/" : "", name,
			 strerror(saved));
	errno = saved;
	return false;
}

static bool
name_is_valid(const char *name)
{
	size_t length = strlen(name);

	if (length == 0 || length >= PGR_STORE_NAME_MAX || name[0] == '.')
		return false;
	return strspn(name, "abcdefghijklmnopqrstuvwxyz"
						"ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-") == length;
}

static bool
is_of_host(const char *name)
{
	return strcmp(name, PGR_STORE_LOCK) == 0 || strcmp(name, PGR_STORE_START_NUMBER) == 0 ||
		   strcmp(name, PGR_STORE_WORK) == 0 || strcmp(name, PGR_STORE_ADDRESSES) == 0 ||
		   strcmp(name, PGR_STORE_COPIED_SLOTS) == 0 || strcmp(name, PGR_STORE_DATA_DIRECTORY) == 0 ||
		   strcmp(name, PGR_STORE_LIMITS) == 0 || strcmp(name, PGR_STORE_LOGICAL_SLOTS) == 0 ||
		   strcmp(name, PGR_STORE_STANDBY_SLOTS) == 0;
}

static bool
refuse_name(const char *name, char *problem, size_t size)
{
	if (name_is_valid(name))
		return false;
	snprintf(problem, size, "\"%.64s\" is not a valid name of a state file", name);
	return true;
}

bool
pgr_state_directory_open(const char *directory, char *problem, size_t size)
{
	struct stat status;
	int fd;

	strlcpy(directory_path, directory, sizeof(directory_path));
	pgr_file_close(&directory_fd);
	directory_fd = -1;

	fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0 && errno == ENOENT)
	{
		if (mkdir(directory, S_IRWXU) != 0 && errno != EEXIST)
			return failed(problem, size, "make directory", "");
		/* A new directory survives a loss of power only after the fsync of its parent. */
		if (!pgr_file_fsync_parent(directory))
			return failed(problem, size, "sync the parent of", "");
		fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	}
	if (fd < 0 || fstat(fd, &status) != 0)
	{
		pgr_file_close(&fd);
		return failed(problem, size, "open directory", "");
	}
	if (status.st_uid != geteuid() || (status.st_mode & (S_IRWXG | S_IRWXO)) != 0)
	{
		snprintf(problem, size,
				 "directory \"%s\" must belong to the server's user and have mode 0700, but has owner %u and mode %04o",
				 directory, (unsigned) status.st_uid, (unsigned) (status.st_mode & 07777));
		close(fd);
		return false;
	}
	directory_fd = fd;
	return true;
}

/* Removes the files of a process that died before it renamed them. */
static void
remove_leftovers(void)
{
	/* Other processes than the voter write these exceptions, perhaps just now. */
	pgr_file_foreach (entry, directory_path, NULL)
		if (strncmp(entry.name, TEMPORARY_PREFIX, strlen(TEMPORARY_PREFIX)) == 0 &&
			strcmp(entry.name, TEMPORARY_PREFIX PGR_STORE_WORK) != 0 &&
			strcmp(entry.name, TEMPORARY_PREFIX PGR_STORE_LIMITS) != 0 &&
			strcmp(entry.name, TEMPORARY_PREFIX PGR_STORE_ADDRESSES) != 0)
			(void) unlinkat(directory_fd, entry.name, 0);
}

bool
pgr_state_directory_lock(char *problem, size_t size)
{
	int fd;

	if (lock_fd >= 0)
		return true;
	fd = openat(directory_fd, PGR_STORE_LOCK, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, S_IRUSR | S_IWUSR);
	if (fd < 0)
		return failed(problem, size, "open", PGR_STORE_LOCK);
	if (flock(fd, LOCK_EX | LOCK_NB) != 0)
	{
		if (errno == EWOULDBLOCK)
			snprintf(problem, size, "another process votes with the state directory \"%s\"", directory_path);
		else
			failed(problem, size, "lock", PGR_STORE_LOCK);
		close(fd);
		return false;
	}
	lock_fd = fd;
	remove_leftovers();
	return true;
}

/*
 * A node whose disk is full has a vote.  The trial writes (assistant/probes/disk_probe.c)
 * keep a file here, and whoever finds no room takes a piece of it and tries again:
 * if somebody else takes that piece first, there is another one.
 */
static bool
gave_up_room(const char *name)
{
	struct stat status;
	int fd PGR_CLOSES = -1;

	/* Only the process that votes may take this room, and the note that lets the data move to a larger disk. */
	if ((lock_fd < 0 && strcmp(name, PGR_STORE_DATA_DIRECTORY) != 0) || (failure != ENOSPC && failure != EDQUOT))
		return false;
	fd = openat(directory_fd, PGR_STORE_ROOM, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
	/* With its last piece the file itself goes, since the disk may lack inodes. */
	return fd >= 0 && fstat(fd, &status) == 0 &&
		   (status.st_size > ROOM_PIECE ? ftruncate(fd, status.st_size - ROOM_PIECE)
										: unlinkat(directory_fd, PGR_STORE_ROOM, 0)) == 0;
}

static bool
replace_file(const char *name, const void *content, int32 length, char *problem, size_t size)
{
	char *temporary = pgr_sprintf(TEMPORARY_PREFIX "%s", name);
	int fd PGR_CLOSES = -1;

	if (refuse_name(name, problem, size))
		return false;
	fd = openat(directory_fd, temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, S_IRUSR | S_IWUSR);
	if (fd < 0)
		return failed(problem, size, "create", temporary);
	if (!pgr_file_write_at(fd, content, length, 0) || fsync(fd) != 0)
		failed(problem, size, "write", temporary);
	else if (renameat(directory_fd, temporary, directory_fd, name) != 0)
		failed(problem, size, "rename to", name);
	else
		return fsync(directory_fd) == 0 || failed(problem, size, "sync directory", "");
	(void) unlinkat(directory_fd, temporary, 0);
	return false;
}

bool
pgr_state_directory_replace(const char *name, const void *content, int32 length, char *problem, size_t size)
{
	do
	{
		failure = 0;
		if (replace_file(name, content, length, problem, size))
			return true;
	} while (gave_up_room(name));
	return false;
}

static bool
append_to_file(const char *name, int64 offset, const void *content, int32 length, char *problem, size_t size)
{
	struct stat status;
	bool made = false;
	int fd PGR_CLOSES = -1;

	if (refuse_name(name, problem, size))
		return false;
	fd = openat(directory_fd, name, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
	if (fd < 0 && errno == ENOENT)
	{
		made = true;
		fd = openat(directory_fd, name, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, S_IRUSR | S_IWUSR);
	}
	if (fd < 0 || fstat(fd, &status) != 0)
		return failed(problem, size, "open", name);
	if (offset < 0 || offset > status.st_size || offset + length > PGR_STORE_FILE_MAX)
		/* cppcheck-suppress resourceLeak ; PGR_CLOSES */
		return pgr_fail(problem, size, "\"%s/%s\" has %lld bytes, %d bytes at offset %lld do not fit", directory_path,
						name, (long long) status.st_size, (int) length, (long long) offset);

	/*
	 * Cut before writing: after a crash the file is then a beginning of the
	 * new content, never the new content followed by a piece of the old.
	 */
	if ((offset == status.st_size || ftruncate(fd, offset) == 0) && pgr_file_write_at(fd, content, length, offset) &&
		fsync(fd) == 0 && (!made || fsync(directory_fd) == 0))
		return true;
	failed(problem, size, "write", name);
	/* Otherwise the next process would read, and believe, what no fsync() confirmed. */
	if (ftruncate(fd, offset) != 0)
		strlcat(problem, ", nor cut it off again", size);
	return false;
}

bool
pgr_state_directory_append(const char *name, int64 offset, const void *content, int32 length, char *problem,
						   size_t size)
{
	do
	{
		failure = 0;
		if (append_to_file(name, offset, content, length, problem, size))
			return true;
	} while (gave_up_room(name));
	return false;
}

bool
pgr_state_directory_remove(const char *name, char *problem, size_t size)
{
	if (refuse_name(name, problem, size))
		return false;
	if (unlinkat(directory_fd, name, 0) != 0 && errno != ENOENT)
		return failed(problem, size, "remove", name);
	if (fsync(directory_fd) != 0)
		return failed(problem, size, "sync directory", "");
	return true;
}

uint8 *
pgr_state_directory_read(const char *name, int32 *length, bool *missing, char *problem, size_t size)
{
	struct stat status;
	uint8 *content = NULL;
	ssize_t got;
	int fd PGR_CLOSES = -1;

	*missing = false;
	*length = 0;
	if (refuse_name(name, problem, size))
		return NULL;
	fd = openat(directory_fd, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	if (fd < 0)
	{
		*missing = errno == ENOENT;
		failed(problem, size, "open", name);
		return NULL;
	}
	if (fstat(fd, &status) != 0)
		failed(problem, size, "examine", name);
	else if (!S_ISREG(status.st_mode) || status.st_size > PGR_STORE_FILE_MAX)
		snprintf(problem, size, "\"%s/%s\" is not a file of at most %d bytes, so it is not one of ours", directory_path,
				 name, PGR_STORE_FILE_MAX);
	else if ((content = malloc(status.st_size + 1)) == NULL)
		failed(problem, size, "find memory for", name);
	else if ((got = pgr_file_read_from(fd, content, status.st_size)) != status.st_size)
	{
		errno = got < 0 ? errno : EIO;
		failed(problem, size, "read", name);
		free(content);
		content = NULL;
	}
	else
	{
		content[status.st_size] = '\0';
		*length = (int32) status.st_size;
	}
	return content;
}

int64
pgr_state_directory_next_start(char *problem, size_t size)
{
	char text[32];
	int64 number = 0;
	int32 length;
	bool missing;
	uint8 *content;

	content = pgr_state_directory_read(PGR_STORE_START_NUMBER, &length, &missing, problem, size);
	if (content == NULL && !missing)
		return 0;
	if (content != NULL)
	{
		char *end;

		errno = 0;
		number = strtoll((char *) content, &end, 10);
		if (length == 0 || errno != 0 || number < 1 || *end != '\n')
		{
			snprintf(problem, size,
					 "\"%s/%s\" is damaged; without it this node cannot prove that it is not an old copy of itself",
					 directory_path, PGR_STORE_START_NUMBER);
			free(content);
			return 0;
		}
		free(content);
	}
	number++;
	length = snprintf(text, sizeof(text), "%lld\n", (long long) number);
	if (!pgr_state_directory_replace(PGR_STORE_START_NUMBER, text, length, problem, size))
		return 0;
	return number;
}

static int
compare_names(const void *a, const void *b)
{
	return strcmp((const char *) a, (const char *) b);
}

/* Fills "names" with the core's files; the number of them, or -1. */
static int
list_names(char names[][PGR_STORE_NAME_MAX], char *problem, size_t size)
{
	int fd = openat(directory_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	DIR *listing = fd < 0 ? NULL : fdopendir(fd);
	struct dirent *entry;
	int count = 0;

	if (listing == NULL)
	{
		failed(problem, size, "list directory", "");
		pgr_file_close(&fd);
		return -1;
	}
	while (errno = 0, (entry = readdir(listing)) != NULL)
	{
		if (!name_is_valid(entry->d_name) || is_of_host(entry->d_name))
			continue;
		if (entry->d_type == DT_DIR)
			continue;
		if (count == PGR_STORE_FILES_MAX)
		{
			snprintf(problem, size, "\"%s\" holds more than %d files, so it is not ours alone", directory_path,
					 PGR_STORE_FILES_MAX);
			count = -1;
			break;
		}
		strlcpy(names[count++], entry->d_name, PGR_STORE_NAME_MAX);
	}
	if (count >= 0 && errno != 0)
	{
		failed(problem, size, "list directory", "");
		count = -1;
	}
	closedir(listing);
	return count;
}

/*
 * A process that was killed between write() and fsync() leaves what others
 * read and a loss of power takes away.  (Its renames are durable with the
 * start number, which syncs the directory.)
 */
static bool
sync_file(const char *name, char *problem, size_t size)
{
	int fd PGR_CLOSES = openat(directory_fd, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);

	return (fd >= 0 && fsync(fd) == 0) || failed(problem, size, "sync", name);
}

bool
pgr_state_directory_each(PgrStateFileVisit visit, void *argument, char *problem, size_t size)
{
	char names[PGR_STORE_FILES_MAX][PGR_STORE_NAME_MAX];
	int count = list_names(names, problem, size);

	if (count < 0)
		return false;
	qsort(names, count, PGR_STORE_NAME_MAX, compare_names);
	for (int i = 0; i < count; i++)
	{
		int32 length;
		bool missing;
		bool go_on;
		uint8 *content;

		if (!sync_file(names[i], problem, size))
			return false;
		content = pgr_state_directory_read(names[i], &length, &missing, problem, size);
		if (content == NULL)
			return false;
		go_on = visit(names[i], content, length, argument);
		free(content);
		if (!go_on)
			return pgr_fail(problem, size, "the files in \"%s\" are larger than %d bytes together", directory_path,
							PGR_STORE_FILE_MAX);
	}
	return true;
}
