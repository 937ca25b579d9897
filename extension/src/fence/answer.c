/*
 * fence/answer.c
 *		The last look before a client is told that its transaction is durable.
 *
 * Between the check in the commit (fence/fence.c) and the answer's way to the socket lies the rest of
 * the commit and of the query string, such as a pg_sleep() behind the COMMIT.  A backend that was
 * frozen there, while another node became primary, would deliver its answer when it thaws.  So the
 * function that empties the send buffer looks once more.  Only the time between two instructions
 * remains unchecked.
 *
 * A message that does not fit into the buffer takes along what waits there.
 */
#include "postgres.h"

#include <sys/socket.h>

#include "base/compat.h"

#include "libpq/libpq.h"
#include "miscadmin.h"
#include "tcop/dest.h"
#include "tcop/tcopprot.h"

#include "base/hot.h"
#include "fence/commit_token.h"
#include "fence/drain.h"
#include "fence/fence.h"
#include "fence/sequences.h"
#include "fence/stale_answers.h"
#include "settings/settings.h"

/* A transaction was committed, and its client was not told yet. */
static bool answer_waits PGR_HOT_DATA = false;

static const PQcommMethods *original PGR_HOT_DATA = NULL;
static PQcommMethods watched PGR_HOT_DATA;

/* The transaction status in a ReadyForQuery that is still in the send buffer, or 0. */
static char ready PGR_HOT_DATA = 0;

/*
 * pgr_fence_suppress_answer
 *		The transaction is durable here, but its client must not be told.  End
 *		the connection without a word.  An ERROR is impossible at this point,
 *		and this is what Postgres itself does with a session that is terminated
 *		while it waits for a standby.  Closing the socket and dropping the
 *		output are each enough; both together leave no way around.
 */
void
pgr_fence_suppress_answer(const char *why)
{
	if (MyProcPort != NULL && MyProcPort->sock != PGINVALID_SOCKET)
		(void) shutdown(MyProcPort->sock, SHUT_RDWR);
	whereToSendOutput = DestNone;
	ProcDiePending = true;
	InterruptPending = true;

	ereport(LOG,
			(errmsg("pg_replica closes a connection instead of acknowledging its transaction"), errdetail("%s", why)));
}

static PGR_HOT void
look_again(void)
{
	if (!answer_waits)
		return;
	if (!pgr_fence_is_open() && !pgr_fence_reopens())
	{
		answer_waits = false;
		pgr_fence_suppress_answer("The lease of this node ran out before the answer was sent.");
	}
}

/*
 * libpq reports an error's SQLSTATE only if ReadyForQuery follows, and a ROLLBACK that fails would hide the error, too.
 * So the session ends after both.  Other drivers take this message for the answer to their next statement.
 */
static void
end_refused_session(void)
{
	int sqlstate = pgr_fence_refusal;

	pgr_fence_refusal = 0;
	if (!pgr_fence_is_open())
		ereport(FATAL, (errcode(sqlstate), errmsg("terminating connection because this node no longer accepts writes"),
						errhint("Connect again, to the node that accepts writes.")));
}

static PGR_HOT int
watched_flush(void)
{
	bool idle = ready == 'I';
	int result;

	look_again();
	answer_waits = false;
	result = original->flush();
	if (ready != 0)
		pgr_drain_answered(idle);
	ready = 0;
	if (idle && pgr_fence_refusal != 0)
		end_refused_session();
	return result;
}

static PGR_HOT int
watched_flush_if_writable(void)
{
	look_again();
	return original->flush_if_writable();
}

static PGR_HOT int
watched_putmessage(char type, const char *message, size_t length)
{
	if (pgr_sequences_are_used)
		pgr_sequences_check_message(type, message);
	look_again();
	pgr_stale_check_message(type, message, length);
	if (type == 'Z' && length == 1)
	{
		if (pgr_report_commit_token || pgr_token_is_reported)
			pgr_token_report(message[0]);
		ready = message[0];
	}
	return original->putmessage(type, message, length);
}

PGR_HOT void
pgr_fence_watch_connection(void)
{
	if (original != NULL)
		return;
	original = PqCommMethods;
	watched = *original;
	watched.flush = watched_flush;
	watched.flush_if_writable = watched_flush_if_writable;
	watched.putmessage = watched_putmessage;
	PqCommMethods = &watched;
}

PGR_HOT void
pgr_fence_watch_answer(void)
{
	if (whereToSendOutput != DestRemote || MyProcPort == NULL)
		return;
	answer_waits = true;
	pgr_stale_note_commit();
	pgr_fence_watch_connection();
}
