/*
 * fence/reads.c
 *		Who may read where (rule B19, promises P18 and P19).
 *
 * After a crash, or at a promotion, a server shows commits that no client was told about and no quorum has: a reader
 * could act on what is lost a moment later.  So does a standby that had to replay a commit before it was confirmed.  A
 * fenced primary may lack the commits of its successor.  On all of these a statement waits a moment, and is then
 * refused.  Catalogs and our own functions stay usable.  Each check comes after the statement has its snapshot and its
 * locks.
 *
 * When that state has lasted, logins are refused as well, so that a driver goes on to its next host.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/htup_details.h"
#include "access/parallel.h"
#include "access/transam.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_class.h"
#include "libpq/libpq-be.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

#include "base/clock.h"
#include "base/hot.h"
#include "fence/confirmed.h"
#include "fence/fence.h"
#include "fence/opening.h"
#include "fence/sleepers.h"
#include "settings/settings.h"

/* The last transaction whose snapshot was found to have only confirmed commits. */
static LocalTransactionId passed = InvalidLocalTransactionId;

void
pgr_reads_allow(bool allowed)
{
	pg_atomic_write_u32(&pgr_fence->reads, allowed ? 1 : 0);
	pg_memory_barrier();
	pgr_sleepers_wake(PGR_NEWS_OF_READS);
}

static PGR_HOT bool
is_restored(void)
{
	return RecoveryInProgress() && pgr_config.restored;
}

PGR_HOT bool
pgr_reads_are_allowed(void)
{
	return !is_restored() && (pgr_sync_mode == PGR_SYNC_OFF || pg_atomic_read_u32(&pgr_fence->reads) != 0);
}

/* A commit that a statement may see and a failover may discard, or 0. */
static PGR_HOT XLogRecPtr
unconfirmed_commit(void)
{
	XLogRecPtr commit;

	if (!RecoveryInProgress() || pgr_sync_mode == PGR_SYNC_OFF)
		return InvalidXLogRecPtr;
	commit = pgr_confirmed_last_commit();
	if (!pgr_confirmed_covers(commit))
		return commit;
	if (FirstSnapshotSet)
		passed = PgrTransactionOf(MyProc);
	return InvalidXLogRecPtr;
}

/* A standby that was promoted may wait seconds for its first lease, and be the only node left for readers. */
static bool
still_serves_as_standby(void)
{
	return pg_atomic_read_u32(&pgr_fence->changes) == 0 &&
		   pgr_now_ms() < (int64) pg_atomic_read_u64(&pgr_fence->readers_until_ms);
}

static bool
is_fenced(void)
{
	return !RecoveryInProgress() && pgr_sync_mode != PGR_SYNC_OFF && !pgr_fence_is_open() && !still_serves_as_standby();
}

/* A session that has known this server as the primary is refused more, by fence/stale_answers.c. */
static PGR_HOT bool
is_new_on_fenced(void)
{
	return !pgr_fence_known_as_primary && MyProcPort != NULL && is_fenced();
}

PGR_HOT bool
pgr_reads_must_wait(void)
{
	return unconfirmed_commit() != InvalidXLogRecPtr || !pgr_reads_are_allowed() || is_new_on_fenced();
}

/* Whether this node can answer nobody now, or has still to confirm this commit. */
static bool
is_closed(XLogRecPtr commit)
{
	return !pgr_reads_are_allowed() || (RecoveryInProgress() && !pgr_confirmed_covers(commit)) || is_fenced();
}

/* As long as an ordinary election takes, and a little more. */
static bool
wait_for_permission(XLogRecPtr commit)
{
	static uint32 wait_event = 0;
	int64 since = pgr_now_ms();
	int64 until = since + (int64) pgr_election_timeout * 3 / 2;

	if (wait_event == 0)
		wait_event = WaitEventExtensionNew("PgReplicaReads");
	for (;;)
	{
		bool lacks_mark;

		pgr_sleepers_expect(PGR_NEWS_OF_READS);
		lacks_mark = RecoveryInProgress() && !pgr_confirmed_covers(commit);
		if (!lacks_mark && pgr_reads_are_allowed() && !is_new_on_fenced())
			return true;
		if (pgr_now_ms() >= until)
			return false;
		pgr_sleepers_sleep(lacks_mark ? pgr_confirmed_ask(since) : until - pgr_now_ms(), wait_event);
		CHECK_FOR_INTERRUPTS();
	}
}

static void
refuse_reader(int level, const char *hint)
{
	ereport(level, (errcode(ERRCODE_CANNOT_CONNECT_NOW),
					errmsg("cannot read here yet: the cluster has not confirmed what this node holds"),
					is_restored() ? errdetail("This node holds a restored backup, which only a superuser can read.")
					: is_fenced() ? errdetail("This node is a fenced primary, and another one may have later commits.")
								  : errdetail("This node has just started, is being promoted or has lost its primary, "
											  "and may hold a commit that can still be lost."),
					errhint("%s", hint)));
}

/*
 * Applications log in as superusers, too, but over TCP.  A function with SECURITY DEFINER reads for its caller, and a
 * session after SET ROLE as that role.  A copy beside its node is never confirmed, and no application looks for it.
 */
static bool
is_operator(void)
{
	return (pgr_config.original != NULL || MyProcPort == NULL || MyProcPort->raddr.addr.ss_family == AF_UNIX ||
			is_restored()) &&
		   superuser_arg(GetOuterUserId());
}

static void
require(XLogRecPtr commit)
{
	if (!wait_for_permission(commit))
		refuse_reader(ERROR, "Try again, or use another node; pg_replica.status() says what this one waits for.");
	/* The fence may have opened meanwhile. */
	pgr_fence_note_role();
}

static bool
snapshot_has_passed(void)
{
	return IsolationUsesXactSnapshot() && passed == PgrTransactionOf(MyProc);
}

/*
 * TRUNCATE and the rewrite of a table ignore snapshots, but change the table's row in pg_class.  The loss of a
 * partition does not change its parent's.
 */
static bool
may_outrun_snapshot(HeapTuple relation, bool with_children)
{
	return (with_children && ((Form_pg_class) GETSTRUCT(relation))->relhassubclass) ||
		   XidInMVCCSnapshot(HeapTupleHeaderGetXmin(relation->t_data), GetTransactionSnapshot());
}

/* The tables behind a view are in the list, too.  A dump has passed with its snapshot, and so waits no more. */
void
pgr_reads_require(List *relations, bool with_children)
{
	XLogRecPtr commit = unconfirmed_commit();
	bool reads_table = false;
	bool sees_commit = !snapshot_has_passed();
	ListCell *cell;

	if (IsParallelWorker() || is_operator())
		return;
	foreach (cell, relations)
	{
		Oid oid = lfirst_oid(cell);
		HeapTuple row = oid < FirstNormalObjectId ? NULL : SearchSysCache1(RELOID, ObjectIdGetDatum(oid));
		Form_pg_class relation = row == NULL ? NULL : (Form_pg_class) GETSTRUCT(row);

		if (row == NULL)
			continue;
		if (relation->relkind != RELKIND_VIEW && relation->relnamespace != get_namespace_oid("pg_replica", true))
		{
			reads_table = true;
			sees_commit = sees_commit || may_outrun_snapshot(row, with_children);
		}
		ReleaseSysCache(row);
	}
	if (reads_table)
		require(sees_commit ? commit : InvalidXLogRecPtr);
}

/*
 * The functions for large objects read them without the executor.  An advisory lock shows no commit, but the next
 * primary would grant it again, so a fenced one does not give it even to an operator.
 */
void
pgr_reads_require_function(Oid function)
{
	const char *name = get_func_name(function);

	if (IsParallelWorker())
		return;
	if (strncmp(name, "lo", 2) == 0 && !is_operator())
		require(snapshot_has_passed() ? InvalidXLogRecPtr : unconfirmed_commit());
	if (strstr(name, "advisory") != NULL && strstr(name, "unlock") == NULL && (is_new_on_fenced() || !is_operator()))
		require(InvalidXLogRecPtr);
}

/* COPY of a table reads it without the executor.  It would take this lock next, and may have to wait for it. */
void
pgr_reads_require_copy(CopyStmt *statement)
{
	Oid relation;

	if (statement->is_from || statement->relation == NULL)
		return;
	relation = RangeVarGetRelid(statement->relation, AccessShareLock, true);
	if (pgr_reads_must_wait())
		pgr_reads_require(list_make1_oid(relation), false);
}

/*
 * pgr_reads_look
 *		For how long this node has been closed to readers.  A busy standby may have an unconfirmed commit at each look,
 *		so the time counts only while it is the same one.
 */
int64
pgr_reads_look(void)
{
	int64 now = pgr_now_ms();
	int64 since = (int64) pg_atomic_read_u64(&pgr_fence->unreadable_ms);

	if (since != 0 && is_closed(pg_atomic_read_u64(&pgr_fence->unreadable_commit)))
		return now - since;
	pg_atomic_write_u64(&pgr_fence->unreadable_commit, unconfirmed_commit());
	since = is_closed(pg_atomic_read_u64(&pgr_fence->unreadable_commit)) ? now : 0;
	pg_atomic_write_u64(&pgr_fence->unreadable_ms, since);
	return 0;
}

/* Longer than a failover or a stall, whose logins go on as ever.  Restored data stays so until an operator acts. */
static bool
stays_closed(void)
{
	return is_restored() || pgr_reads_look() > 2 * (int64) pgr_election_timeout + pgr_fence_renewal_patience_ms();
}

/* Those who repair, watch or replicate this node.  Grants cannot be read before the session has its database. */
static bool
has_business_here(const char *user)
{
	Oid role = get_role_oid(user, true);

	return !OidIsValid(role) || has_rolreplication(role) || is_member_of_role(role, ROLE_PG_MONITOR);
}

/* libpq tries its next host only after this SQLSTATE, and only before the server has said that the login succeeded. */
void
pgr_reads_admit(Port *port)
{
	if (port->raddr.addr.ss_family == AF_UNIX || !stays_closed() || has_business_here(port->user_name))
		return;
	pgr_opening_await_at_login(pgr_fence);
	if (stays_closed())
		refuse_reader(FATAL, "Use another node. Superusers and members of pg_monitor can still log in here.");
}
