/*
 * fence/former_signature.c
 *		GRANT and REVOKE that name a function as an earlier release declared it.
 *
 * A dump names a function with its arguments, and would lose the grants on one that has gained a boolean since.
 * A second function with the former arguments would not help: calls would be ambiguous, or need a grant of their own.
 * So the statement is changed instead.
 */
#include "postgres.h"

#include "parser/parse_func.h"
#include "parser/parser.h"
#include "utils/lsyscache.h"

#include "fence/former_signature.h"

static bool
lacks_last_argument(ObjectWithArgs *named)
{
	const char *name = strVal(llast(named->objname));

	return ((strcmp(name, "switchover") == 0 && list_length(named->objargs) == 2) ||
			(strcmp(name, "promote_cluster") == 0 && list_length(named->objargs) == 1)) &&
		   !OidIsValid(LookupFuncWithArgs(OBJECT_FUNCTION, named, true));
}

static bool
is_of_pg_replica(Oid function)
{
	return OidIsValid(function) && strcmp(get_namespace_name(get_func_namespace(function)), "pg_replica") == 0;
}

PlannedStmt *
pgr_former_signature_replace(PlannedStmt *planned)
{
	GrantStmt *grant = (GrantStmt *) planned->utilityStmt;
	ListCell *cell;

	if (grant->targtype != ACL_TARGET_OBJECT || (grant->objtype != OBJECT_FUNCTION && grant->objtype != OBJECT_ROUTINE))
		return planned;
	planned = copyObject(planned);
	foreach (cell, ((GrantStmt *) planned->utilityStmt)->objects)
	{
		ObjectWithArgs *present;

		if (!lacks_last_argument(lfirst(cell)))
			continue;
		present = copyObject((ObjectWithArgs *) lfirst(cell));
		present->objargs = lappend(present->objargs, SystemTypeName("bool"));
		present->objfuncargs = NIL;
		if (is_of_pg_replica(LookupFuncWithArgs(OBJECT_FUNCTION, present, true)))
			lfirst(cell) = present;
	}
	return planned;
}
