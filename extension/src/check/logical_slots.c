/*
 * check/logical_slots.c
 *		Logical slots that a change of the primary leaves behind.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xlog.h"
#include "utils/builtins.h"

#include "base/own_session.h"
#include "check/logical_slots.h"
#include "remote/check_connections.h"
#include "receiver/gate.h"
#include "state/node_table.h"

#define LIMIT_MS 2000

static const char *const uncopied =
	"SELECT pg_catalog.string_agg(slot_name::text, ', ' ORDER BY slot_name) FROM pg_catalog.pg_replication_slots"
	" WHERE slot_type = 'logical' AND NOT temporary"
	" AND pg_catalog.current_setting('" PGR_SLOT_EXTENSION_SETTING "', true) IS NULL" PGR_SINCE_17(" AND NOT failover");

char *
pgr_logical_slots_uncopied(void)
{
	return pgr_session_value(uncopied, NULL);
}

void
pgr_report_logical_slots(PgrReport *to)
{
	char *names = RecoveryInProgress() || pgr_node_count() == 1 ? NULL : pgr_logical_slots_uncopied();

	if (names != NULL)
		pgr_check_report(to, "logical slots", names, false,
						 "they stay behind at the next failover, switchover or restart of this server",
						 PGR_KEEP_LOGICAL_SLOTS);
}

static void
take_names(char *const *values, void *argument)
{
	*(char **) argument = values[0][0] == '\0' ? NULL : pstrdup(values[0]);
}

Datum
pgr_logical_slots_append(Datum answer)
{
	char *names = NULL;
	PgrUpstream upstream;
	PgrQuery query;

	if (!RecoveryInProgress())
		names = pgr_logical_slots_uncopied();
	else if (pgr_gate_upstream(&upstream) && pgr_check_connect(&query, pgr_node_number(upstream.node), LIMIT_MS))
	{
		(void) pgr_query_ask(&query, uncopied, take_names, &names);
		pgr_query_close(&query);
	}
	if (names == NULL)
		return answer;
	return CStringGetTextDatum(psprintf("%s; a change of the primary leaves these logical slots behind: %s",
										TextDatumGetCString(answer), names));
}
