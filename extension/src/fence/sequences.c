/*
 * fence/sequences.c
 *		A statement that has taken a number from a sequence ends only when no failover gives it again (decision 59).
 *
 * One WAL record covers 33 calls of nextval(), in whichever sessions, and the sequence's page has the end of the last
 * such record.  No hook tells which sequence is used, but the transaction keeps a lock on it.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/relation.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "miscadmin.h"
#include "storage/bufmgr.h"
#include "tcop/pquery.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "base/clock.h"
#include "base/hot.h"
#include "fence/confirmed.h"
#include "fence/drain.h"
#include "fence/fence.h"
#include "fence/sequences.h"
#include "settings/settings.h"

bool pgr_sequences_are_used PGR_HOT_DATA = false;

/* Calls of nextval() that any later statement may repeat without a hook, such as those of a PL/pgSQL function. */
static uint64 loose_calls = 0;
/* A plan whose calls are not among those, until its executor ends.  It takes numbers only when it runs. */
static QueryDesc *plan = NULL;
static bool plan_has_run = false;

static bool statement_has_answered = false;
static bool insert_asks = false;
/* A procedure has rolled back, which has released its locks.  Its variables may still hold numbers. */
static bool locks_are_gone = false;

/* It may have more.  Another process can move a lock from the array to the lists, but leaves the array as it is. */
static List *
locked_relations(void)
{
	List *relations = NIL;

	for (int i = 0; i < PGR_FAST_LOCKS; i++)
		if (MyProc->fpRelId[i] >= FirstNormalObjectId)
			relations = lappend_oid(relations, MyProc->fpRelId[i]);
	for (int i = 0; i < NUM_LOCK_PARTITIONS; i++)
	{
		void *head = &MyProc->myProcLocks[i];

		if (PgrNextLink(head) == head)
			continue;
		LWLockAcquire(LockHashPartitionLockByIndex(i), LW_SHARED);
		for (char *link = PgrNextLink(head); link != head; link = PgrNextLink(link))
		{
			PROCLOCK *held = (PROCLOCK *) (link - offsetof(PROCLOCK, procLink));
			LOCKTAG *tag = &held->tag.myLock->tag;

			if (tag->locktag_type == LOCKTAG_RELATION && (held->holdMask & LOCKBIT_ON(RowExclusiveLock)) != 0)
				relations = lappend_oid(relations, tag->locktag_field2);
		}
		LWLockRelease(LockHashPartitionLockByIndex(i));
	}
	return relations;
}

/* 0 unless this is a logged sequence that the transaction has used. */
static XLogRecPtr
last_record_of(Oid id)
{
	XLogRecPtr end = InvalidXLogRecPtr;
	Relation sequence;
	LOCKTAG tag;

	SET_LOCKTAG_RELATION(tag, MyDatabaseId, id);
	if (!PgrLockIsHeld(&tag, RowExclusiveLock) || get_rel_relkind(id) != RELKIND_SEQUENCE)
		return end;
	sequence = relation_open(id, NoLock);
	if (RelationNeedsWAL(sequence))
	{
		Buffer buffer = ReadBuffer(sequence, 0);

		LockBuffer(buffer, BUFFER_LOCK_SHARE);
		end = PageGetLSN(BufferGetPage(buffer));
		UnlockReleaseBuffer(buffer);
	}
	relation_close(sequence, NoLock);
	return end;
}

/* Since the last wait.  Otherwise a session would wait for the records of others at each statement. */
static bool
may_have_taken_numbers(void)
{
	return loose_calls > 0 || plan_has_run || locks_are_gone;
}

static void
await_confirmation(void)
{
	XLogRecPtr end = locks_are_gone ? GetXLogInsertRecPtr() : InvalidXLogRecPtr;
	List *relations;
	ListCell *cell;

	if (!may_have_taken_numbers() || pgr_sync_mode == PGR_SYNC_OFF || pgr_commit_may_be_weaker())
		return;
	/* The next record begins behind the header of a new page, and no WAL can be flushed up to there. */
	if (end % wal_segment_size == SizeOfXLogLongPHD || end % XLOG_BLCKSZ == SizeOfXLogShortPHD)
		end -= end % XLOG_BLCKSZ;
	relations = locked_relations();
	foreach (cell, relations)
	{
		XLogRecPtr record = last_record_of(lfirst_oid(cell));

		end = Max(end, record);
	}
	list_free(relations);
	XLogFlush(end);
	for (int64 since_ms = pgr_now_ms(); !pgr_confirmed_includes(end); pgr_confirmed_pause(since_ms))
		pgr_drain_require();
	plan_has_run = locks_are_gone = false;
}

/* A commit that waits for standbys comes after the sequences' records, and so confirms them. */
static void
transaction_event(XactEvent event, void *arg)
{
	if (!pgr_sequences_are_used)
		return;
	if (event == XACT_EVENT_PRE_COMMIT &&
		(XactLastRecEnd == InvalidXLogRecPtr || !TransactionIdIsValid(GetTopTransactionIdIfAny())))
		await_confirmation();
	pgr_sequences_are_used = locks_are_gone = event == XACT_EVENT_ABORT && ActivePortal != NULL;
	plan_has_run = statement_has_answered = insert_asks = false;
	loose_calls = 0;
}

void
pgr_sequences_fill_rows(void *unused)
{
}

void
pgr_sequences_note_use(void)
{
	static bool is_registered = false;

	if (error_context_stack != NULL && error_context_stack->callback == pgr_sequences_fill_rows)
		return;
	if (!is_registered)
		RegisterXactCallback(transaction_event, NULL);
	is_registered = pgr_sequences_are_used = true;
	loose_calls++;
	/* An argument of EXECUTE is not in the text of the prepared statement. */
	insert_asks |= ActivePortal != NULL && ActivePortal->commandTag == CMDTAG_EXECUTE;
}

uint64
pgr_sequences_loose_calls(void)
{
	return loose_calls;
}

/* A plan does not tell a call of nextval() from a default, but its text does.  A string can have many statements. */
static bool
asks_for_number(const QueryDesc *query)
{
	const PlannedStmt *planned = query->plannedstmt;
	const char *text = query->sourceText;
	char *own;
	bool asks;

	/* A body in BEGIN ATOMIC has no text. */
	if (text == NULL || text[0] == '\0')
		return true;
	if (planned->stmt_location < 0 || planned->stmt_len <= 0)
		return strcasestr(text + Max(planned->stmt_location, 0), "nextval") != NULL;
	own = pnstrdup(text + planned->stmt_location, planned->stmt_len);
	asks = strcasestr(own, "nextval") != NULL;
	pfree(own);
	return asks;
}

static void
forget_plan(void *unused)
{
	plan = NULL;
}

void
pgr_sequences_note_plan(QueryDesc *query, uint64 loose_calls_before)
{
	static MemoryContextCallback at_end = {.func = forget_plan};
	bool writes = query->operation != CMD_SELECT || query->plannedstmt->hasModifyingCTE;

	if (loose_calls == loose_calls_before)
		return;
	/* The number of a default is as safe as its row, and needs no wait of its own. */
	if (writes && !asks_for_number(query))
		loose_calls = loose_calls_before;
	else if (plan == NULL)
	{
		loose_calls = loose_calls_before;
		plan = query;
		MemoryContextRegisterResetCallback(query->estate->es_query_cxt, &at_end);
	}
	pgr_sequences_are_used = may_have_taken_numbers() || plan != NULL;
}

void
pgr_sequences_note_run(QueryDesc *query)
{
	plan_has_run |= query == plan;
}

/* The statements of triggers and functions have other texts than the portal. */
void
pgr_sequences_note_end_of_run(QueryDesc *query)
{
	if (query->operation == CMD_INSERT && ActivePortal != NULL && query->sourceText == ActivePortal->sourceText)
		insert_asks |= asks_for_number(query);
}

void
pgr_sequences_check_message(char type, const char *message)
{
	bool must_wait;

	/* DataRow, CopyData, NoticeResponse, FunctionCallResponse */
	statement_has_answered |= type == 'D' || type == 'd' || type == 'N' || type == 'V';
	/* CommandComplete, PortalSuspended, FunctionCallResponse */
	if ((type != 'C' && type != 's' && type != 'V') || !IsTransactionState())
		return;
	must_wait = statement_has_answered && (type != 'C' || strncmp(message, "INSERT", 6) != 0 || insert_asks);
	statement_has_answered = insert_asks = false;
	if (must_wait)
		await_confirmation();
}
