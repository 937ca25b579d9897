/*
 * install/existing_files.c
 *		Finds files on this server that would keep the node out of its cluster after the restart.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xlog.h"
#include "miscadmin.h"

#include "base/files.h"
#include "check/configuration.h"
#include "install/installation.h"
#include "state/identity.h"

/* The Raft log is the only file of the core that none but a member of a cluster has. */
#define LOG_FILE "log"

/* As the node will read it. */
static bool
has_identity(const PgrInstallation *it)
{
	uint8 identity[PGR_IDENTITY_MAX];
	char *node_name = pgr_node_name;
	size_t length;

	pgr_node_name = pstrdup(it->config.nodes[it->config.self].name);
	length = pgr_identity_read(identity, sizeof(identity));
	pgr_node_name = node_name;
	return length > 0;
}

/* Its secret is of no use either if it is another server's. */
static const char *
state_to_rename(const PgrInstallation *it)
{
	char *secret = pgr_install_text_of(it->secret_file);
	uint64 system_identifier;
	int major;

	return path_is_prefix_of_path(it->directory, it->state_dir) &&
				   path_is_prefix_of_path(it->directory, it->secret_file) && secret != NULL &&
				   pgr_secret_facts(secret, &major, &system_identifier) && system_identifier != GetSystemIdentifier()
			   ? it->directory
			   : it->state_dir;
}

void
pgr_existing_files_refuse_former_cluster(const PgrInstallation *it)
{
	/* a node that lost its data comes back with its vote, which the others may need to have a primary */
	bool has_state = !it->cluster_runs && pgr_file_exists(psprintf("%s/" LOG_FILE, it->state_dir));
	bool is_bound = !it->has_primary && has_identity(it);
	char *rename = has_state ? psprintf("rename \"%s\"", state_to_rename(it)) : "";
	char *remove = is_bound ? psprintf("remove \"%s/" PGR_IDENTITY_FILE "\"", DataDir) : "";

	if (has_state || is_bound)
		REFUSE(errmsg("this server has belonged to a cluster, and would go on in that one"),
			   errhint("If that cluster is given up, %s%s%s. Then call this function again.", rename,
					   has_state && is_bound ? " and " : "", remove));
}

/* Will it be there when it is needed? */
static bool
is_to_be_made(const PgrInstallation *it, const char *setting)
{
	if (strcmp(setting, "pg_replica.secret_file") == 0)
		return it->secret_is_new;
	if (strcmp(setting, "pg_replica.passfile") == 0)
		return it->passfile_is_new;
	return path_is_prefix_of_path(it->directory, it->state_dir) && !pgr_file_exists(it->directory);
}

void
pgr_existing_files_check(const PgrInstallation *it)
{
	PgrProblems *problems = palloc0(sizeof(PgrProblems));
	const PgrProblem *found = problems->all;
	char *secret_file = pgr_secret_file;
	char *state_dir = pgr_state_dir;
	char *passfile = pgr_passfile;

	pgr_secret_file = it->secret_file;
	pgr_state_dir = it->state_dir;
	pgr_passfile = it->passfile;
	pgr_configuration_check_files(problems);
	pgr_secret_file = secret_file;
	pgr_state_dir = state_dir;
	pgr_passfile = passfile;
	for (int i = 0; i < problems->n; i++)
		if (!is_to_be_made(it, found[i].setting))
			REFUSE(errmsg("\"%s\" cannot be used: %s", found[i].value, found[i].problem),
				   errdetail("The server would refuse writes after its restart."), errhint("%s", found[i].fix));
}
