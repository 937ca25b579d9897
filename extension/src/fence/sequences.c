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
#include "tcop/tcopprot.h"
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

static bool statement_has_answered = false;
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

static void
await_confirmation(void)
{
	XLogRecPtr end = locks_are_gone ? GetXLogInsertRecPtr() : InvalidXLogRecPtr;
	List *relations;
	ListCell *cell;

	if (pgr_sync_mode == PGR_SYNC_OFF || pgr_commit_may_be_weaker())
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
	locks_are_gone = false;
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
	statement_has_answered = false;
}

void
pgr_sequences_note_use(void)
{
	static bool is_registered = false;

	if (!is_registered)
		RegisterXactCallback(transaction_event, NULL);
	is_registered = pgr_sequences_are_used = true;
}

bool
pgr_sequences_are_asked_for(const char *statement)
{
	return statement == NULL || strcasestr(statement, "nextval") != NULL;
}

/* A cursor or a function that was set up earlier in the transaction calls nextval() without a hook. */
void
pgr_sequences_check_message(char type, const char *message)
{
	/* DataRow, CopyData, NoticeResponse, FunctionCallResponse */
	statement_has_answered |= type == 'D' || type == 'd' || type == 'N' || type == 'V';
	/* CommandComplete, PortalSuspended, FunctionCallResponse */
	if (!statement_has_answered || (type != 'C' && type != 's' && type != 'V') || !IsTransactionState())
		return;
	statement_has_answered = false;
	if (type != 'C' || strncmp(message, "INSERT", 6) != 0 || pgr_sequences_are_asked_for(debug_query_string))
		await_confirmation();
}
