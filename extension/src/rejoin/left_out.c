/*
 * rejoin/left_out.c
 *		Recognises files that PostgreSQL leaves out of a copy with only a warning: symbolic
 *		links that are no tablespaces, such as that of a database on another disk.
 *
 * The warning is in the server's language, so it is known by the path in it.  Other
 * warnings about a file have a number behind the path, of a page or of failures; one
 * that has none, "further failures will not be reported", comes after such.
 */
#include "postgres.h"

#include "common/relpath.h"

#include "rejoin/own_files.h"
#include "rejoin/work.h"

#define IN_PATHS "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_./"

/* A server does without its statistics. */
static bool
is_needed(const char *path)
{
	char top[NAMEDATALEN];

	strlcpy(top, path, Min(sizeof(top), strcspn(path, "/") + 1));
	return strcmp(top, TABLESPACE_VERSION_DIRECTORY) == 0 ||
		   (pgr_own_files_is_data_directory(top) && strcmp(top, "pg_stat") != 0);
}

bool
pgr_is_left_out(const char *line, char *out, size_t size)
{
	static char numbered[MAXPGPATH];
	const char *path = strstr(line, TABLESPACE_VERSION_DIRECTORY "/");
	size_t length;

	/* An error of the program ends it anyway. */
	if (strncmp(line, "pg_basebackup: ", 15) == 0)
		return false;
	if (path == NULL && (path = strstr(line, "./")) != NULL)
		path += 2;
	if (path == NULL)
		return false;
	length = strspn(path, IN_PATHS);
	strlcpy(out, path, Min(size, length + 1));
	if (strpbrk(path + length, "0123456789") != NULL)
	{
		strlcpy(numbered, out, sizeof(numbered));
		return false;
	}
	return is_needed(out) && strcmp(out, numbered) != 0;
}
