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

#include "check/differences.h"
#include "check/subjects.h"
#include "peers/check_connections.h"
#include "settings/settings.h"
#include "state/facts.h"
#include "state/node_table.h"
#include "state/published_tables.h"

#define HOW_ENCRYPTED "SELECT coalesce(version, '') FROM pg_catalog.pg_stat_ssl WHERE pid = pg_catalog.pg_backend_pid()"

#define FACTS "SELECT pg_catalog.current_setting('pg_replica.facts', true)"

static void
take_encryption(char *const *values, void *argument)
{
	strlcpy(argument, values[0], 32);
}

static void
take_facts(char *const *values, void *argument)
{
	*(char **) argument = pstrdup(values[0]);
}

/* A server that starts or stops is not judged.  WAL senders have slots of their own, so 53300 does not concern them. */
static bool
could_follow(const PgrQuery *query, bool connected)
{
	if (!connected && query->sqlstate[0] == '\0')
		return false;
	return query->refusal != PGR_REFUSAL_DENIED || strcmp(query->sqlstate, "53300") == 0;
}

/* Returns what that server says of itself; NULL: nothing. */
static char *
report_connection(PgrReport *to, const char *name, int node)
{
	char encryption[32] = "";
	char *facts = NULL;
	PgrQuery query;
	bool connected = pgr_check_connect(&query, node, PGR_CHECK_LIMIT_MS);

	if (connected)
	{
		(void) pgr_query_ask(&query, HOW_ENCRYPTED, take_encryption, encryption);
		(void) pgr_query_ask(&query, FACTS, take_facts, &facts);
		pgr_report_certificates(to, name, &query);
		pgr_query_close(&query);
		pgr_check_try_replication(&query, node);
	}
	CHECK_FOR_INTERRUPTS();
	pgr_check_judge(to, psprintf("connection to %s", name),
					!connected				? "none"
					: encryption[0] == '\0' ? "not encrypted"
											: encryption,
					could_follow(&query, connected), psprintf("%s %s", name, query.problem),
					"Fix what it names: should that node be the primary, this one could not follow it.");
	return facts;
}

void
pgr_report_connections(PgrReport *to)
{
	PgrCompany company = {0};
	PgrTable members;

	if (!pgr_table_find("members", &members))
		return;
	for (int i = 0; i < members.n_rows; i++)
	{
		char *name = pgr_table_value(&members, i, "node");
		char *state = pgr_table_value(&members, i, "state");
		int node = pgr_node_number(name);
		char *facts = NULL;

		if (node >= 0 && node == pgr_config.self)
			facts = pgr_witness ? NULL : pgr_facts_here();
		/* Only a server that runs has something to say, and nobody follows a witness. */
		else if (node >= 0 && (strcmp(state, "primary") == 0 || strcmp(state, "fenced primary") == 0 ||
							   strcmp(state, "streaming") == 0))
			facts = report_connection(to, name, node);
		/* How a server would be as the primary says nothing of one that never is. */
		if (facts != NULL && facts[0] != '\0' && strcmp(pgr_table_value(&members, i, "priority"), "0") != 0)
			company.nodes[company.n++] = (PgrNodeFacts){name, facts};
	}
	pgr_report_differences(to, &company);
}
