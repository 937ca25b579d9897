/*
 * state/machine_crash.c
 *		Did the machine crash, or only the server?
 *
 * The kernel gives each of its starts an identifier.  The one under which the
 * server last got through its recovery lies in the data directory.
 */
#include "postgres.h"

#include "base/files.h"
#include "state/machine_crash.h"

#define NOTED "pg_replica.boot"
#define OF_KERNEL "/proc/sys/kernel/random/boot_id"
#define IDENTIFIER_SIZE 64

/* A boot that cannot be identified counts as another one. */
static bool
is_same_boot(char *current)
{
	char noted[IDENTIFIER_SIZE];

	return pgr_file_read_start(OF_KERNEL, current, IDENTIFIER_SIZE) &&
		   pgr_file_read_start(NOTED, noted, IDENTIFIER_SIZE) && strcmp(noted, current) == 0;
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
