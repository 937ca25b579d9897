/*
 * fence/commit.c
 *		No acknowledgement before the standbys have confirmed (promise P3).
 *
 * Postgres's own wait has ways around it: a cancelled, terminated or disturbed
 * wait, a session with a weaker synchronous_commit, a moment in which the
 * checkpointer has not read the setting yet.  So the wait is left to Postgres,
 * and whether it was successful is looked at afterwards, in the position that
 * the walsenders keep.
 *
 * Without "quorum" only a wait that Postgres itself began, for an operator's
 * own standbys, is looked at.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/transam.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/pg_subscription_rel.h"
#include "catalog/pg_user_mapping_d.h"
#include "executor/instrument.h"
#include "miscadmin.h"
#include "replication/logicalworker.h"
#include "replication/syncrep.h"
#include "replication/walsender.h"
#include "replication/walsender_private.h"
#include "replication/worker_internal.h"
#include "storage/ipc.h"
#include "storage/lock.h"
#include "utils/guc.h"

#include "base/hot.h"
#include "fence/fence.h"
#include "fence/sync_readers.h"
#include "settings/settings.h"

/*
 * When the commit began: had the transaction written, and how many records had
 * this process?  Other extensions may write after that, when Postgres calls them
 * as it calls us: Citus notes its remote transactions there.
 */
static bool had_written PGR_HOT_DATA = false;
static int64 records_before PGR_HOT_DATA = 0;

/*
 * End of the WAL of a COMMIT PREPARED or ROLLBACK PREPARED that this
 * transaction has run; such a command has no xid of its own.
 */
static bool ended_prepared PGR_HOT_DATA = false;
static XLogRecPtr prepared_end PGR_HOT_DATA = InvalidXLogRecPtr;

static bool
quorum_decides(void)
{
	return pg_atomic_read_u32(&pgr_fence->quorum) != 0;
}

static bool
is_weaker(void)
{
	return synchronous_commit < SYNCHRONOUS_COMMIT_REMOTE_FLUSH;
}

/*
 * Whether this process applies a transaction that its publisher sends again after a failover (subscription.c).  The
 * other commits of a worker that copies a table note which slot it has at the publisher.
 */
static bool
comes_again(void)
{
	return IsLogicalWorker() && (!am_tablesync_worker() || MyLogicalRepWorker->relstate == SUBREL_STATE_CATCHUP);
}

/*
 * No failover can take anything away with these commits.  A session that exits only drops its temporary tables, and
 * would ignore every signal while it waited.
 */
static bool
needs_no_standby(void)
{
	return proc_exit_inprogress || comes_again();
}

/*
 * strengthen
 *		For this transaction only, as SET LOCAL would: the session's own value is
 *		back when it ends, also when it was itself set in here.  Autovacuum chose
 *		to wait for nobody, and nobody waits for its answer.
 */
static PGR_HOT void
strengthen(void)
{
	if (quorum_decides() && is_weaker() && !pgr_allow_weaker_commit && !PgrAmAutovacuum() && !needs_no_standby())
		(void) set_config_option("synchronous_commit", "on", PGC_USERSET, PGC_S_SESSION, GUC_ACTION_LOCAL, true, 0,
								 false);
}

/*
 * A commit keeps its session as long as it waits, also when its client has given up,
 * and tries again in another one.  Sessions that only read need some, too.
 */
static void
refuse_to_wait(void)
{
	ereport(ERROR,
			(errcode(ERRCODE_INSUFFICIENT_RESOURCES),
			 errmsg("cannot commit: half of all sessions wait for a standby to confirm a commit already"),
			 errdetail("\"synchronous_standby_names\" is %s, and too few of these confirm anything.", pgr_sync_names()),
			 errhint("pg_replica.check() says what these commits wait for.")));
}

/* Without a quorum, or where the operator allows less, Postgres's own rules hold. */
static PGR_HOT void
hold_on(bool writes)
{
	if (!quorum_decides() || is_weaker())
		return;
	if (writes && pg_atomic_read_u32(&pgr_fence->crowded) != 0)
		refuse_to_wait();
	pgr_wait_begins(writes);
}

/* A prepared transaction is visible to nobody, so its wait may be given up. */
PGR_HOT void
pgr_commit_begins(bool prepare)
{
	if (proc_exit_inprogress && quorum_decides())
		synchronous_commit = Min(synchronous_commit, SYNCHRONOUS_COMMIT_LOCAL_FLUSH);
	strengthen();
	had_written = XactLastRecEnd != InvalidXLogRecPtr;
	records_before = pgWalUsage.wal_records;
	if (!prepare)
		hold_on(TransactionIdIsValid(GetTopTransactionIdIfAny()));
}

void
pgr_commit_prepared_begins(void)
{
	strengthen();
	hold_on(true);
}

void
pgr_commit_prepared_ended(void)
{
	ended_prepared = true;
	prepared_end = XactLastRecEnd;
	pgr_wait_remove_callback();
}

PGR_HOT bool
pgr_commit_ended_prepared(void)
{
	return ended_prepared;
}

PGR_HOT void
pgr_commit_forget(void)
{
	had_written = false;
	ended_prepared = false;
	prepared_end = InvalidXLogRecPtr;
	pgr_wait_ends();
}

/* Postgres waits for no standby when there is nothing but the record of the commit, as of a NOTIFY. */
static PGR_HOT bool
has_written(void)
{
	return had_written || pgWalUsage.wal_records - records_before > 1;
}

/*
 * confirmed_by_standbys
 *		Up to where have enough standbys confirmed, for a wait of this kind?
 */
static PGR_HOT XLogRecPtr
confirmed_by_standbys(bool commit)
{
	int mode = SYNC_REP_WAIT_FLUSH;
	bool weaker = pgr_allow_weaker_commit || !quorum_decides();

	if (weaker && synchronous_commit == SYNCHRONOUS_COMMIT_REMOTE_WRITE)
		mode = SYNC_REP_WAIT_WRITE;
	else if (commit && synchronous_commit == SYNCHRONOUS_COMMIT_REMOTE_APPLY)
		mode = SYNC_REP_WAIT_APPLY;

	pg_read_barrier();
	return *(volatile XLogRecPtr *) &WalSndCtl->lsn[mode];
}

/*
 * commit_is_confirmed
 *		A cancelled wait for a standby is no confirmation, although Postgres
 *		would tell the client that the commit succeeded.
 */
static PGR_HOT bool
commit_is_confirmed(void)
{
	if (has_written() && XactLastCommitEnd > confirmed_by_standbys(true))
		return false;
	if (ended_prepared && prepared_end > confirmed_by_standbys(true))
		return false;
	return true;
}

/*
 * prepare_is_confirmed
 *		The same for PREPARE TRANSACTION, which does not leave the end of its
 *		record anywhere.  It lies between the start of our last record and the
 *		flush position; when the standbys' position is in between too, waiting
 *		for the latter decides.
 */
static bool
prepare_is_confirmed(void)
{
	XLogRecPtr confirmed = confirmed_by_standbys(false);
	XLogRecPtr flushed;

	if (confirmed <= ProcLastRecPtr)
		return false;

	flushed = GetFlushRecPtr(NULL);
	if (confirmed < flushed)
		SyncRepWaitForLSN(flushed, false);
	return confirmed_by_standbys(false) >= flushed;
}

/*
 * waits_by_hand
 *		Do commits wait for an operator's own standbys?  A session has the text
 *		with which its statement began.  When the operator has taken it back,
 *		Postgres releases who waits, and nobody gives the confirmation any more.
 */
static PGR_HOT bool
waits_by_hand(void)
{
	return SyncRepStandbyNames != NULL && SyncRepStandbyNames[0] != '\0' && pgr_sync_is_by_hand(SyncRepStandbyNames) &&
		   !pgr_sync_lets_pass();
}

/*
 * Where an application has made one weaker commit, the next may come at any time.  Those of set() are exceptions, and
 * are known by its lock.
 */
static void
count_weaker_commit(void)
{
	LOCKTAG mappings;
	uint64 until = PG_UINT64_MAX;

	pg_atomic_fetch_add_u64(&pgr_fence->weaker_commits, 1);
	if (pg_atomic_read_u64(&pgr_fence->weaker_until) == until)
		return;
	SET_LOCKTAG_RELATION(mappings, MyDatabaseId, UserMappingRelationId);
	if (LockHeldByMe(&mappings, ShareUpdateExclusiveLock PGR_SINCE_17(, false)))
		until = XactLastCommitEnd;
	pg_atomic_write_u64(&pgr_fence->weaker_until, until);
}

/*
 * must_be_confirmed
 *		Whether the quorum decides is read after the flush, behind a barrier.
 *		The node worker sets it, and then reads the flush position: a commit
 *		that does not see it is in what the worker waits for, before it tells
 *		the cluster that acknowledged commits are on the quorum (rule A8).
 *
 *		Without a quorum an operator's own synchronous_standby_names count, but
 *		not the cluster's.
 */
static PGR_HOT bool
must_be_confirmed(void)
{
	if (is_weaker() && needs_no_standby())
		return false;
	pg_memory_barrier();
	if (quorum_decides())
	{
		if (!is_weaker() || !pgr_allow_weaker_commit)
			return true;
		count_weaker_commit();
	}
	else if (!waits_by_hand())
		return false;
	return SyncRepRequested() && SyncRepStandbyNames != NULL && SyncRepStandbyNames[0] != '\0';
}

PGR_HOT bool
pgr_commit_is_confirmed(bool prepare)
{
	if (WalSndCtl == NULL || (!prepare && !has_written() && !ended_prepared) || !must_be_confirmed())
		return true;
	return prepare ? prepare_is_confirmed() : commit_is_confirmed();
}

/* Have they all that was written here up to "end", if they must? */
bool
pgr_commit_reached_standbys(XLogRecPtr end)
{
	pg_memory_barrier();
	return !quorum_decides() || end <= *(volatile XLogRecPtr *) &WalSndCtl->lsn[SYNC_REP_WAIT_FLUSH];
}

bool
pgr_commit_may_be_weaker(void)
{
	return is_weaker() && pgr_allow_weaker_commit;
}
