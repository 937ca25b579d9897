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

#include "assistant/sessions/role_password.h"
#include "base/call_log.h"
#include "base/hot.h"
#include "base/refuse.h"
#include "settings/settings.h"
#include "shared_settings/shared_settings.h"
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

/* pg_dumpall writes each of a role's seven attributes before its password. */
static bool
is_from_dump(const List *options)
{
	static const char *const attributes[] = {"superuser", "inherit",	   "createrole", "createdb",
											 "canlogin",  "isreplication", "bypassrls"};

	for (int i = 0; i < lengthof(attributes); i++)
		if (i >= list_length(options) || strcmp(list_nth_node(DefElem, options, i)->defname, attributes[i]) != 0)
			return false;
	return true;
}

/*
 * After CREATE ROLE or ALTER ROLE, because only the stored password can be compared.  An error in the restore of a dump
 * would leave the role without LOGIN and REPLICATION.  The statement is not logged, since it has the password.
 */
static void
refuse_password_that_is_reset(const char *role, const List *options)
{
	ListCell *cell;

	foreach (cell, options)
	{
		if (strcmp(lfirst_node(DefElem, cell)->defname, "password") != 0 || strcmp(role, pgr_replication_user) != 0)
			continue;
		CommandCounterIncrement();
		if (!pgr_role_password_will_be_reset())
			return;
		if (!is_from_dump(options) || !pgr_role_password_restore())
			REFUSE(errmsg("cannot set the password of \"%s\": the next reload or failover would replace it", role),
				   errdetail("The nodes log in with a password that is derived from the cluster secret."),
				   errhint("To revoke that password, change the secret: see \"Change the secret\" in operations.md. Or "
						   "write the new password into pg_replica.passfile on all nodes, and repeat this statement."),
				   errhidestmt(true), errhidecontext(true));
		pgr_call_show_notices();
		ereport(WARNING, (errmsg("role \"%s\" keeps the password that is derived from the cluster secret", role),
						  errhidestmt(true), errhidecontext(true)));
	}
}

/* RESET ALL has no name. */
static void
note_change_of_one_node(const char *name)
{
	if (name == NULL || !pgr_setting_can_be_shared(name))
		return;
	pgr_call_show_notices();
	ereport(NOTICE, (errmsg("ALTER SYSTEM changes \"%s\" only on node %s", name, pgr_node_name),
					 errdetail("After a switchover or failover, the new primary has its own value."),
					 errhint("To change all nodes, use CALL pg_replica.set() on the primary.")));
}

/* The answer of set() is notices and warnings.  It commits several times, which no SET LOCAL would outlast. */
static pg_noinline void
call_set(PlannedStmt *planned, const char *query, bool read_only_tree, ProcessUtilityContext context,
		 ParamListInfo params, QueryEnvironment *environment, DestReceiver *destination, QueryCompletion *completion)
{
	int level = client_min_messages;

	refuse_set_in_transaction(context);
	/* Without an ID, pg_stat_statements does not keep the text, which can have a password. */
	planned->queryId = 0;
	client_min_messages = Min(level, NOTICE);
	PG_TRY();
	{
		previous_process_utility(planned, query, read_only_tree, context, params, environment, destination, completion);
	}
	PG_FINALLY();
	{
		if (level > NOTICE)
			client_min_messages = level;
	}
	PG_END_TRY();
}

static PGR_HOT void
process_utility(PlannedStmt *planned, const char *query, bool read_only_tree, ProcessUtilityContext context,
				ParamListInfo params, QueryEnvironment *environment, DestReceiver *destination,
				QueryCompletion *completion)
{
	/* A statement that ends a transaction may be freed when it has run. */
	Node *statement = planned->utilityStmt;
	NodeTag kind = nodeTag(statement);

	if (kind == T_CallStmt && is_set((CallStmt *) statement))
		call_set(planned, query, read_only_tree, context, params, environment, destination, completion);
	else
		previous_process_utility(planned, query, read_only_tree, context, params, environment, destination, completion);
	if (kind == T_AlterRoleStmt)
		refuse_password_that_is_reset(get_rolespec_name(((AlterRoleStmt *) statement)->role),
									  ((AlterRoleStmt *) statement)->options);
	else if (kind == T_CreateRoleStmt)
		refuse_password_that_is_reset(((CreateRoleStmt *) statement)->role, ((CreateRoleStmt *) statement)->options);
	else if (kind == T_AlterSystemStmt)
		note_change_of_one_node(((AlterSystemStmt *) statement)->setstmt->name);
}

void
pgr_statement_hints_init(void)
{
	previous_process_utility = ProcessUtility_hook != NULL ? ProcessUtility_hook : standard_ProcessUtility;
	ProcessUtility_hook = process_utility;
}
