/*
 * fence/reads.c
 *		Ordinary users may not read before the cluster has confirmed this node's data (rule B19).
 *
 * After a crash, or at a promotion, a server shows commits that no client was
 * told about and no quorum has: a reader could act on what is lost a moment
 * later.  So ordinary users wait a moment, and are then refused.  Catalogs and
 * our own functions stay usable, and a superuser may look at everything.
 *
 * Ways to read data without the executor (large objects, statistics, an open cursor's snapshot) are
 * not covered.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/parallel.h"
#include "access/transam.h"
#include "access/xlog.h"
#include "catalog/namespace.h"
#include "miscadmin.h"
#include "storage/lmgr.h"

#include "base/clock.h"
#include "base/hot.h"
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

/* As long as an ordinary election takes, and a little more. */
static bool
wait_for_permission(void)
{
	static uint32 wait_event = 0;
	int64 until = pgr_now_ms() + (int64) pgr_election_timeout * 3 / 2;

	if (wait_event == 0)
		wait_event = WaitEventExtensionNew("PgReplicaReads");
	for (;;)
	{
		pgr_sleepers_expect(PGR_NEWS_OF_READS);
		if (pgr_reads_are_allowed())
			return true;
		if (pgr_now_ms() >= until)
			return false;
		pgr_sleepers_sleep(until - pgr_now_ms(), wait_event);
		CHECK_FOR_INTERRUPTS();
	}
}

static void
require(void)
{
	if (superuser() || wait_for_permission())
		return;
	ereport(ERROR, (errcode(ERRCODE_CANNOT_CONNECT_NOW),
					errmsg("cannot read here yet: the cluster has not confirmed what this node holds"),
					pgr_config.restored && RecoveryInProgress()
						? errdetail("This node holds a restored backup, which only a superuser can read.")
						: errdetail("This node has just started or is being promoted, and pg_replica.sync_mode "
									"promises that nobody sees a commit that can still be lost."),
					errhint("Try again, or use another node; pg_replica.status() says what this one waits for.")));
}

void
pgr_reads_require(List *relations)
{
	ListCell *cell;

	if (IsParallelWorker())
		return;
	foreach (cell, relations)
	{
		if (lfirst_oid(cell) >= FirstNormalObjectId)
		{
			require();
			return;
		}
	}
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
