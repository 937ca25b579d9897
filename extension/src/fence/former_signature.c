/*
 * fence/former_signature.c
 *		GRANT and REVOKE that name switchover() or reinit() as release 1.0.0 declared it.
 *
 * Release 1.1.0 gave it a third argument.  A second function with the former
 * two would not help: calls with two arguments would be ambiguous, or need a
 * grant of their own.  So the statement is changed instead.
 *
 * Release 1.3.0 added a second reinit().  The name alone still means the first.
 */
#include "postgres.h"

#include "parser/parse_func.h"
#include "parser/parser.h"
#include "utils/lsyscache.h"

#include "fence/former_signature.h"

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
		ObjectWithArgs *named = lfirst(cell);
		ObjectWithArgs *present = copyObject(named);
		const char *name = strVal(llast(named->objname));

		if (strcmp(name, "reinit") == 0 && named->args_unspecified)
			present->objargs = list_make1(SystemTypeName("text"));
		else if (strcmp(name, "switchover") == 0 && list_length(named->objargs) == 2 &&
				 !OidIsValid(LookupFuncWithArgs(OBJECT_FUNCTION, named, true)))
			present->objargs = lappend(present->objargs, SystemTypeName("bool"));
		else
			continue;
		present->args_unspecified = false;
		present->objfuncargs = NIL;
		if (is_of_pg_replica(LookupFuncWithArgs(OBJECT_FUNCTION, present, true)))
			lfirst(cell) = present;
	}
	return planned;
}
