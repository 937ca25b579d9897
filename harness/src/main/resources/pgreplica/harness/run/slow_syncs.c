/*
 * slow_syncs.c
 *		Preloaded into a server: while the file FLAG exists, each sync takes MILLIS longer, as on storage that is far
 *		away.  The throughput stays.  PostgreSQL syncs WAL with fdatasync(), and other files with fsync().
 */
#include <sys/syscall.h>
#include <unistd.h>

static int
slowly(long call, int fd)
{
	if (access(FLAG, F_OK) == 0)
		usleep(MILLIS * 1000);
	return (int) syscall(call, fd);
}

#ifdef OF_ALL_FILES
int
fsync(int fd)
{
	return slowly(SYS_fsync, fd);
}
#endif

int
fdatasync(int fd)
{
	return slowly(SYS_fdatasync, fd);
}
