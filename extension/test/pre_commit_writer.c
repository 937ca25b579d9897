/*
 * pre_commit_writer.c
 *		An extension that writes when a transaction is about to commit, as Citus
 *		does: for tests on real servers.
 *
 * Loaded before pg_replica it is called after it, with what no statement has
 * written.
 */
#include "postgres.h"

#include "access/heapam.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "fmgr.h"
#include "nodes/makefuncs.h"
#include "utils/guc.h"

PG_MODULE_MAGIC;

extern PGDLLEXPORT void _PG_init(void);

/* The table to write to, which has one column of integers. */
static char *table_name = "";

static void
write_a_row(void)
{
	Relation table = table_openrv(makeRangeVar(NULL, table_name, -1), RowExclusiveLock);
	Datum value = Int32GetDatum(0);
	bool is_null = false;

	simple_heap_insert(table, heap_form_tuple(RelationGetDescr(table), &value, &is_null));
	table_close(table, NoLock);
}

static void
transaction_event(XactEvent event, void *argument)
{
	if (event == XACT_EVENT_PRE_COMMIT && table_name[0] != '\0')
		write_a_row();
}

void
_PG_init(void)
{
	DefineCustomStringVariable("pre_commit_writer.table_name", "Table that each transaction gets a row in.", NULL,
							   &table_name, "", PGC_USERSET, 0, NULL, NULL, NULL);
	RegisterXactCallback(transaction_event, NULL);
}
