/*
 * fence/stale_answers.c
 *		A session that has known this server as the primary gets no answer without the lease (promise P18).
 *
 * Another node may have later commits by then, and grant the same locks.  Whatever a statement does, its answer is a
 * few kinds of messages, so the lease is looked at when these are sent.  Hooks only note what the statement is about:
 * a question about this node itself is answered, because operators need that most when the node is fenced.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/transam.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "tcop/tcopprot.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/timestamp.h"

#include "base/hot.h"
#include "fence/drain.h"
#include "fence/fence.h"
#include "fence/stale_answers.h"

/* The size of Postgres's send buffer.  To read the clock for each row would slow large results down. */
#define BYTES_BETWEEN_LOOKS 8192

/* What is known of the client's present statement. */
static struct
{
	bool about_data; /* tables or locks: this outweighs about_node */
	bool about_node;
	bool committed;
	int64 unchecked_bytes; /* so many more may be sent before the next look */
} statement PGR_HOT_DATA;

static bool transaction_is_about_data PGR_HOT_DATA = false;

static PGR_HOT void
require_lease(void)
{
	if (!pgr_fence_known_as_primary || (statement.about_node && !statement.about_data) || pgr_fence_is_open() ||
		whereToSendOutput != DestRemote)
		return;
	if (transaction_is_about_data && !pgr_drain_is_set())
		pgr_fence_await_election((GetCurrentTimestamp() - GetCurrentTransactionStartTimestamp()) / 1000);
	pgr_drain_require_answer();
}

/* The look here spares the work, and stops a function that would pass on what it reads in another way. */
static PGR_HOT void
note_data(bool seen_open)
{
	statement.about_data = transaction_is_about_data = true;
	if (!seen_open)
		require_lease();
}

static bool
is_name_of_statistics(const char *name)
{
	return name != NULL && (strncmp(name, "pg_stat_", 8) == 0 || strncmp(name, "pg_statio_", 10) == 0);
}

/* The tables behind a view are in the plan, too. */
PGR_HOT void
pgr_stale_note_plan(PlannedStmt *plan, bool seen_open)
{
	ListCell *cell;

	if (!pgr_fence_known_as_primary)
		return;
	foreach (cell, plan->rtable)
	{
		RangeTblEntry *entry = lfirst(cell);

		if (entry->relkind == RELKIND_VIEW && !statement.about_data)
			statement.about_node |= is_name_of_statistics(get_rel_name(entry->relid));
		else if (entry->relid >= FirstNormalObjectId)
		{
			note_data(seen_open);
			return;
		}
	}
}

static bool
is_our_function(Oid function)
{
	Oid schema = get_namespace_oid("pg_replica", true);

	return OidIsValid(schema) && get_func_namespace(function) == schema;
}

PGR_HOT void
pgr_stale_note_function(Oid function, bool asks_for_data)
{
	if (!pgr_fence_known_as_primary)
		return;
	/* This one tells nothing.  asyncpg's pool calls it after a commit, and would give its error as that of the commit.
	 */
	if (function == F_PG_ADVISORY_UNLOCK_ALL)
		statement.about_node = true;
	else if (asks_for_data)
		note_data(false);
	else if (function == F_PG_RELOAD_CONF ||
			 (function >= FirstNormalObjectId && !statement.about_data && is_our_function(function)))
		statement.about_node = true;
}

PGR_HOT void
pgr_stale_note_utility(Node *utility, bool of_client)
{
	switch (nodeTag(utility))
	{
		case T_CopyStmt:
			if (((CopyStmt *) utility)->relation != NULL)
				note_data(false);
			break;

		case T_LockStmt:
			note_data(false);
			break;

		/* A COMMIT that succeeds tells the client that it has held its locks to the end. */
		case T_TransactionStmt:
			if (((TransactionStmt *) utility)->kind != TRANS_STMT_COMMIT || !transaction_is_about_data)
				statement.about_node |= of_client;
			break;

		case T_AlterSystemStmt:
		case T_CheckPointStmt:
		case T_ClosePortalStmt:
		case T_DeallocateStmt:
		case T_DiscardStmt:
		case T_UnlistenStmt:
		case T_VariableSetStmt:
		case T_VariableShowStmt:
			statement.about_node |= of_client;
			break;

		default:
			break;
	}
}

PGR_HOT void
pgr_stale_note_commit(void)
{
	statement.committed = true;
}

PGR_HOT void
pgr_stale_check_message(char type, const char *message, size_t length)
{
	switch (type)
	{
		case 'D': /* DataRow */
		case 'd': /* CopyData */
		case 'V': /* FunctionCallResponse */
			statement.unchecked_bytes -= (int64) length + 1;
			if (statement.unchecked_bytes >= 0)
				break;
			require_lease();
			statement.unchecked_bytes = BYTES_BETWEEN_LOOKS;
			break;

		case 'C': /* CommandComplete */
		case 'I': /* EmptyQueryResponse, with which pools test a connection */
		case 's': /* PortalSuspended */
			/* An ERROR would say that the transaction was rolled back.  fence/answer.c watches over a commit. */
			if (!statement.committed)
				require_lease();
			memset(&statement, 0, sizeof(statement));
			break;

		case 'Z': /* ReadyForQuery */
			transaction_is_about_data &= message[0] != 'I';
			memset(&statement, 0, sizeof(statement));
			break;

		default:
			break;
	}
}
