/*
 * fence/functions.c
 *		Built-in functions that write, or hand out something new, in a statement that only reads.
 *
 * The check before a commit stops what has a transaction id.  nextval() mostly has none, and on a former primary it
 * would give the very numbers that the next primary gives.  So these functions count as a write of their transaction.
 * FencedFunctionsTest compares the list with what a standby refuses.
 *
 * A second list is for fence/stale_answers.c: the functions that answer about data, although the plan names no table.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/transam.h"
#include "utils/fmgrtab.h"

#include "base/hot.h"
#include "fence/fence.h"

/* The beginnings of their names in C, which are the same in all versions that have the function. */
static const char *const names[] = {"be_lo_creat",
									"be_lo_from_bytea",
									"be_lo_import",
									"be_lo_put",
									"be_lo_truncate",
									"be_lo_unlink",
									"be_lowrite",
									"brin_desummarize_range",
									"brin_summarize_",
									"gin_clean_pending_list",
									"nextval_oid",
									"pg_clear_attribute_stats",
									"pg_clear_extended_stats",
									"pg_clear_relation_stats",
									"pg_create_restore_point",
									"pg_current_xact_id",
									"pg_import_system_collations",
									"pg_log_standby_snapshot",
									"pg_logical_emit_message",
									"pg_nextoid",
									"pg_notify",
									"pg_replication_origin_",
									"pg_restore_",
									"pg_switch_wal",
									"setval3_oid",
									"setval_oid",
									PGR_FUNCTIONS_THAT_DECODE};

/* These begin like one of them, and only read. */
static const char *const exceptions[] = {"pg_current_xact_id_if_assigned", "pg_replication_origin_progress"};

static const char *const about_data[] = {"be_lo", "pg_advisory_", "pg_lock_status", "pg_try_advisory_"};

/* One bit for each OID. */
static uint8 asking[FirstGenbkiObjectId / 8 + 1] PGR_HOT_DATA;
static uint8 writing[FirstGenbkiObjectId / 8 + 1] PGR_HOT_DATA;

static bool
begins_with_one_of(const char *name, const char *const *beginnings, int n)
{
	for (int i = 0; i < n; i++)
		if (strncmp(name, beginnings[i], strlen(beginnings[i])) == 0)
			return true;
	return false;
}

void
pgr_fence_functions_init(void)
{
	for (const FmgrBuiltin *it = fmgr_builtins; it < fmgr_builtins + fmgr_nbuiltins; it++)
	{
		if (it->foid >= FirstGenbkiObjectId)
			continue;
		if (begins_with_one_of(it->funcName, names, lengthof(names)) &&
			!begins_with_one_of(it->funcName, exceptions, lengthof(exceptions)))
			writing[it->foid / 8] |= 1 << (it->foid % 8);
		if (begins_with_one_of(it->funcName, about_data, lengthof(about_data)))
			asking[it->foid / 8] |= 1 << (it->foid % 8);
	}
}

PGR_HOT bool
pgr_fence_function_asks_for_data(Oid function)
{
	return function < FirstGenbkiObjectId && (asking[function / 8] & (1 << (function % 8))) != 0;
}

PGR_HOT bool
pgr_fence_function_writes(Oid function)
{
	return function < FirstGenbkiObjectId && (writing[function / 8] & (1 << (function % 8))) != 0;
}
