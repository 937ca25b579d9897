/*
 * modes_test.c
 *		A copy, and each file that pg_replica writes, is as readable for the group as the data directory is.
 *
 * A plain program: it links base/files.c and needs no server.  See run.sh beside it.
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "common/file_perm.h"

#include "base/files.h"
#include "check.h"

static int
mode_of(const char *path)
{
	struct stat status;

	return stat(path, &status) == 0 ? (int) (status.st_mode & 0777) : -1;
}

#define HAS_MODE(path, mode) CHECK_OR_SAY(mode_of(path) == (mode), ": %o", mode_of(path))

int
main(int argc, char **argv)
{
	(void) umask(0);
	if (chdir(argv[1]) != 0 || mkdir("tree", S_IRWXU) != 0 || !pgr_file_write("tree/1", "", 0))
		abort();
	SetDataDirectoryCreatePerm(S_IRWXU | S_IRGRP | S_IXGRP);
	CHECK_OR_SAY(pgr_file_tree_set_modes("tree") && pgr_file_write("standby.signal", "", 0), ": %s", strerror(errno));
	HAS_MODE("tree/1", 0640);
	HAS_MODE("tree", 0750);
	HAS_MODE("standby.signal", 0640);
	SetDataDirectoryCreatePerm(S_IRWXU);
	CHECK_OR_SAY(pgr_file_tree_set_modes("tree"), ": %s", strerror(errno));
	HAS_MODE("tree/1", 0600);
	return verdict("modes_test");
}
