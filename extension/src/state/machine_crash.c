/*
 * state/machine_crash.c
 *		Did the machine crash, or only the server?
 *
 * The kernel gives each of its starts an identifier.  The one under which the
 * server last got through its recovery lies in the data directory.
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "base/files.h"
#include "state/machine_crash.h"

#define NOTED "pg_replica.boot"
#define OF_KERNEL "/proc/sys/kernel/random/boot_id"
#define IDENTIFIER_SIZE 64

/* A file in /proc has no size before it is read.  False if there is nothing. */
static bool
read_identifier(const char *path, char *out)
{
	int file = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t length = file < 0 ? -1 : read(file, out, IDENTIFIER_SIZE - 1);

	if (file >= 0)
		close(file);
	out[Max(length, 0)] = '\0';
	return length > 0;
}

/* A boot that cannot be identified counts as another one. */
static bool
is_same_boot(char *current)
{
	char noted[IDENTIFIER_SIZE];

	return read_identifier(OF_KERNEL, current) && read_identifier(NOTED, noted) && strcmp(noted, current) == 0;
}

void
pgr_machine_note_boot(void)
{
	char current[IDENTIFIER_SIZE];

	if (!is_same_boot(current) && current[0] != '\0')
		(void) pgr_file_write(NOTED, current, strlen(current));
}

bool
pgr_machine_crashed(void)
{
	char current[IDENTIFIER_SIZE];

	return !is_same_boot(current);
}
