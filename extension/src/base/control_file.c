/*
 * base/control_file.c
 *		pg_control, read as a file.
 */
#include "postgres.h"

#include "base/control_file.h"
#include "base/files.h"

bool
pgr_control_read(const char *path, ControlFileData *out)
{
	size_t length;
	char *content = pgr_file_read(path, PG_CONTROL_FILE_SIZE, &length);
	bool whole = content != NULL && length >= sizeof(*out);

	if (whole)
		memcpy(out, content, sizeof(*out));
	free(content);
	return whole;
}
