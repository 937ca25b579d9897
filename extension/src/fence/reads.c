/*
 * fence/reads.c
 *		Ordinary users may not read before the cluster has confirmed this node's data (rule B19, promise P19).
 *
 * After a crash, or at a promotion, a server shows commits that no client was
 * told about and no quorum has: a reader could act on what is lost a moment
 * later.  So ordinary users wait a moment, and are then refused.  Catalogs and
 * our own functions stay usable, and a superuser may look at everything.
 *
 * The same holds on a standby that had to replay a commit before it was confirmed.  Each check comes after the
 * statement's snapshot was taken.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/parallel.h"
#include "access/transam.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "miscadmin.h"
#include "storage/lmgr.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

#include "base/clock.h"
#include "base/hot.h"
#include "fence/confirmed.h"
#include "fence/fence.h"
#include "fence/sleepers.h"
#include "settings/settings.h"

void
pgr_reads_allow(bool allowed)
{
	pg_atomic_write_u32(&pgr_fence->reads, allowed ? 1 : 0);
	pg_memory_barrier();
	pgr_sleepers_wake(PGR_NEWS_OF_READS);
}

PGR_HOT bool
pgr_reads_are_allowed(void)
{
	if (RecoveryInProgress() && pgr_config.restored)
		return false;
	return pgr_sync_mode == PGR_SYNC_OFF || pg_atomic_read_u32(&pgr_fence->reads) != 0;
}

/* A commit that the snapshot may hold and a failover may discard, or 0.  A transaction's snapshot passes only once. */
static PGR_HOT XLogRecPtr
unconfirmed_commit(void)
{
	static LocalTransactionId passed = InvalidLocalTransactionId;
	XLogRecPtr commit;

	if (!RecoveryInProgress() || pgr_sync_mode == PGR_SYNC_OFF ||
		(IsolationUsesXactSnapshot() && passed == PgrTransactionOf(MyProc)))
		return InvalidXLogRecPtr;
	commit = pgr_confirmed_last_commit();
	if (!pgr_confirmed_covers(commit))
		return commit;
	if (FirstSnapshotSet)
		passed = PgrTransactionOf(MyProc);
	return InvalidXLogRecPtr;
}

PGR_HOT bool
pgr_reads_must_wait(void)
{
	return unconfirmed_commit() != InvalidXLogRecPtr || !pgr_reads_are_allowed();
}

/* As long as an ordinary election takes, and a little more. */
static bool
wait_for_permission(void)
{
	static uint32 wait_event = 0;
	XLogRecPtr commit = unconfirmed_commit();
	int64 since = pgr_now_ms();
	int64 until = since + (int64) pgr_election_timeout * 3 / 2;

	if (wait_event == 0)
		wait_event = WaitEventExtensionNew("PgReplicaReads");
	for (;;)
	{
		bool lacks_mark;

		pgr_sleepers_expect(PGR_NEWS_OF_READS);
		lacks_mark = RecoveryInProgress() && !pgr_confirmed_covers(commit);
		if (!lacks_mark && pgr_reads_are_allowed())
			return true;
		if (pgr_now_ms() >= until)
			return false;
		pgr_sleepers_sleep(lacks_mark ? pgr_confirmed_ask(since) : until - pgr_now_ms(), wait_event);
		CHECK_FOR_INTERRUPTS();
	}
}

/* A function with SECURITY DEFINER reads for its caller. */
static void
require(void)
{
	if (superuser_arg(GetOuterUserId()) || wait_for_permission())
		return;
	ereport(ERROR, (errcode(ERRCODE_CANNOT_CONNECT_NOW),
					errmsg("cannot read here yet: the cluster has not confirmed what this node holds"),
					pgr_config.restored && RecoveryInProgress()
						? errdetail("This node holds a restored backup, which only a superuser can read.")
						: errdetail("This node has just started, is being promoted or has lost its primary, and "
									"pg_replica.sync_mode promises that nobody sees a commit that can still be lost."),
					errhint("Try again, or use another node; pg_replica.status() says what this one waits for.")));
}

/* The tables behind a view are in the list, too. */
void
pgr_reads_require(List *relations)
{
	ListCell *cell;

	if (IsParallelWorker())
		return;
	foreach (cell, relations)
	{
		if (lfirst_oid(cell) >= FirstNormalObjectId && get_rel_relkind(lfirst_oid(cell)) != RELKIND_VIEW)
		{
			require();
			return;
		}
	}
}

/* The functions for large objects read them without the executor. */
void
pgr_reads_require_function(Oid function)
{
	if (!IsParallelWorker() && strncmp(get_func_name(function), "lo", 2) == 0)
		require();
}

/* COPY of a table reads it without the executor. */
void
pgr_reads_require_copy(CopyStmt *statement)
{
	Oid relation;

	if (statement->is_from || statement->relation == NULL)
		return;
	relation = RangeVarGetRelid(statement->relation, NoLock, true);
	if (OidIsValid(relation) && relation >= FirstNormalObjectId)
		require();
}
