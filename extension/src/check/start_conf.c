/*
 * check/start_conf.c
 *		Whether Debian starts this server at boot.  Patroni's package turns that
 *		off in start.conf, and it stays off when Patroni is gone.
 */
#include "postgres.h"

#include "base/compat.h"

#include "storage/fd.h"
#include "utils/guc.h"

#include "base/files.h"
#include "check/subjects.h"

/* Whether the file has this text outside of its comments. */
static bool
file_has(const char *path, const char *text)
{
	FILE *file = AllocateFile(path, "r");
	char line[MAXPGPATH];
	bool found = false;

	if (file == NULL)
		return false;
	while (!found && fgets(line, sizeof(line), file) != NULL)
	{
		line[strcspn(line, "#")] = '\0';
		found = strstr(line, text) != NULL;
	}
	FreeFile(file);
	return found;
}

char *
pgr_start_conf_fix(void)
{
	char version[8];
	char cluster[NAMEDATALEN];
	char *path;

	if (sscanf(ConfigFileName, "/etc/postgresql/%7[0-9]/%63[^/]", version, cluster) != 2 ||
		pgr_file_exists(
			psprintf("/etc/systemd/system/multi-user.target.wants/postgresql@%s-%s.service", version, cluster)))
		return NULL;
	path = psprintf("/etc/postgresql/%s/%s/start.conf", version, cluster);
	return file_has(path, "manual") ? psprintf("echo auto > %s && systemctl daemon-reload", path) : NULL;
}

void
pgr_report_start_conf(PgrReport *to)
{
	const char *fix = pgr_start_conf_fix();

	/* Another service than Debian's may well start at boot. */
	if (fix != NULL && file_has("/proc/self/cgroup", "/postgresql@"))
		pgr_check_report(to, "start.conf", "manual", false, "this node does not start when its host boots",
						 psprintf("Run as root: %s", fix));
}
