/*
 * check/check_cpu.c
 *		check(), the part about a CPU limit that throttles this server.
 */
#include "postgres.h"

#include "storage/fd.h"

#include "base/clock.h"
#include "check/subjects.h"
#include "node/worker.h"
#include "runtime/shared_numbers.h"

/* Where versions 2 and 1 of cgroups have the controller. */
static const char *const mounts[] = {"/sys/fs/cgroup", "/sys/fs/cgroup/cpu"};

/* False: this cgroup was never throttled, or is not there. */
static bool
report_throttling(PgrReport *to, const char *mount, const char *cgroup)
{
	FILE *file = AllocateFile(psprintf("%s%s/cpu.stat", mount, cgroup), "r");
	char line[128];
	long long periods = 0;
	long long throttled = 0;
	int64 stalled_ms = (int64) pg_atomic_read_u64(&pgr_worker->primary_stalled_ms);
	bool stalls = stalled_ms != 0 && pgr_now_ms() - stalled_ms < PGR_MILLIS_OVERLOAD_REMEMBERED;

	if (file == NULL)
		return false;
	while (fgets(line, sizeof(line), file) != NULL)
		if (strncmp(line, "nr_periods ", 11) == 0)
			periods = strtoll(line + 11, NULL, 10);
		else if (strncmp(line, "nr_throttled ", 13) == 0)
			throttled = strtoll(line + 13, NULL, 10);
	FreeFile(file);
	if (throttled > 0)
		pgr_check_report(to, "CPU limit", psprintf("throttled in %lld of %lld periods", throttled, periods), !stalls,
						 stalls ? "throttling has stalled this primary for half an election timeout or more" : "",
						 "Throttling can cause a failover. Raise or remove the CPU limit, or raise "
						 "pg_replica.election_timeout.");
	return throttled > 0;
}

static bool
report_cgroup(PgrReport *to, const char *cgroup)
{
	return report_throttling(to, mounts[0], cgroup) || report_throttling(to, mounts[1], cgroup);
}

/* A container may see its own cgroup at the root, whatever its path is. */
void
pgr_report_cpu(PgrReport *to)
{
	FILE *file = AllocateFile("/proc/self/cgroup", "r");
	char line[MAXPGPATH];
	bool reported = false;

	while (file != NULL && !reported && fgets(line, sizeof(line), file) != NULL)
	{
		line[strcspn(line, "\n")] = '\0';
		reported = strchr(line, '/') != NULL && report_cgroup(to, strchr(line, '/'));
	}
	if (file != NULL)
		FreeFile(file);
	if (!reported)
		(void) report_cgroup(to, "");
}
