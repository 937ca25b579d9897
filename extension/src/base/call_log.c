/*
 * base/call_log.c
 *		The server log names who has called a function that changes the cluster, and the caller gets its notices.
 *
 * These calls are SELECTs, which log_statement = ddl leaves out.
 */
#include "postgres.h"

#include "base/compat.h"

#include "common/ip.h"
#include "miscadmin.h"
#include "utils/backend_status.h"
#include "utils/guc.h"

#include "base/call_log.h"

static const char *
name_of(Oid role)
{
	const char *name = GetUserNameFromId(role, true);

	return name != NULL ? name : "(dropped)";
}

void
pgr_call_log(const char *function, const char *arguments)
{
	Oid role = GetOuterUserId(); /* not the owner of a SECURITY DEFINER function that it has called */
	Oid login = GetAuthenticatedUserId();
	const SockAddr *client = &MyBEEntry->st_clientaddr; /* the header of MyProcPort needs those of Kerberos */
	char address[NI_MAXHOST] = "a background process";

	if (client->salen > 0)
		(void) pg_getnameinfo_all(&client->addr, client->salen, address, sizeof(address), NULL, 0, NI_NUMERICHOST);
	/* PostgreSQL would add the statement and its context, which can hold a secret. */
	ereport(LOG_SERVER_ONLY,
			(errmsg("pg_replica: %s(%s) called by role \"%s\"%s from %s", function, arguments, name_of(role),
					role == login ? "" : psprintf(" (logged in as \"%s\")", name_of(login)), address),
			 errhidestmt(true), errhidecontext(true)));
}

void
pgr_call_show_notices(void)
{
	if (client_min_messages > NOTICE)
		(void) set_config_option("client_min_messages", "notice", PGC_USERSET, PGC_S_SESSION, GUC_ACTION_LOCAL, true, 0,
								 false);
}
