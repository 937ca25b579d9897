/*
 * sql/commit_outcome.c
 *		commit_token() and was_committed(): a client finds out whether a commit whose answer was lost has happened.
 *
 * An answer that is not certain is an error (promise P17).  Its SQLSTATE is 55000 if the client should ask again, and
 * 22023 if this cluster will never know.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/timeline.h"
#include "access/transam.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "miscadmin.h"
#include "storage/procarray.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/xid8.h"

#include "base/clock.h"
#include "base/refuse.h"
#include "fence/commit_token.h"
#include "fence/drain.h"
#include "fence/fence.h"

/* So long a call waits for the transaction to end, and then again for the standbys. */
#define PATIENCE_MS 2000

PG_FUNCTION_INFO_V1(pgr_sql_commit_token);
PG_FUNCTION_INFO_V1(pgr_sql_was_committed);

Datum
pgr_sql_commit_token(PG_FUNCTION_ARGS)
{
	char token[PGR_TOKEN_SIZE];

	/* In autocommit mode the token would be that of this statement, and not of the writes that follow. */
	if (!IsTransactionBlock())
		ereport(ERROR, (errcode(ERRCODE_NO_ACTIVE_SQL_TRANSACTION),
						errmsg("pg_replica.commit_token() can only be used in transaction blocks"),
						errhint("Call it between BEGIN and COMMIT.")));
	PreventCommandDuringRecovery("pg_replica.commit_token()");
	if (pgr_fence != NULL)
		pgr_drain_require();
	if (pgr_fence == NULL || !pgr_token_make(token))
		REFUSE(errmsg("cannot make a commit token, because this server knows of no pg_replica cluster"));
	PG_RETURN_TEXT_P(cstring_to_text(token));
}

static void
outcome_is_unknown(const char *why)
{
	ereport(ERROR,
			(errcode(ERRCODE_INVALID_PARAMETER_VALUE), errmsg("cannot know whether the transaction was committed"),
			 errdetail_internal("%s", why), errhint("Look for the rows that the transaction would have written.")));
}

static void
outcome_comes_later(const char *why)
{
	REFUSE(errmsg("cannot tell yet whether the transaction was committed"), errdetail_internal("%s", why),
		   errhint("Ask again, on a new connection to the primary."));
}

static void
require_primary_for_outcome(void)
{
	if (RecoveryInProgress() || (!pgr_fence_is_open() && !pgr_fence_reopens()))
		outcome_comes_later("This server is not the primary now.");
}

static void
wait_for_outcome(int64 begun_ms, const char *why)
{
	int64 waited = pgr_now_ms() - begun_ms;

	if (waited >= PATIENCE_MS)
		outcome_comes_later(why);
	(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, 1 + waited / 10,
					 WaitEventExtensionNew("PgReplicaOutcome"));
	ResetLatch(MyLatch);
	CHECK_FOR_INTERRUPTS();
}

/* Whether this server's WAL has the record that the token names.  The history begins with the present timeline. */
static bool
token_is_in_history(const PgrToken *token)
{
	TimeLineID present = GetWALInsertionTimeLine();
	XLogRecPtr end = GetXLogInsertRecPtr();
	ListCell *cell;

	if (token->timeline > present || (token->timeline == present && token->end > end))
		outcome_is_unknown("The token is ahead of this primary, which may have been restored from a snapshot.");
	foreach (cell, readTimeLineHistory(present))
	{
		TimeLineHistoryEntry *entry = lfirst(cell);
		unsigned long long mark;

		if (entry->tli != token->timeline)
			end = Min(end, entry->begin);
		else if (!pgr_token_mark(entry, &mark))
			outcome_comes_later("The node worker has not published the history of the cluster.");
		else if (mark != token->mark)
			outcome_is_unknown("The token is older than pg_replica.history(), or its timeline number was given twice.");
		else
			return token->end <= end;
	}
	return false;
}

/* An operator may have revoked a built-in function, and was_committed() must be no way around that. */
static bool
may_call_for_outcome(Oid function)
{
	return DatumGetBool(
		DirectFunctionCall2(has_function_privilege_id, ObjectIdGetDatum(function), CStringGetTextDatum("execute")));
}

/* Ends the session by the rules of pg_terminate_backend(), whose refusal is no reason to stop asking. */
static void
force_outcome(int pid)
{
	volatile bool allowed = may_call_for_outcome(F_PG_TERMINATE_BACKEND);
	MemoryContext context = CurrentMemoryContext;

	PG_TRY();
	{
		if (allowed)
			(void) DirectFunctionCall2(pg_terminate_backend, Int32GetDatum(pid), Int64GetDatum(0));
	}
	PG_CATCH();
	{
		if (geterrcode() != ERRCODE_INSUFFICIENT_PRIVILEGE)
			PG_RE_THROW();
		MemoryContextSwitchTo(context);
		FlushErrorState();
		allowed = false;
	}
	PG_END_TRY();
	if (!allowed)
		outcome_comes_later("The transaction is still open, in a session that this role may not terminate.");
}

static const char *
status_for_outcome(FullTransactionId xid)
{
	LOCAL_FCINFO(call, 1);
	Datum status;

	InitFunctionCallInfoData(*call, NULL, 1, InvalidOid, NULL, NULL);
	call->args[0] = (NullableDatum){FullTransactionIdGetDatum(xid), false};
	status = pg_xact_status(call);
	if (call->isnull)
		outcome_is_unknown("The transaction is so old that PostgreSQL has discarded its status.");
	return TextDatumGetCString(status);
}

/* A transaction that is still open could commit after the answer, so its session is ended first. */
static bool
outcome_is_commit(FullTransactionId full)
{
	TransactionId xid = XidFromFullTransactionId(full);
	int64 begun_ms = pgr_now_ms();
	const char *status;
	int pid = BackendXidGetPid(xid);

	for (bool first = true; strcmp(status = status_for_outcome(full), "in progress") == 0; first = false)
	{
		/* A commit that waits for standbys cannot be rolled back, so its session is left alone. */
		bool commits = TransactionIdDidCommit(xid);

		if (first && pid != 0 && !commits)
			force_outcome(pid);
		wait_for_outcome(begun_ms, commits	  ? "Its commit waits for a standby."
								   : pid == 0 ? "It is prepared, and waits for COMMIT PREPARED or ROLLBACK PREPARED."
											  : "Its session was terminated, and has not ended yet.");
	}
	return strcmp(status, "committed") == 0;
}

/*
 * The outcome must survive the next failover, also if the commit had waited for no standby.  So this transaction
 * writes, and its answer leaves as that of any commit does.  The wait is here as well, because a client can get the row
 * before that commit.
 */
static void
secure_outcome(void)
{
	XLogRecPtr end = pgr_token_log();
	int64 begun_ms;

	if (synchronous_commit < SYNCHRONOUS_COMMIT_REMOTE_FLUSH)
		(void) set_config_option("synchronous_commit", "on", PGC_USERSET, PGC_S_SESSION, GUC_ACTION_LOCAL, true, 0,
								 false);
	XLogFlush(end);
	for (begun_ms = pgr_now_ms(); !pgr_commit_reached_standbys(end);)
		wait_for_outcome(begun_ms, "Too few standbys have confirmed this server's WAL.");
	require_primary_for_outcome();
}

/* The function is not strict, since many programs would take a null for false. */
Datum
pgr_sql_was_committed(PG_FUNCTION_ARGS)
{
	PgrToken token;
	PgrTokenKind kind;
	uint64 cluster;
	bool committed;

	if (IsTransactionBlock())
		ereport(ERROR, (errcode(ERRCODE_ACTIVE_SQL_TRANSACTION),
						errmsg("pg_replica.was_committed() cannot run inside a transaction block"),
						errhint("Call it in autocommit mode, as a statement of its own.")));
	if (!may_call_for_outcome(F_PG_XACT_STATUS))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE), errmsg("permission denied for function pg_xact_status")));
	/* A node that was started without the library is a standby, and its cluster's primary can answer. */
	if (pgr_fence == NULL && !RecoveryInProgress())
		outcome_is_unknown("This server is not a node of a pg_replica cluster.");
	require_primary_for_outcome();
	if ((cluster = pgr_token_cluster()) == 0)
		outcome_comes_later("The node worker has not published the ID of the cluster.");
	kind = pgr_token_read(PG_ARGISNULL(0) ? "" : text_to_cstring(PG_GETARG_TEXT_PP(0)), cluster, &token);
	if (kind == PGR_TOKEN_MALFORMED)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE), errmsg("argument is not in the form of a commit token"),
				 errdetail("A token is five hexadecimal numbers in lower case, with dots between them."),
				 errhint("Copy the whole token, without quotes or brackets.")));
	if (kind == PGR_TOKEN_FOREIGN)
		outcome_is_unknown(
			"The token is cut short or mistyped, or it is of another cluster. A cluster "
			"is another one after adopt(), force_new_cluster() or a major upgrade, and so is a second site.");
	committed = token_is_in_history(&token) && outcome_is_commit(FullTransactionIdFromU64(token.xid));
	secure_outcome();
	PG_RETURN_BOOL(committed);
}
