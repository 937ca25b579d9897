/*
 * install/running_cluster.c
 *		A server that wants to join asks the running cluster about its data.
 *
 * It may have been upgraded or restored since its secret was made.  It is asked
 * by the connection that this server will have as its node: who may not log in
 * so could not follow the primary.
 */
#include "postgres.h"

#include "base/compat.h"

#include "fmgr.h"
#include "miscadmin.h"

#include "install/installation.h"
#include "peers/addresses.h"
#include "remote/conninfo.h"
#include "remote/query.h"
#include "shared_settings/own_files.h"
#include "state/facts.h"

#define APPLICATION "pg_replica join"

/* A witness has the data of its own initdb. */
#define FACTS                                                                                   \
	"SELECT pg_catalog.current_setting('server_version_num'), system_identifier,"               \
	" CASE WHEN pg_catalog.pg_is_in_recovery() THEN 0 ELSE 1 END,"                              \
	" pg_catalog.current_setting('pg_replica.facts', true) FROM pg_catalog.pg_control_system()" \
	" WHERE pg_catalog.current_setting('pg_replica.witness', true) IS DISTINCT FROM 'on'"

/* The mode that was chosen there.  A founder that has not loaded its new settings yet gets quorum if it lists standbys.
 */
#define SYNC                                                                                            \
	"SELECT CASE WHEN EXISTS (SELECT FROM pg_catalog.pg_settings WHERE name = 'pg_replica.sync_mode'"   \
	" AND source = 'default') THEN 'auto' ELSE"                                                         \
	" coalesce(nullif(pg_catalog.lower(pg_catalog.current_setting('pg_replica.sync_mode', true)), '')," \
	" CASE names WHEN '' THEN 'auto' ELSE 'quorum' END) END,"                                           \
	" pg_catalog.current_setting('pg_replica.sync_standbys', true),"                                    \
	" names FROM pg_catalog.current_setting('synchronous_standby_names') names"

typedef struct Facts
{
	int version; /* 0: it has said nothing */
	uint64 system_identifier;
	bool is_primary;
	bool has_removed_this; /* remove_node() was called with the name of the server that asks */
	int other_nodes;	   /* 0: a release that does not say it */
	char *files;
} Facts;

static bool
is_over(void)
{
	return QueryCancelPending || ProcDiePending;
}

static void
take_facts(char *const *values, void *argument)
{
	const char *name = pgr_config.nodes[pgr_config.self].name;
	char *removed = psprintf(PGR_FACT_REMOVED "%s", name);
	int other_nodes = pgr_fact_find(values[3], psprintf(PGR_FACT_NODE "%s", name)) != NULL ? -1 : 0;

	for (const char *at = values[3]; (at = strstr(at, "\n" PGR_FACT_NODE)) != NULL; at++)
		other_nodes++;
	*(Facts *) argument = (Facts){atoi(values[0]), strtou64(values[1], NULL, 10), values[2][0] == '1',
								  pgr_fact_find(values[3], removed) != NULL, other_nodes};
}

static void
take_sync(char *const *values, void *argument)
{
	PgrInstallation *it = argument;

	it->sync.mode = pstrdup(values[0]);
	it->sync.standbys = atoi(values[1]);
	it->sync.names = pstrdup(values[2]);
}

/* False: "problem" says why it has not told. */
static bool
ask(PgrInstallation *it, int node, Facts *facts, char *problem, size_t size)
{
	char conninfo[PGR_CONNINFO_SIZE];
	PgrQuery query = {.is_over = is_over, .keeps_password = true};

	/* the password file is written when nothing is wrong any more */
	if (!pgr_conninfo(conninfo, sizeof(conninfo), node, PGR_DATABASE, APPLICATION) ||
		(it->passfile_is_ours && (strlcat(conninfo, " password=", sizeof(conninfo)) >= sizeof(conninfo) ||
								  strlcat(conninfo, it->password, sizeof(conninfo)) >= sizeof(conninfo))))
		strlcpy(query.problem, "cannot be asked: pg_replica.conninfo_options is too long", sizeof(query.problem));
	else if (pgr_query_connect(&query, conninfo))
	{
		if (pgr_query_ask(&query, FACTS, take_facts, facts) && facts->version == 0)
			strlcpy(query.problem, "is a witness", sizeof(query.problem));
		if (facts->version != 0 && (facts->is_primary || it->sync.mode == NULL))
			(void) pgr_query_ask(&query, SYNC, take_sync, it);
		if (facts->version != 0 && it->runs[node])
			facts->files = pgr_own_files_ask(&query);
		pgr_query_close(&query);
	}
	explicit_bzero(conninfo, sizeof(conninfo));
	CHECK_FOR_INTERRUPTS();
	strlcpy(problem, query.problem, size);
	return facts->version != 0;
}

/* The primary, or else a standby.  One that was asked in vain may be a witness, or wait for its copy of the data. */
static Facts
ask_all(PgrInstallation *it)
{
	Facts told = {0};
	StringInfoData problems;

	initStringInfo(&problems);
	for (int node = 0; node < it->config.n_nodes; node++)
	{
		Facts facts = {0};
		char problem[512];

		/* Of a server that waits for its restart, only "it->sync" counts. */
		if (it->answers[node] && !it->runs[node])
			(void) ask(it, node, &facts, problem, sizeof(problem));
		if (!it->runs[node])
			continue;
		if (ask(it, node, &facts, problem, sizeof(problem)))
		{
			told = facts;
			if (told.is_primary)
				break;
			continue;
		}
		appendStringInfo(&problems, "%s\"%s\" %.*s.", problems.len > 0 ? "\n" : "", it->config.nodes[node].name,
						 (int) strcspn(problem, "\n"), problem);
	}
	/* Before the founding only the founder has the nodes' role, and it may be the one that waits. */
	if (told.version != 0 || it->one_waits)
		return told;
	ereport(ERROR,
			(errcode(ERRCODE_CONNECTION_FAILURE), errmsg("the cluster does not let this server in to copy the data"),
			 errdetail_internal("%s", problems.data),
			 errhint("If found() answered with replication_user => '...', call join() with it. If the cluster's secret "
					 "is being changed, finish that first. If an operator chose the "
					 "nodes' password, set pg_replica.passfile here to a file that has it.")));
}

void
pgr_running_cluster_ask(PgrInstallation *it, int *major, uint64 *system_identifier)
{
	PgrConfig config = pgr_config;
	char *user = pgr_replication_user;
	char *passfile = pgr_passfile;
	char *options = pgr_conninfo_options;
	const char *name = it->config.nodes[it->config.self].name;
	Facts facts;

	if (pgr_addresses == NULL)
		pgr_addresses_init();
	PG_TRY();
	{
		pgr_config = it->config;
		pgr_replication_user = it->user;
		pgr_passfile = it->passfile;
		pgr_conninfo_options = it->conninfo_options;
		facts = ask_all(it);
	}
	PG_FINALLY();
	{
		pgr_config = config;
		pgr_replication_user = user;
		pgr_passfile = passfile;
		pgr_conninfo_options = options;
	}
	PG_END_TRY();
	if (facts.has_removed_this)
		REFUSE(errmsg("\"%s\" was taken out of the cluster", name),
			   errhint("On a server of the cluster: SELECT pg_replica.add_node('%s'). Then call join() again.", name));
	if (facts.other_nodes >= PGR_MAX_NODES)
		REFUSE(errmsg("the cluster has %d nodes, and cannot have more", PGR_MAX_NODES),
			   errhint("Take one out with pg_replica.remove_node(), or attach this server as a standby outside of the "
					   "cluster."));
	it->has_primary = facts.is_primary;
	it->cluster_runs = facts.is_primary || !it->one_waits;
	if (facts.version == 0)
		return;
	it->files = it->cluster_runs ? facts.files : NULL;
	*major = facts.version / 10000;
	*system_identifier = facts.system_identifier;
}
