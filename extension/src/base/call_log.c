/*
 * base/call_log.c
 *		The server log names who has called a function that changes the cluster.
 *
 * These calls are SELECTs, which log_statement = ddl leaves out.
 */
#include "postgres.h"

#include "base/compat.h"

#include "libpq/libpq-be.h"
#include "miscadmin.h"

#include "base/call_log.h"

void
pgr_call_log(const char *function, const char *arguments)
{
	/* Not the owner of a SECURITY DEFINER function that the role has called. */
	const char *name = GetUserNameFromId(GetOuterUserId(), true);
	const char *role = name != NULL ? name : "(dropped)";
	const char *login = MyProcPort != NULL ? MyProcPort->user_name : role;

	/* PostgreSQL would add the statement and its context, which can hold a secret. */
	ereport(LOG_SERVER_ONLY, (errmsg("pg_replica: %s(%s) called by role \"%s\"%s from %s", function, arguments, role,
									 strcmp(role, login) == 0 ? "" : psprintf(" (logged in as \"%s\")", login),
									 MyProcPort != NULL ? MyProcPort->remote_host : "a background process"),
							  errhidestmt(true), errhidecontext(true)));
}
