/*
 * check/connections.c
 *		Would this server be let in by the others, as it wants to be?
 *
 * A standby has a connection to its primary alone.  That another node refuses
 * it, its certificate or its password would show when that node is primary.
 */
#include "postgres.h"
#include "base/compat.h"

#include "miscadmin.h"
#include "nodes/value.h"
#include "replication/slot.h"

#include "assistant/slots/slots.h"
#include "check/differences.h"
#include "check/subjects.h"
#include "remote/check_connections.h"
#include "remote/conninfo.h"
#include "remote/other_cluster.h"
#include "remote/other_servers.h"
#include "restart/next_login.h"
#include "settings/settings.h"
#include "state/facts.h"
#include "state/node_table.h"
#include "state/published_tables.h"

#define HOW_ENCRYPTED "SELECT coalesce(version, '') FROM pg_catalog.pg_stat_ssl WHERE pid = pg_catalog.pg_backend_pid()"

/* The server's own name, and on a primary those of the nodes that stream from it. */
#define NODES_THERE                                                                                            \
	"SELECT current_setting('pg_replica.node_name', true), true UNION ALL SELECT substr(slot_name, 12), false" \
	" FROM pg_replication_slots JOIN pg_stat_replication ON pid = active_pid"                                  \
	" WHERE starts_with('pg_replica_' || application_name, slot_name || '_i')"

/* The nodes of a standby cluster that stream from this primary.  A clone has another application_name. */
#define FOLLOWERS                                                             \
	"SELECT substr(slot_name, length('" PGR_FOLLOWER_PREFIX "') + 1), false"  \
	" FROM pg_replication_slots JOIN pg_stat_replication ON pid = active_pid" \
	" WHERE starts_with(slot_name, '" PGR_FOLLOWER_PREFIX "') AND application_name = slot_name"

/* The nodes of the other cluster, as lists of names. */
typedef struct OtherNodes
{
	List *reached;
	List *streaming;
	List *refusals; /* one Refusal for each cause */
	int refusing;	/* how many servers */
} OtherNodes;

typedef struct Refusal
{
	PgrQuery query; /* to the first of the servers */
	char *first;
	char *servers;
} Refusal;

/* The settings for logins after a restart, as long as they differ from those in force and have not failed. */
static PgrNextLogin next_login;
static bool tries_next_login;

/* A server that starts or stops is not judged.  WAL senders have slots of their own, so 53300 does not concern them. */
static bool
could_follow(const PgrQuery *query, bool connected)
{
	if (pgr_witness) /* it follows nobody */
		return true;
	if (!connected && query->sqlstate[0] == '\0')
		return false;
	return !pgr_outcome_leaves_doubt(query->outcome) || strcmp(query->sqlstate, "53300") == 0;
}

/* A lack of free connections passes by itself. */
static bool
is_refused(const PgrQuery *query)
{
	return pgr_outcome_leaves_doubt(query->outcome) && strcmp(query->sqlstate, "53300") != 0;
}

/* For a node, or for a "server" of the other cluster, that has just accepted this one. */
static void
report_next_login(PgrReport *to, const char *name, int node, const PgrOtherServer *server)
{
	PgrQuery query;

	if (!tries_next_login)
		return;
	pgr_check_begin(&query, pgr_conninfo_limit_ms());
	pgr_next_login_swap(&next_login);
	if (server != NULL)
		(void) pgr_other_connect(&query, server, PGR_DATABASE, PGR_OTHER_APPLICATION, false);
	else
		(void) pgr_connections_are_accepted(&query, node);
	pgr_query_close(&query);
	pgr_next_login_swap(&next_login);
	tries_next_login = !is_refused(&query);
	if (!tries_next_login)
		pgr_check_report(
			to, "connection after a restart", name, false,
			psprintf("with the new conninfo_options, passfile or replication_user of this node, %s %s", name,
					 query.problem),
			"Correct these settings of pg_replica, or prepare that server for them, before this node restarts.");
}

/* Returns what that server says of itself, which may be empty. */
static char *
report_connection(PgrReport *to, const char *name, int node)
{
	char *encryption = "";
	char *facts = "";
	PgrQuery query;
	bool connected = pgr_check_connect(&query, node, PGR_CHECK_LIMIT_MS);

	if (connected)
	{
		encryption = pgr_query_value(&query, HOW_ENCRYPTED);
		facts = pgr_query_value(&query, PGR_FACTS_QUERY);
		pgr_report_certificates(to, name, &query, facts);
		pgr_query_close(&query);
		pgr_check_try_replication(&query, node);
	}
	CHECK_FOR_INTERRUPTS();
	pgr_check_judge(to, psprintf("connection to %s", name),
					!connected				? "none"
					: encryption[0] == '\0' ? "not encrypted"
											: encryption,
					could_follow(&query, connected), psprintf("%s %s", name, query.problem),
					"Repair this connection. If that node became the primary, this one could not stream from it.");
	if (connected && !pgr_outcome_leaves_doubt(query.outcome))
		report_next_login(to, name, node, NULL);
	return facts;
}

static void
take_other_node(char *const *values, void *argument)
{
	OtherNodes *nodes = argument;
	List **list = values[1][0] == 't' ? &nodes->reached : &nodes->streaming;

	*list = lappend(*list, makeString(pstrdup(values[0])));
}

static void
note_refusal(OtherNodes *nodes, const PgrOtherServer *server, const PgrQuery *query)
{
	Refusal *refusal;
	ListCell *cell;

	nodes->refusing++;
	foreach (cell, nodes->refusals)
	{
		refusal = lfirst(cell);
		if (refusal->query.outcome == query->outcome && strcmp(refusal->query.sqlstate, query->sqlstate) == 0)
		{
			refusal->servers = psprintf("%s, %s", refusal->servers, server->name);
			return;
		}
	}
	refusal = palloc(sizeof(Refusal));
	*refusal = (Refusal){*query, pstrdup(server->name), pstrdup(server->name)};
	nodes->refusals = lappend(nodes->refusals, refusal);
}

static void
ask_other_server(PgrReport *to, const PgrOtherServer *server, OtherNodes *nodes)
{
	PgrQuery query;

	pgr_check_begin(&query, pgr_conninfo_limit_ms());
	if (pgr_other_connect(&query, server, PGR_DATABASE, PGR_OTHER_APPLICATION, false))
	{
		(void) pgr_query_ask(&query, NODES_THERE, take_other_node, nodes);
		pgr_query_close(&query);
		(void) pgr_other_connect(&query, server, NULL, PGR_OTHER_APPLICATION, false);
		pgr_query_close(&query);
	}
	CHECK_FOR_INTERRUPTS();
	if (is_refused(&query))
		note_refusal(nodes, server, &query);
	else if (query.outcome == PGR_OUTCOME_PRIMARY || query.outcome == PGR_OUTCOME_STANDBY)
		report_next_login(to, server->name, -1, server);
}

/* Returns how many servers are listed. */
static int
report_other_servers(PgrReport *to, OtherNodes *nodes)
{
	PgrOtherServer server;
	ListCell *cell;
	int listed = 0;

	for (; pgr_other_server(listed, &server); listed++)
		ask_other_server(to, &server, nodes);
	foreach (cell, nodes->refusals)
	{
		Refusal *refusal = lfirst(cell);

		pgr_check_report(to, PGR_OTHER_CLUSTER, refusal->servers, false,
						 psprintf("%s %s", refusal->first, refusal->query.problem),
						 "Repair this connection. This node could not connect to such a server for streaming again.");
	}
	return listed;
}

/* A server that refuses the login does not say its name, and may be one of those that seem to be missing. */
static List *
unlisted(const OtherNodes *nodes)
{
	List *missing = list_difference(nodes->streaming, nodes->reached);

	return list_length(missing) > nodes->refusing ? missing : NIL;
}

/* Open connections to the other cluster outlast a change of password, rules or nodes, so this makes new ones. */
static void
report_other_cluster(PgrReport *to)
{
	OtherNodes nodes = {0};
	int listed = report_other_servers(to, &nodes);
	ListCell *cell;

	/* A single address may be one that moves with the primary. */
	foreach (cell, listed > 1 ? unlisted(&nodes) : NIL)
		pgr_check_report(to, PGR_OTHER_CLUSTER, strVal(lfirst(cell)), false,
						 psprintf("its node %s runs, and is not reached from here", strVal(lfirst(cell))),
						 "List it in pg_replica.other_cluster, and let this node log in to it. Otherwise this node "
						 "stops following when that one becomes the primary.");
}

/* Standbys have copies of the primary's slots. */
static bool
has_slot_of_a_follower(void)
{
	ReplicationSlot slot;

	for (int i = 0; pgr_slot_next(&i, &slot);)
		if (strncmp(NameStr(slot.data.name), PGR_FOLLOWER_PREFIX, strlen(PGR_FOLLOWER_PREFIX)) == 0)
			return true;
	return false;
}

/* This node notices the promotion of a standby cluster only if it reaches the node that is promoted there. */
static void
report_followers(PgrReport *to, int primary)
{
	OtherNodes nodes = {0};
	PgrQuery query;
	ListCell *cell;
	int listed = 0;

	if (!has_slot_of_a_follower() || !pgr_check_connect(&query, primary, PGR_CHECK_LIMIT_MS))
		return;
	(void) pgr_query_ask(&query, FOLLOWERS, take_other_node, &nodes);
	pgr_query_close(&query);
	if (nodes.streaming != NIL && pgr_other_cluster[0] != '\0')
		listed = report_other_servers(to, &nodes);
	/* A single address that is silent may move with the primary. */
	if (listed == 1 && nodes.reached == NIL)
		return;
	foreach (cell, unlisted(&nodes))
		pgr_check_report(
			to, PGR_OTHER_CLUSTER, strVal(lfirst(cell)), false,
			psprintf("its node %s streams from this cluster, and is not reached from here", strVal(lfirst(cell))),
			"List it in pg_replica.other_cluster, and let this node log in to it. Otherwise both sites "
			"can accept writes after promote_cluster() has made that node the primary. If it is no node of a standby "
			"cluster, give it a slot whose name does not begin with " PGR_FOLLOWER_PREFIX ".");
}

/* Only a server that runs has something to say, and nobody follows a witness. */
static bool
may_be_asked(const char *state)
{
	PgrTable status;

	if (strcmp(state, "primary") == 0 || strcmp(state, "fenced primary") == 0 || strcmp(state, "streaming") == 0 ||
		strcmp(state, "following") == 0)
		return true;
	/* A standby cluster that has lost the first site is about to be promoted. */
	return (strcmp(state, "connecting") == 0 || strcmp(state, "waiting") == 0) && pgr_table_find("status", &status) &&
		   strcmp(pgr_table_value(&status, 0, "follows"), "true") == 0;
}

void
pgr_report_connections(PgrReport *to)
{
	PgrCompany company = {0};
	PgrTable members;

	tries_next_login = !pgr_witness && pgr_next_login_read(&next_login);
	/* Without a primary there, the core's row tells what the logins of every few seconds have found. */
	if (!pgr_witness && pgr_other_is_reached())
		report_other_cluster(to);
	if (!pgr_table_find("members", &members))
		return;
	for (int i = 0; i < members.n_rows; i++)
	{
		char *name = pgr_table_value(&members, i, "node");
		char *state = pgr_table_value(&members, i, "state");
		int node = pgr_node_number(name);
		char *facts = "";

		if (node >= 0 && strcmp(state, "primary") == 0 && !pgr_witness && !pgr_other_is_reached())
			report_followers(to, node);
		if (node >= 0 && node == pgr_config.self)
			facts = pgr_witness ? "" : pgr_facts_here();
		else if (node >= 0 && may_be_asked(state))
			facts = report_connection(to, name, node);
		/* How a server would be as the primary says nothing of one that never is. */
		if (facts[0] != '\0' && strcmp(pgr_table_value(&members, i, "priority"), "0") != 0)
			company.nodes[company.n++] = (PgrNodeFacts){name, facts};
	}
	pgr_report_differences(to, &company);
}
