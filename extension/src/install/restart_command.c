/*
 * install/restart_command.c
 *		How an operator restarts this server, and no other one beside it.
 */
#include "postgres.h"

#include "base/compat.h"

#include "miscadmin.h"
#include "utils/guc.h"

#include "base/files.h"
#include "check/subjects.h"
#include "install/installation.h"

#define SERVICE ".service"

char *
pgr_restart_command_service(const char *cgroup)
{
	const char *name = strrchr(cgroup, '/');
	size_t length;

	if (name == NULL)
		return NULL;
	name++;
	length = strcspn(name, "\n");
	/* a user's services are not root's, and Patroni restarts more than the server */
	if (length <= strlen(SERVICE) || strncmp(name + length - strlen(SERVICE), SERVICE, strlen(SERVICE)) != 0 ||
		strstr(cgroup, "/user.slice/") != NULL || strncmp(name, "patroni", 7) == 0)
		return NULL;
	return pnstrdup(name, length - strlen(SERVICE));
}

/* The systemd service that runs this process, and so the postmaster; NULL: none. */
static char *
own_service(void)
{
	FILE *file = fopen("/proc/self/cgroup", "r");
	char line[MAXPGPATH];
	char *service = NULL;

	while (file != NULL && service == NULL && fgets(line, sizeof(line), file) != NULL)
		service = pgr_restart_command_service(line);
	if (file != NULL)
		fclose(file);
	return service;
}

char *
pgr_restart_command(void)
{
	char *service = own_service();
	char version[8];
	char cluster[NAMEDATALEN];
	int end = 0;

	if (PostmasterPid == 1)
		return "with its container.";
	if (service != NULL)
		return psprintf("as root:\n\n    systemctl restart %s", service);
	if (sscanf(ConfigFileName, "/etc/postgresql/%7[0-9]/%63[^/]/%n", version, cluster, &end) == 2 && end > 0)
	{
		const char *at_boot = pgr_start_conf_fix();

		/* root's "restart" goes to systemd there, which would start a second server beside one that it does not know */
		if (pgr_file_exists("/run/systemd/system"))
			return psprintf("as root:\n\n    %spg_ctlcluster %s %s stop && systemctl start postgresql@%s-%s",
							at_boot != NULL ? psprintf("%s && ", at_boot) : "", version, cluster, version, cluster);
		return psprintf("as root:\n\n    pg_ctlcluster %s %s restart", version, cluster);
	}
	return psprintf("as the server's user:\n\n    %.*s/pg_ctl restart -D '%s'",
					(int) (last_dir_separator(my_exec_path) - my_exec_path), my_exec_path, DataDir);
}
