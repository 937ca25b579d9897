/*
 * sql/status.c
 *		The functions of the schema pg_replica.
 *
 * They show what the node worker published last, and put requests into its
 * mailbox.  They work on every node, primary or standby, and say so when there
 * is no worker.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xlog.h"
#include "catalog/pg_type.h"
#include "datatype/timestamp.h"
#include "fmgr.h"
#include "funcapi.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"

#include "base/clock.h"
#include "base/text.h"
#include "fence/fence.h"
#include "node/border.h"
#include "node/worker.h"
#include "settings/settings.h"
#include "state/published_tables.h"

PG_FUNCTION_INFO_V1(pgr_sql_status);
PG_FUNCTION_INFO_V1(pgr_sql_members);
PG_FUNCTION_INFO_V1(pgr_sql_history);
PG_FUNCTION_INFO_V1(pgr_sql_rules);

/* An empty text is SQL's null.  Moments are published as milliseconds since 1970. */
static char *
value_of(const PgrTable *table, int row, Form_pg_attribute attribute)
{
	char *value = pgr_table_value(table, row, NameStr(attribute->attname));

	if (value[0] == '\0')
		return NULL;
	if (attribute->atttypid == TIMESTAMPTZOID)
	{
		TimestampTz moment =
			strtoll(value, NULL, 10) * 1000 - (POSTGRES_EPOCH_JDATE - UNIX_EPOCH_JDATE) * USECS_PER_DAY;

		return pstrdup(timestamptz_to_str(moment));
	}
	return strcmp(NameStr(attribute->attname), "reason") == 0 ? pgr_text_in_lines(value) : value;
}

static char **
row_of(const PgrTable *table, int row, TupleDesc shape)
{
	char **values = palloc0(sizeof(char *) * shape->natts);

	if (row < table->n_rows)
		for (int i = 0; i < shape->natts; i++)
			values[i] = value_of(table, row, TupleDescAttr(shape, i));
	return values;
}

static Datum
show_table(FunctionCallInfo fcinfo, const char *name)
{
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;
	AttInMetadata *types;
	PgrTable table;

	InitMaterializedSRF(fcinfo, 0);
	types = TupleDescGetAttInMetadata(result->setDesc);
	if (!pgr_table_find(name, &table))
		return (Datum) 0;
	for (int i = 0; i < table.n_rows; i++)
		tuplestore_puttuple(result->setResult, BuildTupleFromCStrings(types, row_of(&table, i, result->setDesc)));
	return (Datum) 0;
}

Datum
pgr_sql_members(PG_FUNCTION_ARGS)
{
	return show_table(fcinfo, "members");
}

Datum
pgr_sql_history(PG_FUNCTION_ARGS)
{
	return show_table(fcinfo, "history");
}

Datum
pgr_sql_rules(PG_FUNCTION_ARGS)
{
	return show_table(fcinfo, "rules");
}

static void
put(char **values, TupleDesc shape, const char *column, char *value)
{
	for (int i = 0; i < shape->natts; i++)
		if (strcmp(NameStr(TupleDescAttr(shape, i)->attname), column) == 0)
			values[i] = value;
}

/* These columns come from the fence itself, which is newer than the worker's last table. */
static void
put_fence(char **values, TupleDesc shape)
{
	int64 left = ((int64) pg_atomic_read_u64(&pgr_fence->deadline) - pgr_now_ns()) / 1000000;
	bool is_open = pgr_fence_is_open();
	char why[PGR_REASON_SIZE];

	pgr_fence_reason(why, sizeof(why));
	put(values, shape, "lease_left_ms", psprintf("%lld", (long long) Max(left, 0)));
	put(values, shape, "fenced", is_open ? "false" : "true");
	put(values, shape, "fence_reason", is_open || why[0] == '\0' ? NULL : pstrdup(why));
	put(values, shape, "weaker_commits", psprintf(UINT64_FORMAT, pg_atomic_read_u64(&pgr_fence->weaker_commits)));
}

Datum
pgr_sql_status(PG_FUNCTION_ARGS)
{
	TupleDesc shape;
	PgrTable table;
	char **values;
	char *missing = pgr_worker_is_missing();

	if (get_call_result_type(fcinfo, NULL, &shape) != TYPEFUNC_COMPOSITE)
		elog(ERROR, "pg_replica.status() must return a record");
	shape = BlessTupleDesc(shape);
	(void) pgr_table_find("status", &table);
	values = row_of(&table, 0, shape);
	if (table.n_rows == 0)
	{
		put(values, shape, "node", pgr_node_name[0] != '\0' ? pgr_node_name : NULL);
		put(values, shape, "role", RecoveryInProgress() ? "standby" : "primary");
		put(values, shape, "version", PGR_VERSION);
		put(values, shape, "sync_mode", pstrdup(pgr_settings_sync_mode_name()));
	}
	if (pgr_worker != NULL)
		put_fence(values, shape);
	if (missing != NULL)
	{
		put(values, shape, "state", "no worker");
		put(values, shape, "reason", missing);
	}
	PG_RETURN_DATUM(HeapTupleGetDatum(BuildTupleFromCStrings(TupleDescGetAttInMetadata(shape), values)));
}
