/*
 * base/files.h
 *		Durable changes to files and directories, with plain system calls: they
 *		are needed where Postgres's file layer is not there yet, and fsync
 *		whatever the setting "fsync" says.
 *
 * All answer false, or -1, with errno set.
 */
#ifndef PGR_FILES_H
#define PGR_FILES_H

/* Behind the name of a file descriptor: it is closed at the end of its block, unless it is -1.  errno stays. */
#define PGR_CLOSES __attribute__((cleanup(pgr_file_close)))
extern void pgr_file_close(const int *fd);

extern bool pgr_file_fsync(const char *path);

/* fsyncs the directory that holds the path. */
extern bool pgr_file_fsync_parent(const char *path);

/* Writes a temporary file beside it, fsyncs, renames, fsyncs the directory. */
extern bool pgr_file_write(const char *path, const void *content, size_t length);

/* malloc'd and ended by a zero byte, or NULL; at most "limit" bytes. */
extern char *pgr_file_read(const char *path, size_t limit, size_t *length);

/* The beginning of a file that may have no size, as in /proc, as a text.  False, and empty: nothing was read. */
extern bool pgr_file_read_start(const char *path, char *text, size_t size);

/* If the disk fails, the first is false and the second true.  Ask the one with which an error does no harm. */
extern bool pgr_file_exists(const char *path);
extern bool pgr_file_may_exist(const char *path);

/* Copies one file, fsyncs the copy. */
extern bool pgr_file_copy(const char *from, const char *to);

/* Removes a file or a whole tree; what is absent counts as removed. */
extern bool pgr_file_tree_remove(const char *path);

/* Copies a file or a whole tree with its modes, but no sockets and the like; fsyncs the files. */
extern bool pgr_file_tree_copy(const char *from, const char *to);

/* Makes a tree as readable for the group as the data directory is. */
extern bool pgr_file_tree_set_modes(const char *path);

/* fsyncs a tree, not following symbolic links. */
extern bool pgr_file_tree_fsync(const char *path);

/* The same by one syncfs() for each file system in it. */
extern bool pgr_file_tree_syncfs(const char *path);

/* Whether a tree has more than so many entries, not following symbolic links; no further ones are looked at. */
extern bool pgr_file_tree_exceeds(const char *path, int entries);

/* Bytes in regular files below a directory; what vanishes meanwhile is not counted. */
extern uint64 pgr_file_tree_size(const char *path);

/* Writes all of it at this offset, whatever interrupts it. */
extern bool pgr_file_write_at(int fd, const void *content, size_t length, off_t offset);

/* Reads until the buffer is full or the file ends; how many bytes, or -1. */
extern ssize_t pgr_file_read_from(int fd, void *buffer, size_t size);

/* One entry of a directory, in pgr_file_foreach. */
typedef struct PgrEntry
{
	const char *name;
	char path[MAXPGPATH]; /* directory/name */
	int n;				  /* how many the directory has */

	/* private */
	const char *directory;
	bool *good;
	struct dirent **all;
	int next;
} PgrEntry;

/*
 * A loop over the entries of a directory, without "." and "..".  The names are read first, so the body may remove and
 * rename entries; it may also break or return.  "good" may be NULL.  Otherwise the loop runs only while *good is true,
 * and a directory that cannot be read sets it to false.
 */
#define pgr_file_foreach(entry, directory, good)                                                      \
	for (PgrEntry entry __attribute__((cleanup(pgr_file_list_end))) = pgr_file_list(directory, good); \
		 pgr_file_list_next(&entry);)
extern PgrEntry pgr_file_list(const char *directory, bool *good);
extern bool pgr_file_list_next(PgrEntry *entry);
extern void pgr_file_list_end(PgrEntry *entry);

#endif /* PGR_FILES_H */
