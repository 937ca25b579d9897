/*
 * base/cpu_times.c
 *		What the kernel's scheduler knows of a process.
 */
#include "postgres.h"

#include "base/cpu_times.h"
#include "base/files.h"
#include "base/text.h"

/* The text after "label" at the beginning of a file in /proc/PID, until the next call; empty if there is none. */
static const char *
text_after(pid_t pid, const char *file, const char *label)
{
	static char text[128];
	const char *found;

	(void) pgr_file_read_start(pgr_sprintf("/proc/%d/%s", (int) pid, file), text, sizeof(text));
	found = strstr(text, label);
	return found != NULL ? found + strlen(label) : "";
}

PgrCpuTimes
pgr_cpu_times_of(pid_t pid)
{
	char *rest;
	long long ran_ns = strtoll(text_after(pid, "schedstat", ""), &rest, 10);

	return (PgrCpuTimes){ran_ns, strtoll(rest, NULL, 10)};
}

PgrDiskUse
pgr_cpu_times_disk_use_of(pid_t pid)
{
	long long written = strtoll(text_after(pid, "io", "wchar:"), NULL, 10);

	return (PgrDiskUse){written, text_after(pid, "stat", ") ")[0] == 'D'};
}
