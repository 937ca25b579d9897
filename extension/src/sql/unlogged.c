/*
 * sql/unlogged.c
 *		A table or sequence that is declared UNLOGGED is logged all the same (decision 55).
 *
 * The parts of CREATE SCHEMA, and the sequences of columns, come through the hook as statements of their own.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/partition.h"
#include "catalog/pg_class.h"
#include "catalog/pg_publication.h"
#include "commands/defrem.h"
#include "commands/prepare.h"
#include "commands/tablecmds.h"
#include "tcop/utility.h"
#include "utils/lsyscache.h"

#include "base/hot.h"
#include "base/refuse.h"
#include "settings/settings.h"
#include "sql/unlogged.h"

#define WHY "pg_replica logs what is declared UNLOGGED, unless pg_replica.allow_unlogged is on."

static ProcessUtility_hook_type previous_process_utility PGR_HOT_DATA = NULL;
static emit_log_hook_type previous_emit_log = NULL;

/* The name of what the statement creates, if that is declared UNLOGGED. */
static RangeVar *
created_unlogged(Node *it)
{
	RangeVar *name = it == NULL					  ? NULL
					 : IsA(it, CreateStmt)		  ? ((CreateStmt *) it)->relation
					 : IsA(it, CreateTableAsStmt) ? ((CreateTableAsStmt *) it)->into->rel
					 : IsA(it, CreateSeqStmt)	  ? ((CreateSeqStmt *) it)->sequence
												  : NULL;

	return name != NULL && name->relpersistence == RELPERSISTENCE_UNLOGGED ? name : NULL;
}

/* EXPLAIN ANALYZE runs its statement without the hook.  A prepared one is shared with later calls, so it must stay. */
static Node *
analyzed(ExplainStmt *explain)
{
	Node *it = NULL;
	ListCell *cell;

	foreach (cell, explain->options)
		if (strcmp(lfirst_node(DefElem, cell)->defname, "analyze") == 0)
			it = defGetBoolean(lfirst(cell)) ? castNode(Query, explain->query)->utilityStmt : NULL;
	if (it != NULL && IsA(it, ExecuteStmt))
		foreach (cell, FetchPreparedStatement(((ExecuteStmt *) it)->name, true)->plansource->query_list)
			if (created_unlogged(lfirst_node(Query, cell)->utilityStmt) != NULL && !pgr_settings_allow_unlogged())
				REFUSE(errmsg("EXPLAIN ANALYZE cannot execute a prepared SELECT INTO UNLOGGED"), errdetail(WHY));
	return it;
}

/* Whether a publication takes this table and its partitions: by name, by schema, or as a partition itself. */
static bool
is_published(Oid table)
{
	return PgrPublicationsOf(table) != NIL || GetSchemaPublications(get_rel_namespace(table)) != NIL ||
		   (get_rel_relispartition(table) && is_published(get_partition_parent(table, true)));
}

/* PostgreSQL publishes no unlogged table.  A logged one would reach the subscribers, and stop those that lack it. */
static void
refuse_if_published(const RangeVar *name, bool is_taken)
{
	if (is_taken || GetAllTablesPublications() != NIL)
		REFUSE(
			errmsg("unlogged table \"%s\" would be published, because pg_replica.allow_unlogged is off", name->relname),
			errdetail("It would be logged, and a publication takes it then."),
			errhint("Turn that setting on for a table that loses its rows at each restart, or leave out UNLOGGED."));
}

static void
create_logged(Node *creation, RangeVar *name)
{
	Oid existing;
	Oid schema = RangeVarGetAndCheckCreationNamespace(name, NoLock, &existing);
	Oid parent = InvalidOid;

	if (IsA(creation, CreateStmt) && ((CreateStmt *) creation)->partbound != NULL)
		parent = RangeVarGetRelid(linitial(((CreateStmt *) creation)->inhRelations), NoLock, true);
	if (!OidIsValid(existing) && !IsA(creation, CreateSeqStmt))
		refuse_if_published(name, GetSchemaPublications(schema) != NIL || (OidIsValid(parent) && is_published(parent)));
	name->relpersistence = RELPERSISTENCE_PERMANENT;
}

/*
 * False: PostgreSQL changes nothing, as for a relation that is unlogged already, and so the statement stays as it is.
 * The lock and the check of the owner are those that the statement begins with.
 */
static bool
keep_logged(AlterTableStmt *alter)
{
	Oid relation = XactReadOnly ? InvalidOid : AlterTableLookupRelation(alter, AccessExclusiveLock);
	ListCell *cell;

	if (OidIsValid(relation) &&
		(get_rel_persistence(relation) != RELPERSISTENCE_PERMANENT || !RELKIND_HAS_STORAGE(get_rel_relkind(relation))))
		return false;
	if (get_rel_relkind(relation) == RELKIND_RELATION)
		refuse_if_published(alter->relation, is_published(relation));
	foreach (cell, alter->cmds)
		if (lfirst_node(AlterTableCmd, cell)->subtype == AT_SetUnLogged)
			lfirst_node(AlterTableCmd, cell)->subtype = AT_SetLogged;
	return true;
}

/* Whether the statement asks for an unlogged relation.  With "change": whether it now asks for a logged one instead. */
static PGR_HOT bool
asks_for_unlogged(Node *statement, bool change)
{
	Node *it = IsA(statement, ExplainStmt) ? analyzed((ExplainStmt *) statement) : statement;
	RangeVar *name = created_unlogged(it);
	ListCell *cell;

	if (name != NULL && change)
		create_logged(it, name);
	foreach (cell, IsA(statement, AlterTableStmt) ? ((AlterTableStmt *) statement)->cmds : NIL)
		if (lfirst_node(AlterTableCmd, cell)->subtype == AT_SetUnLogged)
			return !change || keep_logged((AlterTableStmt *) statement);
	return name != NULL;
}

static PGR_HOT void
process_utility(PlannedStmt *planned, const char *query, bool read_only_tree, ProcessUtilityContext context,
				ParamListInfo params, QueryEnvironment *environment, DestReceiver *destination,
				QueryCompletion *completion)
{
	if (asks_for_unlogged(planned->utilityStmt, false) && !pgr_settings_allow_unlogged())
	{
		planned = copyObject(planned);
		if (asks_for_unlogged(planned->utilityStmt, true))
			ereport(NOTICE, (errmsg("UNLOGGED is ignored, because pg_replica.allow_unlogged is off"),
							 errdetail("An unlogged table or sequence would be reset by every restart and failover.")));
	}
	previous_process_utility(planned, query, read_only_tree, context, params, environment, destination, completion);
}

/* No table remembers how it was declared, so these errors get the detail for every logged table. */
static void
explain_error(ErrorData *error)
{
	const char *id = error->elevel == ERROR && error->message_id != NULL ? error->message_id : "";

	if ((strstr(id, "does not have a replica identity and publishes") != NULL ||
		 strstr(id, "may reference only permanent tables") != NULL ||
		 strstr(id, "to logged because it references unlogged table") != NULL) &&
		!pgr_settings_allow_unlogged())
		error->detail = pstrdup("If the table was declared UNLOGGED: " WHY);
	if (previous_emit_log != NULL)
		previous_emit_log(error);
}

void
pgr_unlogged_init(void)
{
	if (previous_process_utility != NULL)
		return;
	previous_process_utility = ProcessUtility_hook != NULL ? ProcessUtility_hook : standard_ProcessUtility;
	ProcessUtility_hook = process_utility;
	previous_emit_log = emit_log_hook;
	emit_log_hook = explain_error;
}
