/*
 * check/held_rows.c
 *		Dead rows that VACUUM on the primary keeps for a standby.
 *
 * With hot_standby_feedback a standby says what its queries and its logical slots
 * need.  A slot that stayed there since that server was the primary needs more
 * and more, and nothing on the primary names it.  So that server is asked.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/transam.h"
#include "access/xlog.h"
#include "replication/slot.h"

#include "assistant/slots/logical_slots.h"
#include "assistant/slots/slots.h"
#include "check/subjects.h"
#include "remote/check_connections.h"
#include "remote/query.h"
#include "settings/settings.h"
#include "state/node_table.h"

/* An hour's work of a busy server: no more than a long report may need. */
#define OLD_TRANSACTIONS 1000000
#define LIMIT_MS 5000
#define ROW "rows kept for standbys"

#define OLDEST_SLOT                                                                                                  \
	"SELECT slot_name FROM pg_catalog.pg_replication_slots WHERE catalog_xmin IS NOT NULL AND slot_type = 'logical'" \
	" ORDER BY pg_catalog.age(catalog_xmin) DESC LIMIT 1"

typedef struct Held
{
	char node[PGR_NAME_SIZE];
	uint32 age; /* in transactions */
	bool by_slot;
	bool away;
} Held;

static uint32
age_of(TransactionId xmin, TransactionId next)
{
	return TransactionIdIsNormal(xmin) && TransactionIdPrecedes(xmin, next) ? next - xmin : 0;
}

/* The standby that holds the most back. */
static Held
greatest_holder(void)
{
	TransactionId next = XidFromFullTransactionId(ReadNextFullTransactionId());
	Held greatest = {0};
	ReplicationSlot slot;

	for (int i = 0; pgr_slot_next(&i, &slot);)
	{
		uint32 rows = age_of(slot.data.xmin, next);
		uint32 catalog_rows = age_of(slot.data.catalog_xmin, next);

		if (!pgr_slot_is_ours(&slot) || Max(rows, catalog_rows) <= greatest.age)
			continue;
		greatest.age = Max(rows, catalog_rows);
		greatest.by_slot = catalog_rows > rows;
		greatest.away = PgrSlotReader(&slot) == 0;
		strlcpy(greatest.node, NameStr(slot.data.name) + strlen(PGR_SLOT_PREFIX), sizeof(greatest.node));
	}
	return greatest;
}

#define BECAUSE "VACUUM cannot remove all dead rows, because of hot_standby_feedback: "

static void
report_held(PgrReport *to, const Held *held)
{
	char *slot = "";
	PgrQuery query;
	char *problem;
	char *fix;

	if (held->by_slot && !held->away && pgr_check_connect(&query, pgr_node_number(held->node), LIMIT_MS))
	{
		slot = pgr_query_value(&query, OLDEST_SLOT);
		pgr_query_close(&query);
	}
	if (held->away)
	{
		problem = psprintf(BECAUSE "node \"%s\" is away, and needed them", held->node);
		fix = psprintf("Start it, or take it out: SELECT pg_replica.remove_node('%s').", held->node);
	}
	else if (slot[0] != '\0')
	{
		const ReplicationSlot *own = SearchNamedReplicationSlot(slot, true);

		problem = psprintf(BECAUSE "logical slot \"%s\" on node \"%s\" needs those of catalogs", slot, held->node);
		if (own != NULL && pgr_is_failover_slot(own))
			fix = "It is a copy of this server's slot. Let its reader catch up. If it has, see that node's log.";
		else
			fix =
				psprintf("Where no consumer reads from it: SELECT pg_drop_replication_slot('%s') on that node.", slot);
	}
	else
	{
		problem = psprintf(BECAUSE "a transaction or a slot on node \"%s\" needs them", held->node);
		fix = "See there the greatest age(backend_xmin) in pg_stat_activity and age(catalog_xmin) in "
			  "pg_replication_slots.";
	}
	pgr_check_report(to, ROW, psprintf("%u transactions", held->age), false, problem, fix);
}

void
pgr_report_held_rows(PgrReport *to)
{
	Held held = {0};

	if (!RecoveryInProgress())
		held = greatest_holder();
	if (held.age >= OLD_TRANSACTIONS)
		report_held(to, &held);
	else
		pgr_check_report(to, ROW, "", true, "", "");
}
