/*
 * sql/statement_hints.c
 *		Says what to do instead of a statement that does not do what an administrator expects.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xact.h"
#include "catalog/namespace.h"
#include "miscadmin.h"
#include "tcop/utility.h"
#include "utils/acl.h"
#include "utils/lsyscache.h"

#include "assistant/assistant.h"
#include "base/hot.h"
#include "settings/settings.h"
#include "sql/statement_hints.h"

static ProcessUtility_hook_type previous_process_utility PGR_HOT_DATA = NULL;

static bool
is_set(const CallStmt *call)
{
	return strcmp(strVal(llast(call->funccall->funcname)), "set") == 0 &&
		   get_func_namespace(call->funcexpr->funcid) == get_namespace_oid("pg_replica", true);
}

/* set() begins with a COMMIT, whose error PL/pgSQL cannot catch and explain. */
static void
refuse_set_in_transaction(ProcessUtilityContext context)
{
	bool may_commit =
		(context == PROCESS_UTILITY_TOPLEVEL || context == PROCESS_UTILITY_QUERY_NONATOMIC) && !IsTransactionBlock();

	if (!may_commit && superuser())
		ereport(ERROR, (errcode(ERRCODE_INVALID_TRANSACTION_TERMINATION),
						errmsg("invalid transaction termination: set() cannot run inside a transaction block"),
						errdetail("It changes files, which cannot be rolled back."),
						errhint("Turn autocommit on, and send the CALL by itself: without BEGIN, without other "
								"statements in the same string, and not from a function.")));
}

/* Not an error, because the administrator may be about to write the new password into the password files. */
static void
warn_of_replaced_password(const AlterRoleStmt *statement)
{
	ListCell *cell;

	foreach (cell, statement->options)
	{
		if (strcmp(lfirst_node(DefElem, cell)->defname, "password") != 0 ||
			strcmp(get_rolespec_name(statement->role), pgr_replication_user) != 0)
			continue;
		CommandCounterIncrement();
		if (pgr_role_password_will_be_reset())
			ereport(
				WARNING,
				(errmsg("the former password of \"%s\" will be valid again after the next reload or failover",
						pgr_replication_user),
				 errdetail("The nodes log in with a password that is derived from the cluster secret."),
				 errhint("To revoke that password, change the secret: see \"Change the secret\" in the manual. Or "
						 "write the new password into pg_replica.passfile on all nodes, and repeat this statement.")));
	}
}

static PGR_HOT void
process_utility(PlannedStmt *planned, const char *query, bool read_only_tree, ProcessUtilityContext context,
				ParamListInfo params, QueryEnvironment *environment, DestReceiver *destination,
				QueryCompletion *completion)
{
	/* A statement that ends a transaction may be freed when it has run. */
	NodeTag kind = nodeTag(planned->utilityStmt);

	if (kind == T_CallStmt && is_set((CallStmt *) planned->utilityStmt))
	{
		refuse_set_in_transaction(context);
		/* Without an ID, pg_stat_statements does not keep the text, which can have a password. */
		planned->queryId = 0;
	}
	previous_process_utility(planned, query, read_only_tree, context, params, environment, destination, completion);
	if (kind == T_AlterRoleStmt)
		warn_of_replaced_password((AlterRoleStmt *) planned->utilityStmt);
}

void
pgr_statement_hints_init(void)
{
	previous_process_utility = ProcessUtility_hook != NULL ? ProcessUtility_hook : standard_ProcessUtility;
	ProcessUtility_hook = process_utility;
}
