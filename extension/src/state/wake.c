/*
 * state/wake.c
 *		Wakes the loop of the node worker, from any process of this server.
 */
#include "postgres.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include "state/wake.h"

int pgr_wake_fd = -1;

void
pgr_wake_init(void)
{
	/* All children inherit it, so any of them can wake the loop. */
	pgr_wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	if (pgr_wake_fd < 0)
		ereport(FATAL, (errcode_for_file_access(), errmsg("pg_replica could not create its wake-up descriptor: %m")));
}

void
pgr_worker_wake(void)
{
	const uint64 one = 1;
	int saved = errno;

	/* A counter that is full has woken the loop already. */
	if (pgr_wake_fd >= 0 && write(pgr_wake_fd, &one, sizeof(one)) < 0)
		(void) 0;
	errno = saved;
}
