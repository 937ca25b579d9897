/*
 * receiver/failover_slots.c
 *		Logical slots that survive a failover, as PostgreSQL has them since 17.
 *
 * On a standby, Postgres's slot sync worker copies those of the primary; here
 * it is told which node that is.  On the primary, decoding waits until no
 * failover can lose what it hands out: a subscriber that got a change which
 * the next primary lacks skips, without a word, what that one writes in its
 * place.  In a synchronous mode all decoding waits for the quorum (sender/outsiders.c).
 * These slots wait for a majority of the nodes in every mode (decision 0023).
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xlog.h"
#include "catalog/pg_database.h"
#include "miscadmin.h"
#include "postmaster/interrupt.h"
#include "replication/slot.h"
#include "replication/walreceiver.h"
#include "replication/walsender_private.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "utils/guc.h"

#include "assistant/assistant.h"
#include "assistant/slots/logical_slots.h"
#include "assistant/slots/slots.h"
#include "remote/conninfo.h"
#include "remote/other_cluster.h"
#include "receiver/failover_slots.h"
#include "receiver/gate.h"
#include "settings/settings.h"
#include "state/node_table.h"
#include "state/shared_memory.h"

/* Without locks, for the voting loop: a slot that changes meanwhile is counted right the next time. */
int
pgr_failover_slots_count(void)
{
	int count = 0;

	for (int i = 0; i < PGR_ALL_SLOTS; i++)
	{
		const ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];

		count += pgr_slot_fate(slot) == PGR_SLOT_COPIED &&
				 (!RecoveryInProgress() || pgr_logical_slots_has_copied(NameStr(slot->data.name), true));
	}
	return count;
}

#if PG_VERSION_NUM >= 170000

#define SYNC_SETTING "sync_replication_slots"

/* In shared memory, which is cleared before a primary can become a standby. */
static pg_atomic_uint64 *required_wal = NULL;

void
pgr_failover_slots_allow(XLogRecPtr end)
{
	pg_atomic_write_u64(required_wal, end);
}

/* The operator's hot_standby_feedback. */
static bool feedback_is_asked_for = true;

/*
 * PostgreSQL copies slots only with hot_standby_feedback.  So its variable stays true, the setting gets another one,
 * and pgr_slotsync_feedback() leaves out what nobody needs.
 */
void
pgr_failover_slots_init(void)
{
	required_wal = pgr_shared_part(sizeof(*required_wal));
	if (!pgr_settings_allow_failover_slots())
		return;
	feedback_is_asked_for = hot_standby_feedback;
	PgrSettingAs(bool, pgr_find_setting("hot_standby_feedback"))->variable = &feedback_is_asked_for;
	hot_standby_feedback = true;
	/* Otherwise the postmaster would log again and again that the worker cannot start. */
	if (wal_level < WAL_LEVEL_LOGICAL || !pgr_config.valid || pgr_config.restored || pgr_config.original != NULL)
		return;
	PgrSettingAs(bool, pgr_find_setting(SYNC_SETTING))->boot_val = true;
	SetConfigOption(SYNC_SETTING, "on", PGC_POSTMASTER, PGC_S_DYNAMIC_DEFAULT);
}

/* ---- the primary ---------------------------------------------------- */

static XLogRecPtr
flushed_by(pid_t walsender)
{
	XLogRecPtr flushed = InvalidXLogRecPtr;

	for (int i = 0; i < max_wal_senders; i++)
	{
		WalSnd *sender = &WalSndCtl->walsnds[i];

		SpinLockAcquire(&sender->mutex);
		if (sender->pid == walsender && sender->state == WALSNDSTATE_STREAMING)
			flushed = sender->flush;
		SpinLockRelease(&sender->mutex);
	}
	return flushed;
}

static int
newest_first(const void *a, const void *b)
{
	XLogRecPtr x = *(const XLogRecPtr *) a;
	XLogRecPtr y = *(const XLogRecPtr *) b;

	return x < y ? 1 : x > y ? -1 : 0;
}

static bool
is_listed(char names[][PGR_NAME_SIZE], int n, const char *name)
{
	for (int i = 0; i < n; i++)
		if (strcmp(names[i], name) == 0)
			return true;
	return false;
}

/*
 * The WAL position that a majority of the voters has, this primary included.  Each
 * majority that elects has a member with it, and the node with the most WAL takes
 * over.  The core knows the voters from the Raft log.
 */
static XLogRecPtr
confirmed_by_majority(void)
{
	XLogRecPtr own = GetFlushRecPtr(NULL);
	XLogRecPtr others[PGR_SLOT_WISHES];
	char voters[PGR_SLOT_WISHES][PGR_NAME_SIZE];
	ReplicationSlot slot;
	int n_voters;
	int needed = (int) pgr_slots_of_voters(voters, &n_voters) - 1;
	int n = 0;

	if (needed < 0)
		return InvalidXLogRecPtr;
	if (needed == 0)
		return own;
	for (int i = 0; n < n_voters && pgr_slot_next(&i, &slot);)
		if (PgrSlotReader(&slot) != 0 && is_listed(voters, n_voters, NameStr(slot.data.name)))
			others[n++] = flushed_by(PgrSlotReader(&slot));
	if (n < needed)
		return InvalidXLogRecPtr;
	qsort(others, n, sizeof(XLogRecPtr), newest_first);
	return Min(own, others[needed - 1]);
}

static bool
has_failover_slot(void)
{
	ReplicationSlot slot;

	for (int i = 0; pgr_slot_next(&i, &slot);)
		if (pgr_is_failover_slot(&slot))
			return true;
	return false;
}

/* The required WAL is renewed only for slots that are finished, so the making of a slot must not wait for it. */
bool
pgr_failover_slots_hold(XLogRecPtr end)
{
	static XLogRecPtr confirmed = InvalidXLogRecPtr;
	XLogRecPtr required;

	if (end <= confirmed || MyReplicationSlot == NULL || !MyReplicationSlot->data.failover ||
		MyReplicationSlot->data.persistency != RS_PERSISTENT || RecoveryInProgress())
		return false;
	confirmed = confirmed_by_majority();
	required = pg_atomic_read_u64(required_wal);
	confirmed = Max(confirmed, required);
	return end > confirmed;
}

/* ---- a standby's slot sync worker ----------------------------------- */

/* The message 'h' has the time, and then an xmin with its epoch for queries, and one for slots. */
const char *
pgr_slotsync_feedback(const char *message, int length)
{
	static char less[1 + 3 * sizeof(int64)];

	if (feedback_is_asked_for || length != sizeof(less) || message[0] != 'h')
		return message;
	memcpy(less, message, sizeof(less));
	memset(less + 1 + sizeof(int64), 0, (has_failover_slot() ? 1 : 2) * sizeof(int64));
	return less;
}

/* By default the worker logs in to the primary only while there is a slot to copy, or a copy to drop. */
static bool
is_idle(void)
{
	return PgrAmSlotSync() && pgr_find_setting(SYNC_SETTING)->source <= PGC_S_DYNAMIC_DEFAULT &&
		   (GetConfigOption(PGR_SLOT_EXTENSION_SETTING, true, false) != NULL ||
			!(pgr_logical_slots_has_copied("", false) || has_failover_slot()));
}

static void
forget_me(int code, Datum argument)
{
	pg_atomic_write_u32(&pgr_gate->slotsync_pid, 0);
}

static void
mark_as_copies(bool synced)
{
	ReplicationSlot slot;

	for (int i = 0; pgr_slot_next(&i, &slot);)
	{
		if (!slot.data.failover || slot.data.synced == synced)
			continue;
		PgrAcquireSlot(NameStr(slot.data.name));
		SpinLockAcquire(&MyReplicationSlot->mutex);
		MyReplicationSlot->data.synced = synced;
		SpinLockRelease(&MyReplicationSlot->mutex);
		ReplicationSlotMarkDirty();
		ReplicationSlotSave();
		ReplicationSlotRelease();
		if (synced)
			ereport(LOG,
					(errmsg("pg_replica keeps slot \"%s\", which this node had as primary, as a copy of the primary's",
							NameStr(slot.data.name))));
	}
}

/*
 * Slots are not copied between sites.  Postgres would let nobody drop the former copies, which hold back VACUUM at the
 * other site.  The worker waits, because after an error it would be started again every ten seconds.
 */
static void
wait_while_needless(void)
{
	PgrUpstream upstream;

	while (pgr_gate_upstream(&upstream) && (pgr_is_other_cluster(upstream.node) || is_idle()))
	{
		if (pgr_is_other_cluster(upstream.node))
			mark_as_copies(false);
		if (!PgrAmSlotSync())
			return;
		/* Postgres starts another one, if the new settings ask for it. */
		if (ConfigReloadPending)
			proc_exit(0);
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, 1000, PG_WAIT_EXTENSION);
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
	}
}

/*
 * pgr_gate_close() raises the epoch and then looks at slotsync_pid; here it is set
 * first.  With a full barrier in both, one sees the other.
 */
bool
pgr_slotsync_conninfo(char *conninfo, size_t size, char **why)
{
	PgrUpstream upstream;

	if (PgrAmSlotSync())
	{
		before_shmem_exit(forget_me, (Datum) 0);
		pg_atomic_exchange_u32(&pgr_gate->slotsync_pid, MyProcPid);
	}
	wait_while_needless();
	if (is_idle())
		proc_exit(0);
	if (pgr_gate_upstream(&upstream) &&
		pgr_conninfo(conninfo, size, pgr_node_number(upstream.node), PGR_DATABASE, "pg_replica slotsync worker"))
		return true;
	*why = pstrdup("this node follows no primary now");
	return false;
}

/* How the query of synchronize_slots() begins. */
#define FIRST_COLUMNS "SELECT slot_name, plugin, "
#define POSITION "confirmed_flush_lsn"

static walrcv_exec_fn original_exec;

/*
 * A slot of a database whose creation this standby has not replayed yet would end the worker with an error, and no
 * slot would be copied for ten seconds.  The query ends with its conditions, and runs in a transaction.
 */
static void
ask_only_for_known_databases(StringInfo query)
{
	Relation databases = table_open(DatabaseRelationId, AccessShareLock);
	SysScanDesc scan = systable_beginscan(databases, InvalidOid, false, NULL, 0, NULL);
	HeapTuple row;

	appendStringInfoString(query, " AND datoid = ANY ('{0");
	while (HeapTupleIsValid(row = systable_getnext(scan)))
		appendStringInfo(query, ",%u", ((Form_pg_database) GETSTRUCT(row))->oid);
	appendStringInfoString(query, "}')");
	systable_endscan(scan);
	table_close(databases, AccessShareLock);
}

/*
 * After a change of the primary, a copy can be ahead of the primary's slot until the reader is back.  Postgres raises
 * an error for that, and synchronizes none of the later slots.  So the query answers with the position of the copy,
 * which the reader has confirmed to an earlier primary, and Postgres leaves that position as it is.
 */
static WalRcvExecResult *
exec_with_own_positions(WalReceiverConn *conn, const char *query, const int n_types, const Oid *types)
{
	StringInfoData changed;
	ReplicationSlot slot;
	WalRcvExecResult *result;

	if (strstr(query, FIRST_COLUMNS POSITION ",") != query)
		return original_exec(conn, query, n_types, types);
	if (is_idle())
		proc_exit(0);
	initStringInfo(&changed);
	appendStringInfoString(&changed, FIRST_COLUMNS "CASE WHEN " POSITION " IS NULL THEN NULL");
	for (int i = 0; pgr_slot_next(&i, &slot);)
		if (slot.data.synced && slot.data.persistency == RS_PERSISTENT && !PgrSlotIsLost(&slot))
			appendStringInfo(&changed, " WHEN slot_name = '%s' THEN GREATEST(" POSITION ", '%X/%X')",
							 NameStr(slot.data.name), LSN_FORMAT_ARGS(slot.data.confirmed_flush));
	appendStringInfo(&changed, " ELSE " POSITION " END%s", query + strlen(FIRST_COLUMNS POSITION));
	if (PgrAmSlotSync())
		ask_only_for_known_databases(&changed);
	result = original_exec(conn, changed.data, n_types, types);
	pfree(changed.data);
	return result;
}

/*
 * A former primary has slots of its own under the names of those that are copied, and Postgres refuses
 * to copy over them.  They become the copies: a new copy would not last before its reader has moved on.
 * Their positions are part of the cluster's history, since a rewind or a cut of WAL removes all slots.
 */
void
pgr_slotsync_connected(void)
{
	if (original_exec == NULL)
	{
		original_exec = WalReceiverFunctions->walrcv_exec;
		WalReceiverFunctions->walrcv_exec = exec_with_own_positions;
	}
	mark_as_copies(true);
}

#else

void
pgr_failover_slots_allow(XLogRecPtr end)
{
}

bool
pgr_failover_slots_hold(XLogRecPtr end)
{
	return false;
}

void
pgr_failover_slots_init(void)
{
}

bool
pgr_slotsync_conninfo(char *conninfo, size_t size, char **why)
{
	return false;
}

void
pgr_slotsync_connected(void)
{
}

const char *
pgr_slotsync_feedback(const char *message, int length)
{
	return message;
}

#endif
