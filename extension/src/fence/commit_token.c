/*
 * fence/commit_token.c
 *		Makes and reads commit tokens, and sends them to a client that has asked for them.
 *
 * A new primary gives the transaction IDs of lost WAL again, so an ID alone names no transaction.  A token adds the
 * position of a WAL record that carries the ID.  A server that has replayed this record never gives the ID again.  One
 * that lacks the record also lacks the commit, which comes later.
 *
 * The last part of a token is a checksum over the other parts and the ID of the cluster.  It keeps out tokens that were
 * damaged, and those of other clusters, which use the same timeline numbers.  It is no secret, and grants nothing.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "access/xloginsert.h"
#include "catalog/pg_control.h"
#include "common/hashfn.h"
#include "libpq/libpq.h"

#include "base/hot.h"
#include "fence/commit_token.h"
#include "fence/fence.h"
#include "settings/settings.h"
#include "state/published_tables.h"

/* The name of the ParameterStatus, and its value in a transaction that has nothing to commit. */
#define PARAMETER "pg_replica.commit_token"
#define NOTHING_WRITTEN "none"

#define WHITE_SPACE " \t\n\v\f\r"

bool pgr_token_is_reported PGR_HOT_DATA = false;
bool pgr_token_cursor_is_held PGR_HOT_DATA = false;

static uint64
token_hash(const char *text, uint64 seed)
{
	return hash_bytes_extended((const unsigned char *) text, (int) strlen(text), seed);
}

uint64
pgr_token_cluster(void)
{
	PgrTable status;
	const char *id =
		pgr_table_find("status", &status) && status.n_rows > 0 ? pgr_table_value(&status, 0, "cluster_id") : "";

	return id[0] == '\0' ? 0 : token_hash(id, GetSystemIdentifier());
}

bool
pgr_token_mark(const TimeLineHistoryEntry *timeline, unsigned long long *mark)
{
	PgrTable history;
	bool published = pgr_table_find("history", &history);

	*mark = timeline->begin;
	for (int i = 0; i < history.n_rows; i++)
		if (strtoul(pgr_table_value(&history, i, "timeline"), NULL, 10) == timeline->tli)
			*mark += strtoull(pgr_table_value(&history, i, "at"), NULL, 10);
	return published;
}

static void
print_token(char *text, const PgrToken *token, uint64 cluster)
{
	int length =
		snprintf(text, PGR_TOKEN_SIZE, "%llx.%llx.%x.%llx.", token->xid, token->end, token->timeline, token->mark);

	snprintf(text + length, PGR_TOKEN_SIZE - length, "%llx", (unsigned long long) token_hash(text, cluster));
}

/*
 * The record is needed even after a write, because temporary and unlogged tables write no WAL.  In a savepoint it
 * carries the ID of the subtransaction, which is later than that of the top transaction.
 */
XLogRecPtr
pgr_token_log(void)
{
	char nothing = 0;

	(void) GetCurrentTransactionId();
	XLogBeginInsert();
	XLogRegisterData(&nothing, 1);
	return XLogInsert(RM_XLOG_ID, XLOG_NOOP);
}

bool
pgr_token_make(char *text)
{
	/* A primary gets another timeline, or takes writes for another cluster, only after all sessions have ended. */
	static PgrToken token;
	static uint64 cluster = 0;

	if (cluster == 0)
	{
		token.timeline = GetWALInsertionTimeLine();
		if (!pgr_token_mark(linitial(readTimeLineHistory(token.timeline)), &token.mark) ||
			(cluster = pgr_token_cluster()) == 0)
			return false;
	}
	token.end = pgr_token_log();
	token.xid = U64FromFullTransactionId(GetTopFullTransactionId());
	print_token(text, &token, cluster);
	return true;
}

PgrTokenKind
pgr_token_read(const char *text, uint64 cluster, PgrToken *token)
{
	const char *begin = text + strspn(text, WHITE_SPACE);
	const char *end = begin + strspn(begin, "0123456789abcdef.");
	char genuine[PGR_TOKEN_SIZE];
	unsigned long long checksum;
	int length = 0;

	if (sscanf(begin, "%16llx.%16llx.%8x.%16llx.%16llx%n", &token->xid, &token->end, &token->timeline, &token->mark,
			   &checksum, &length) != 5 ||
		begin + length != end || end[strspn(end, WHITE_SPACE)] != '\0')
		return PGR_TOKEN_MALFORMED;
	print_token(genuine, token, cluster);
	return strncmp(begin, genuine, length) == 0 && genuine[length] == '\0' ? PGR_TOKEN_GENUINE : PGR_TOKEN_FOREIGN;
}

/*
 * An empty value says nothing, and each transaction ends with one.  So a client behind a pooler never takes what one
 * session has said for a statement about a transaction in another session.  A standby says nothing at all:
 * Pgpool-II begins each transaction there too, and passes on what the standby reports.
 */
void
pgr_token_report(char status)
{
	static TransactionId reported_xid = InvalidTransactionId;
	char message[sizeof(PARAMETER) + PGR_TOKEN_SIZE] = PARAMETER;
	char *value = message + sizeof(PARAMETER);
	bool reports = pgr_report_commit_token && status == 'T' && !RecoveryInProgress();
	bool commit_may_write = pgr_fence_function_has_written || (pgr_token_cursor_is_held && !XactReadOnly);
	TransactionId xid = InvalidTransactionId;

	/* A NOTIFY or a cursor WITH HOLD would get its transaction ID only in the commit, which is too late. */
	if (reports)
		xid = commit_may_write ? GetTopTransactionId() : GetTopTransactionIdIfAny();
	if (reports == pgr_token_is_reported && xid == reported_xid)
		return;
	if (TransactionIdIsValid(xid))
		(void) pgr_token_make(value);
	else if (reports)
		strlcpy(value, NOTHING_WRITTEN, PGR_TOKEN_SIZE);
	pgr_token_is_reported = reports;
	reported_xid = xid;
	(void) pq_putmessage('S', message, sizeof(PARAMETER) + strlen(value) + 1);
}
