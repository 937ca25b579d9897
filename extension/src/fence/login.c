/*
 * fence/login.c
 *		Login event triggers (since 17) on a primary that may not write.
 *
 * Such a trigger often writes who has logged in, unless pg_is_in_recovery().
 * Here that says no, the fence refuses the write, and with it the login: libpq
 * does not go on to the next host then, and the operator cannot look at the
 * server.  So they do not run, and a session that began without them ends when
 * the server may write again.  Nor do they run for connections of the nodes,
 * which a message of theirs would only confuse.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xlog.h"
#include "libpq/libpq-be.h"
#include "miscadmin.h"

#include "fence/fence.h"
#include "fence/opening.h"

static bool of_a_node = false;
static bool skipped = false;

void
pgr_login_is_of_a_node(void)
{
	of_a_node = true;
}

static bool
is_of_a_client(void)
{
	return MyBackendType == B_BACKEND && !of_a_node;
}

void
pgr_fence_note_role(void)
{
	if (is_of_a_client() && !pgr_fence_stays_closed())
		pgr_fence_known_as_primary = true;
}

/*
 * pgr_login_begins
 *		Postgres reports its settings to a new client, which it does just before
 *		the triggers would run.
 */
void
pgr_login_begins(void)
{
	static bool begun = false;

	if (begun)
		return;
	begun = true;
	/* Operators and probes on the Unix socket want this very server, in whichever role. */
	if (is_of_a_client() && MyProcPort->raddr.addr.ss_family != AF_UNIX)
		pgr_opening_await_at_login(pgr_fence);
	if (!PGR_HAS_LOGIN_TRIGGERS)
		return;
	if (!of_a_node && (RecoveryInProgress() || !pgr_fence_stays_closed()))
		return;
	skipped = !of_a_node;
	PGR_SINCE_17(MyDatabaseHasLoginEventTriggers = false);
}

/* At a statement, when the fence has been opened or closed. */
void
pgr_login_is_over(void)
{
	if (!skipped || !pgr_fence_is_open())
		return;
	ereport(FATAL,
			(errcode(ERRCODE_ADMIN_SHUTDOWN), errmsg("terminating connection because this server accepts writes again"),
			 errdetail("The session began without the login event triggers of its database."),
			 errhint("Connect again.")));
}
