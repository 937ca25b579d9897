/*
 * base/cpu_times.h
 *		What the kernel's scheduler knows of a process.
 */
#ifndef PGR_CPU_TIMES_H
#define PGR_CPU_TIMES_H

/* How long a process has run, and has waited for a CPU, throttling included.  Zero if the kernel does not tell. */
typedef struct PgrCpuTimes
{
	long long ran_ns;
	long long waited_ns;
} PgrCpuTimes;

extern PgrCpuTimes pgr_cpu_times_of(pid_t pid);

/* How many bytes a process has written, and whether it waits for a disk now.  Zero if the kernel does not tell. */
typedef struct PgrDiskUse
{
	long long written;
	bool waits;
} PgrDiskUse;

extern PgrDiskUse pgr_cpu_times_disk_use_of(pid_t pid);

#endif /* PGR_CPU_TIMES_H */
