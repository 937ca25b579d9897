/*
 * lost_writes.c
 *		A library for tests, to be preloaded: notes what each write replaced.
 *
 * LostWrites.java takes back some of what was not synced, as a loss of power
 * does.  Only what goes by pwrite and pwritev counts: data files, transaction
 * status, WAL.  The environment variable LOST_WRITES names the journal.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#define BEHIND_THE_SERVERS_FILES 900

/* A note is followed by the path, the former bytes, and the inode once more. Without a path: the file is synced. */
typedef struct Note
{
	uint64_t inode;
	uint64_t at;
	uint32_t path_length;
	uint32_t length;
} Note;

static int journal = -1;
static ssize_t (*real_pwrite)(int, const void *, size_t, off_t);
static ssize_t (*real_pwritev)(int, const struct iovec *, int, off_t);

__attribute__((constructor)) static void
begin(void)
{
	const char *path = getenv("LOST_WRITES");
	int file = path == NULL ? -1 : open(path, O_WRONLY | O_APPEND | O_CLOEXEC);

	real_pwrite = dlsym(RTLD_NEXT, "pwrite");
	real_pwritev = dlsym(RTLD_NEXT, "pwritev");
	if (file < 0)
	{
		perror("lost_writes: LOST_WRITES");
		abort();
	}
	journal = fcntl(file, F_DUPFD_CLOEXEC, BEHIND_THE_SERVERS_FILES);
	close(file);
	if (journal < 0)
		abort();
}

static void
append(Note *note, const char *path, const void *before)
{
	struct iovec parts[] = {{note, sizeof(*note)},
							{(void *) path, note->path_length},
							{(void *) before, note->length},
							{&note->inode, sizeof(note->inode)}};
	ssize_t length = (ssize_t) (sizeof(*note) + note->path_length + note->length + sizeof(note->inode));

	/* One call writes the whole note, so that those of other processes come before or behind it. */
	if (writev(journal, parts, 4) != length)
		abort();
}

static void
note_write(int file, size_t length, off_t at)
{
	char link[64], path[PATH_MAX];
	char *before;
	ssize_t path_length, there;
	struct stat found;
	Note note;

	if (fstat(file, &found) != 0 || !S_ISREG(found.st_mode))
		return;
	snprintf(link, sizeof(link), "/proc/self/fd/%d", file);
	path_length = readlink(link, path, sizeof(path));
	before = calloc(1, length);
	if (path_length <= 0 || before == NULL)
		abort();
	there = pread(file, before, length, at);
	if (there < 0)
		memset(before, 0, length);
	note = (Note){found.st_ino, (uint64_t) at, (uint32_t) path_length, (uint32_t) length};
	append(&note, path, before);
	free(before);
}

ssize_t
pwrite(int file, const void *bytes, size_t length, off_t at)
{
	note_write(file, length, at);
	return real_pwrite(file, bytes, length, at);
}

ssize_t
pwritev(int file, const struct iovec *parts, int count, off_t at)
{
	size_t length = 0;

	for (int i = 0; i < count; i++)
		length += parts[i].iov_len;
	note_write(file, length, at);
	return real_pwritev(file, parts, count, at);
}

/* Notes a sync, which covers no later writes. The machine does not really crash, so the disk has no work. */
static int
note_sync(int file)
{
	struct stat found;

	if (fstat(file, &found) != 0)
		return -1;
	append(&(Note){.inode = found.st_ino}, "", "");
	return 0;
}

int
fsync(int file)
{
	return note_sync(file);
}

int
fdatasync(int file)
{
	return note_sync(file);
}
