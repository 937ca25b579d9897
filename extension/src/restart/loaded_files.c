/*
 * restart/loaded_files.c
 *		The program and libraries that this server has loaded, and needs to start again.
 */
#include "postgres.h"

#include <link.h>
#include <unistd.h>

#include "miscadmin.h"

#include "restart/loaded_files.h"

static bool
is_gone(const char *path)
{
	return path != NULL && path[0] == '/' && access(path, F_OK) != 0 && errno == ENOENT;
}

static int
note_if_gone(struct dl_phdr_info *library, size_t size, void *file)
{
	*(const char **) file = library->dlpi_name;
	return is_gone(library->dlpi_name);
}

bool
pgr_loaded_file_is_gone(char *path, size_t size)
{
	const char *file = my_exec_path;

	if (!is_gone(file) && dl_iterate_phdr(note_if_gone, &file) == 0)
		return false;
	strlcpy(path, file, size);
	return true;
}
