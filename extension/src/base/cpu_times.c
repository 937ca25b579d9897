/*
 * base/cpu_times.c
 *		What the kernel's scheduler knows of a process.
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "base/cpu_times.h"
#include "base/files.h"

PgrCpuTimes
pgr_cpu_times_of(pid_t pid)
{
	char path[64];
	char text[96] = "";
	char *rest;
	PgrCpuTimes times = {0};
	int fd PGR_CLOSES = -1;

	snprintf(path, sizeof(path), "/proc/%d/schedstat", (int) pid);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0 || read(fd, text, sizeof(text) - 1) <= 0)
		return times;
	times.ran_ns = strtoll(text, &rest, 10);
	times.waited_ns = strtoll(rest, NULL, 10);
	/* cppcheck-suppress resourceLeak ; PGR_CLOSES */
	return times;
}
