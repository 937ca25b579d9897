/*
 * check/configuration.c
 *		Finds the mistakes in the configuration of this node, all at once, each with what to do about it.
 *		The server log at start and the SQL function check() tell the same list.
 *
 * Nothing in here raises an error, so it runs in any process.
 */
#include "postgres.h"

#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/compat.h"

#include "miscadmin.h"
#include "utils/memutils.h"

#include "base/files.h"
#include "check/configuration.h"
#include "fence/sync_readers.h"
#include "http/http.h"
#include "node/sync_setting.h"
#include "peers/auth.h"
#include "settings/auto_conf.h"
#include "state/identity.h"

static struct
{
	char recovery_target[192];
	char apply_delay[32];
	PgrNeed need; /* a setting below it, if there is one */
	char less[32];
} overridden;

/* Notes a setting that is lower than the data needs. */
static void
note_what_is_too_little(void)
{
	PgrNeed needs[PGR_NEEDS];

	if (!pgr_settings_needed(needs))
		return;
	for (int i = 0; i < PGR_NEEDS; i++)
	{
		const char *value = GetConfigOption(needs[i].setting, false, false);

		if (needs[i].raised || atoi(value) >= needs[i].least)
			continue;
		overridden.need = needs[i];
		strlcpy(overridden.less, value, sizeof(overridden.less));
	}
}

static void
note_overridden(void)
{
	static const char *const targets[] = {"recovery_target", "recovery_target_lsn", "recovery_target_name",
										  "recovery_target_time", "recovery_target_xid"};
	const char *value = GetConfigOption("restore_command", true, false);

	note_what_is_too_little();
	pgr_config.restore_command = MemoryContextStrdup(TopMemoryContext, value ? value : "");
	strlcpy(overridden.apply_delay, GetConfigOption("recovery_min_apply_delay", false, false),
			sizeof(overridden.apply_delay));
	for (int i = 0; i < lengthof(targets); i++)
	{
		value = GetConfigOption(targets[i], true, false);
		if (value != NULL && value[0] != '\0')
			snprintf(overridden.recovery_target, sizeof(overridden.recovery_target), "%s = '%s'", targets[i], value);
	}
}

static void
check_secret(PgrProblems *problems)
{
	const char *name = "pg_replica.secret_file";
	char problem[320];
	const char *fix;

	if (pgr_secret_file[0] == '\0')
	{
		pgr_problem_add(problems, true, name, "",
						"Make a file with a long random text, the same on all nodes, readable only by the server's "
						"user, and name it here.",
						"it is not set");
		return;
	}
	fix = pgr_auth_examine(pgr_secret_file, problem, sizeof(problem));
	/* With the secret, a base backup that was meant for something else could take the place of its node. */
	if (fix != NULL && !pgr_file_exists(pgr_secret_file) && !pgr_file_exists(pgr_state_dir) &&
		pgr_file_exists(PGR_IDENTITY_FILE))
		fix =
			"This data is a copy of a node's. Unless this host replaces that node, remove pg_replica from the copy, as "
			"for an external standby in layouts.md. Only a node gets the secret.";
	if (fix != NULL)
		pgr_problem_add(problems, true, name, pgr_secret_file, fix, "%s", problem);
}

/* The state directory does not exist: can it be made, and where would it be? */
static bool
check_parent(PgrProblems *problems, char *real)
{
	char parent[MAXPGPATH];

	strlcpy(parent, pgr_state_dir, sizeof(parent));
	canonicalize_path(parent);
	get_parent_directory(parent);
	if (realpath(parent, real) != NULL && access(parent, W_OK | X_OK) == 0)
		return true;

	pgr_problem_add(problems, true, "pg_replica.state_dir", pgr_state_dir,
					"Make it, with mode 0700, and give it to the server's user.",
					"the directory does not exist and cannot be made in \"%s\": %s", parent, strerror(errno));
	return false;
}

static void
check_state_directory(PgrProblems *problems)
{
	const char *name = "pg_replica.state_dir";
	char real[PATH_MAX];
	char data[PATH_MAX];
	struct stat info;

	if (pgr_state_dir[0] != '/')
	{
		pgr_problem_add(problems, true, name, pgr_state_dir,
						"Set an absolute path outside the data directory, such as /var/lib/pg_replica/n1.",
						pgr_state_dir[0] == '\0' ? "it is not set" : "it is not an absolute path");
		return;
	}
	if (realpath(pgr_state_dir, real) == NULL)
	{
		if (errno != ENOENT)
			pgr_problem_add(problems, true, name, pgr_state_dir, "Make the path reachable for the server's user.",
							"the directory cannot be reached: %s", strerror(errno));
		if (errno != ENOENT || !check_parent(problems, real))
			return;
	}
	else if (stat(real, &info) != 0 || !S_ISDIR(info.st_mode))
		pgr_problem_add(problems, true, name, pgr_state_dir, "Name a directory.", "it is not a directory");
	else if (info.st_uid != geteuid() || (info.st_mode & 0077) != 0)
		pgr_problem_add(problems, true, name, pgr_state_dir, "Give the directory to the server's user, with mode 0700.",
						"the directory has owner %u and mode %04o", (unsigned) info.st_uid,
						(unsigned) (info.st_mode & 07777));

	if (DataDir != NULL && realpath(DataDir, data) != NULL && path_is_prefix_of_path(data, real))
		pgr_problem_add(
			problems, true, name, pgr_state_dir,
			"Use a directory outside: rewinding or cloning this node would overwrite its vote with another node's.",
			"the directory is inside the data directory");
}

static void
check_passfile(PgrProblems *problems)
{
	struct stat info;

	if (pgr_passfile[0] == '\0')
		return;
	if (pgr_passfile[0] != '/')
		pgr_problem_add(problems, true, "pg_replica.passfile", pgr_passfile, "Set an absolute path.",
						"it is not an absolute path");
	else if (stat(pgr_passfile, &info) != 0 || !S_ISREG(info.st_mode) || access(pgr_passfile, R_OK) != 0)
		pgr_problem_add(problems, true, "pg_replica.passfile", pgr_passfile,
						"Put a password file there that the server's user can read, or leave the setting empty.",
						"it is not a file that the server can read");
	else if ((info.st_mode & 0077) != 0)
		pgr_problem_add(problems, true, "pg_replica.passfile", pgr_passfile, "Set its mode to 0600.",
						"the file has mode %04o, and libpq ignores it if others can read it",
						(unsigned) (info.st_mode & 07777));
}

/* libpq would take it from there, and with it what is meant for clients alone. */
static void
check_encryption(PgrProblems *problems)
{
	static const char *const variables[][2] = {{"PGSSLMODE", "sslmode"},
											   {"PGSSLCERT", "sslcert"},
											   {"PGSSLKEY", "sslkey"},
											   {"PGSSLROOTCERT", "sslrootcert"},
											   {"PGSSLCRL", "sslcrl"}};
	char options[200] = "";
	char fix[320];

	for (int i = 0; i < lengthof(variables); i++)
	{
		const char *value = getenv(variables[i][0]);
		size_t used = strlen(options);

		/* Any other sslmode would be weaker than the nodes' default. */
		if (value != NULL && (i > 0 || strncmp(value, "verify-", 7) == 0))
			snprintf(options + used, sizeof(options) - used, "%s%s=%s", used > 0 ? " " : "", variables[i][1], value);
	}
	if (options[0] == '\0' || pgr_conninfo_options[0] != '\0')
		return;
	snprintf(fix, sizeof(fix),
			 "Set it to '%s', or to 'channel_binding=require' if that is meant for clients only, and restart.",
			 options);
	pgr_problem_add(problems, false, "pg_replica.conninfo_options", "", fix,
					"PGSSLMODE, PGSSLCERT and their like in the server's environment do not count between nodes");
}

/* A node without its health port is still a node. */
static void
check_http(PgrProblems *problems)
{
	if (pgr_http_listen_at[0] != '\0' && !pgr_http_listen_is_valid(pgr_http_listen_at))
		pgr_problem_add(
			problems, false, "pg_replica.http_listen", pgr_http_listen_at,
			"Write *:8008, or this server's numeric address and a port: 10.0.0.1:8008, [fd00::1]:8008. Then reload.",
			"it is no address with a port, so health checks are not answered");
}

static void
check_server(PgrProblems *problems)
{
	/* Since 17. */
	const char *sync_slots = GetConfigOption("sync_replication_slots", true, false);

	if (sync_slots != NULL && strcmp(sync_slots, "on") == 0 && !pgr_settings_allow_failover_slots())
		pgr_problem_add(problems, false, "sync_replication_slots", sync_slots,
						"Set wal_level to logical on every node.", "it has no effect: wal_level is %s",
						GetConfigOption("wal_level", false, false));
	if (!enableFsync)
		pgr_problem_add(problems, false, "fsync", "off", "Set fsync to on.",
						"without it, what this node reports to have may be gone after a crash, so it is not counted");
	if (overridden.recovery_target[0] != '\0' && !pgr_config.restored)
		pgr_problem_add(problems, false, "recovery_target", overridden.recovery_target,
						"Remove it; it counts only for a base backup that is started with recovery.signal.",
						"it is not used: a node follows its primary to the latest WAL");
	if (strcmp(overridden.apply_delay, "0") != 0)
		pgr_problem_add(problems, false, "recovery_min_apply_delay", overridden.apply_delay,
						"Remove it; a standby that is to lag behind belongs outside of the cluster.",
						"it is not used: a node is needed with all that it received when the primary is lost");
	if (overridden.need.setting != NULL)
		pgr_problem_add(problems, false, overridden.need.setting, overridden.less,
						"To lower it, give all nodes this value and call pg_replica.restart() on the primary. "
						"Otherwise set it to what the primary has.",
						"it is not used: the data was written with %d, and a standby does not start with less",
						overridden.need.least);
	if (pgr_replication_user[0] == '\0')
		pgr_problem_add(problems, true, "pg_replica.replication_user", "",
						"Set it to a role with the attribute REPLICATION.", "it is not set");
}

#define KEEP_NAMES "To keep it for a standby outside the cluster, set pg_replica.sync_mode = off on all nodes."

/* Whoever has chosen no mode may still rely on a line that postgresql.auto.conf overrides. */
static void
check_replaced_names(PgrProblems *problems)
{
	ConfigVariable *lines = pgr_conf_files_read();

	for (ConfigVariable *line = lines; line != NULL; line = line->next)
		if (line->name != NULL && pg_strcasecmp(line->name, "synchronous_standby_names") == 0 &&
			pgr_sync_is_by_hand(line->value))
			pgr_problem_add(
				problems, false, "synchronous_standby_names", line->value,
				psprintf("Remove it from %s. " KEEP_NAMES " Then set it again with ALTER SYSTEM.", line->filename),
				"pg_replica has replaced it, so commits do not wait for the standbys that it lists");
	FreeConfigVariables(lines);
}

static void
check_synchronous(PgrProblems *problems, const PgrConfig *config)
{
	struct config_generic *names = pgr_find_setting("synchronous_standby_names");
	const char *value = GetConfigOption("synchronous_standby_names", true, false);
	char why[128];
	char number[16];

	snprintf(number, sizeof(number), "%d", pgr_sync_standbys);
	if (pgr_sync_standbys_are_wrong(config->n_nodes, pgr_witness, pgr_sync_standbys, why, sizeof(why)))
		pgr_problem_add(problems, true, "pg_replica.sync_standbys", number,
						"Leave it at 0, or set it to at least as many nodes as may fail.", "%s", why);
	if (names == NULL || value == NULL)
		return;
	if (pgr_sync_mode == PGR_SYNC_OFF)
	{
		if (pgr_sync_is_by_hand(value))
			pgr_problem_add(problems, false, "synchronous_standby_names", value,
							psprintf("On all nodes, ALTER SYSTEM SET pg_replica.sync_mode = auto, and reload. For "
									 "asynchronous replication, remove it from %s instead. Keep it only for a standby "
									 "outside the cluster.",
									 pgr_setting_source("synchronous_standby_names")),
							"commits wait for the standbys that it lists, although pg_replica.sync_mode is off");
		return;
	}
	if (names->source == PGC_S_ARGV)
		pgr_problem_add(problems, true, "synchronous_standby_names", value,
						"Take it off the server's command line. " KEEP_NAMES,
						"the command line wins over what pg_replica sets");
	else if (pgr_sync_is_by_hand(value))
		pgr_problem_add(problems, false, "synchronous_standby_names", value,
						"Remove it: pg_replica.sync_mode decides whom commits wait for. " KEEP_NAMES,
						"it is set, and pg_replica will replace it in postgresql.auto.conf");
	else if (pgr_find_setting("pg_replica.sync_mode")->source == PGC_S_DEFAULT)
		check_replaced_names(problems);
}

/* Moves what stops the node to the front, in the order found. */
static void
fatal_first(PgrProblems *problems)
{
	int front = 0;

	for (int i = 0; i < problems->n; i++)
	{
		PgrProblem problem = problems->all[i];

		if (!problem.fatal)
			continue;
		memmove(&problems->all[front + 1], &problems->all[front], sizeof(PgrProblem) * (i - front));
		problems->all[front++] = problem;
	}
}

void
pgr_configuration_check_files(PgrProblems *problems)
{
	check_secret(problems);
	check_state_directory(problems);
	check_passfile(problems);
}

/*
 * Parses the settings into *config (n_nodes, nodes, self, listen_port) and lists
 * what is wrong, what matters most first.
 */
static void
examine(PgrConfig *config, PgrProblems *problems)
{
	if (pgr_config.original != NULL)
		pgr_problem_add(problems, true, "pg_replica.state_dir", pgr_state_dir,
						"To look at the copy, do nothing. If it is to replace the node's data, stop both servers, "
						"rename the other directory, and start this server on the node's port.",
						"it belongs to data directory \"%s\", so this one is a copy", pgr_config.original);
	pgr_problems_add_rejected(problems);
	pgr_nodes_configure(problems, config);
	pgr_configuration_check_files(problems);
	check_encryption(problems);
	check_http(problems);
	check_server(problems);
	check_synchronous(problems, config);
	fatal_first(problems);
}

/* A command or a connection string may hold a password. */
static bool
may_hold_secret(const char *setting)
{
	return strstr(setting, "command") != NULL || strstr(setting, "conninfo") != NULL;
}

/* Read the settings into pgr_config and log what is wrong with them. */
void
pgr_configuration_load(void)
{
	PgrProblems *problems;

	pgr_config.configured = pgr_node_name[0] != '\0' || pgr_nodes[0] != '\0';
	if (!pgr_config.configured)
	{
		ereport(LOG,
				(errmsg("pg_replica is loaded but not configured, and does nothing"),
				 errhint("Set pg_replica.node_name and pg_replica.nodes to make this server a node of a cluster.")));
		return;
	}

	/* before pgr_settings_force() takes them away */
	note_overridden();
	problems = palloc0(sizeof(PgrProblems));
	examine(&pgr_config, problems);
	pgr_config.valid = problems->n == 0 || !problems->all[0].fatal;
	if (!pgr_config.valid)
		snprintf(pgr_config.mistake, sizeof(pgr_config.mistake), "%s: %s", problems->all[0].setting,
				 problems->all[0].problem);
	for (int i = 0; i < problems->n; i++)
	{
		PgrProblem *problem = &problems->all[i];

		/* LOG, because log_min_messages = error hides a WARNING */
		ereport(LOG, (errmsg("pg_replica %s: %s: %s",
							 problem->fatal ? "is not configured correctly" : "notes about the configuration",
							 problem->setting, problem->problem),
					  problem->value[0] && !may_hold_secret(problem->setting)
						  ? errdetail("The value is \"%s\".", problem->value)
						  : 0,
					  errhint("%s", problem->fix)));
	}
	pfree(problems);

	if (!pgr_config.valid)
		ereport(LOG, (errmsg("pg_replica is not configured correctly: this server starts as a read-only standby and "
							 "takes no part in the cluster"),
					  errhint("Fix what the lines above name and restart the server.")));
}

void
pgr_configuration_problems(PgrProblems *problems)
{
	static PgrConfig scratch;

	if (pgr_config.configured)
		examine(&scratch, problems);
	else
		pgr_problem_add(problems, true, "shared_preload_libraries", "",
						"Add pg_replica to shared_preload_libraries, set pg_replica.node_name and pg_replica.nodes, "
						"and restart the server.",
						"pg_replica is not preloaded, or not configured");
}
