/*
 * base/compat.h
 *		Everything that differs between PostgreSQL 15, 16, 17, 18 and 19.
 *
 * Include it directly after postgres.h.
 */
#ifndef PGR_COMPAT_H
#define PGR_COMPAT_H

#include "pg_config.h"
#include "storage/latch.h"
#include "storage/proc.h"
#include "utils/guc_tables.h"

#if PG_VERSION_NUM < 150000
#error "pg_replica needs PostgreSQL 15 or newer"
#endif

/*
 * struct Port has the same offsets with and without GSSAPI, on purpose (see
 * libpq-be.h).  Without this line, building would need the Kerberos headers,
 * which the server's development packages do not bring along.
 */
#undef ENABLE_GSS
#include "libpq/libpq-be.h"

#if PG_VERSION_NUM >= 180000
#include "storage/waiteventset.h"
#endif

/* PostgreSQL 19 has moved or renamed these, or given them an argument. */
#if PG_VERSION_NUM >= 190000
#include "catalog/pg_database.h"
#include "replication/slot.h"
#include "utils/lsyscache.h"
#define CHECKPOINT_FLUSH_ALL CHECKPOINT_FLUSH_UNLOGGED
#define CHECKPOINT_IMMEDIATE CHECKPOINT_FAST
#define InvalidRepOriginId InvalidReplOriginId
#define PG_WAIT_BUFFERPIN PG_WAIT_BUFFER
#define ReplicationSlotCreate(name, logical, persistency, two_phase, failover, synced) \
	ReplicationSlotCreate(name, logical, persistency, two_phase, /* repack */ false, failover, synced)
#define WalRcvForceReply WalRcvRequestApplyReply
#define PgrJumbleState const JumbleState
#else
#define PgrJumbleState JumbleState
#endif

/* 18 says pg_noreturn in front of a declaration; this goes behind it. */
#ifndef pg_attribute_noreturn
#define pg_attribute_noreturn() __attribute__((noreturn))
#endif

/* Wait events of our own have names since 17; before, all share one. */
#include "utils/wait_event.h"
#if PG_VERSION_NUM < 170000
#define WaitEventExtensionNew(name) ((uint32) PG_WAIT_EXTENSION)
#endif

/* Its arguments since 17, and nothing before: for what came with that version, as login triggers did. */
#if PG_VERSION_NUM >= 170000
#define PGR_SINCE_17(...) __VA_ARGS__
#define PGR_HAS_LOGIN_TRIGGERS MyDatabaseHasLoginEventTriggers
#define PgrTransactionOf(proc) ((proc)->vxid.lxid)
#else
#define PGR_SINCE_17(...)
#define PGR_HAS_LOGIN_TRIGGERS false
#define PgrTransactionOf(proc) ((proc)->lxid)
#endif

/* The first argument of CreateWaitEventSet became the resource owner in 17. */
#if PG_VERSION_NUM >= 170000
#define PgrCreateWaitEventSet(n) CreateWaitEventSet(NULL, (n))
#else
#define PgrCreateWaitEventSet(n) CreateWaitEventSet(TopMemoryContext, (n))
#endif

/* 0 if there is no checkpointer; needs storage/proc.h. */
#if PG_VERSION_NUM >= 180000
#define PgrCheckpointerNumber() (ProcGlobal->checkpointerProc)
#define PgrCheckpointerPid() (PgrCheckpointerNumber() < 0 ? 0 : ProcGlobal->allProcs[PgrCheckpointerNumber()].pid)
#define PgrCheckpointerLatch() \
	(PgrCheckpointerNumber() < 0 ? NULL : &ProcGlobal->allProcs[PgrCheckpointerNumber()].procLatch)
#else
#define PgrCheckpointerLatch() (ProcGlobal->checkpointerLatch)
#define PgrCheckpointerPid() (ProcGlobal->checkpointerLatch == NULL ? 0 : ProcGlobal->checkpointerLatch->owner_pid)
#endif

/* The class of waits for a buffer's pin. */
#if PG_VERSION_NUM >= 170000
#define PGR_WAIT_BUFFER_PIN PG_WAIT_BUFFERPIN
#else
#define PGR_WAIT_BUFFER_PIN PG_WAIT_BUFFER_PIN
#endif

/* Which process am I?  The Am...Process() macros came with 17. */
#if PG_VERSION_NUM >= 170000
#define PgrAmAutovacuum() (AmAutoVacuumWorkerProcess())
#define PgrAmWalReceiver() (AmWalReceiverProcess())
#define PgrAmStartup() (AmStartupProcess())
#define PgrAmSlotSync() (AmLogicalSlotSyncWorkerProcess())
#else
#define PgrAmAutovacuum() (MyBackendType == B_AUTOVAC_WORKER)
#define PgrAmWalReceiver() (MyBackendType == B_WAL_RECEIVER)
#define PgrAmStartup() (MyBackendType == B_STARTUP)
#define PgrAmSlotSync() (false)
#endif

/* The oldest WAL that incremental backups of 17 and later still have to read; invalid if none. */
#if PG_VERSION_NUM >= 170000
#include "postmaster/walsummarizer.h"
#define PgrOldestUnsummarized() GetOldestUnsummarizedLSN(NULL, NULL)
#define PgrIsSleepingSummarizer(proc) ((proc)->wait_event_info == WAIT_EVENT_WAL_SUMMARIZER_WAL)
#else
#define PgrOldestUnsummarized() InvalidXLogRecPtr
#define PgrIsSleepingSummarizer(proc) (false)
#endif

/* A value of recovery_init_sync_method; needs storage/fd.h. */
#if PG_VERSION_NUM >= 170000
#include "common/file_utils.h"
#define PGR_SYNC_METHOD_SYNCFS DATA_DIR_SYNC_METHOD_SYNCFS
#else
#define PGR_SYNC_METHOD_SYNCFS RECOVERY_INIT_SYNC_METHOD_SYNCFS
#endif

/* The column that orders pg_hba_file_rules, and the sessions that are kept for privileged roles. */
#if PG_VERSION_NUM >= 160000
#define PGR_RULE_NUMBER "rule_number"
#define PGR_RESERVED_SESSIONS (SuperuserReservedConnections + ReservedConnections)
#define PgrReserveNoSessions() (SuperuserReservedConnections = ReservedConnections = 0)
#else
#define PGR_RULE_NUMBER "line_number"
#define PGR_RESERVED_SESSIONS ReservedBackends
#define PgrReserveNoSessions() (ReservedBackends = 0)
#endif

/* The table of settings: exported in another form since 16. */
static inline struct config_generic **
pgr_all_settings(int *count)
{
#if PG_VERSION_NUM >= 160000
	return get_guc_variables(count);
#else
	*count = GetNumConfigOptions();
	return get_guc_variables();
#endif
}

static inline struct config_generic *
pgr_find_setting(const char *name)
{
#if PG_VERSION_NUM >= 160000
	return find_option(name, false, true, DEBUG5);
#else
	int n;
	struct config_generic **all = pgr_all_settings(&n);

	for (int i = 0; i < n; i++)
		if (strcmp(all[i]->name, name) == 0)
			return all[i];
	return NULL;
#endif
}

/*
 * The part of a setting that depends on its type: PgrSettingAs(int, setting).
 * Since 19 it lies at the end, so a cast compiles and points at other fields.
 */
#if PG_VERSION_NUM >= 190000
#define PgrSettingAs(type, setting) (&(setting)->_##type)
#else
#define PgrSettingAs(type, setting) ((struct config_##type *) (setting))
#endif

/* The value of a text setting, as a check hook may replace it. */
#if PG_VERSION_NUM >= 160000
#define PgrSettingCopy(text) guc_strdup(LOG, (text))
#define PgrSettingFree(text) guc_free(text)
#else
#define PgrSettingCopy(text) strdup(text)
#define PgrSettingFree(text) free(text)
#endif

/* The arguments of the functions of libpqwalreceiver, as walreceiver.h declares them. */
#if PG_VERSION_NUM >= 170000
#define PGR_WALRCV_CONNECT_ARGUMENTS \
	const char *conninfo, bool replication, bool logical, bool must_use_password, const char *appname, char **err
#define PGR_WALRCV_CONNECT_VALUES(conninfo) (conninfo), replication, logical, must_use_password, appname, err
#define PGR_WALRCV_IS_PHYSICAL (replication && !logical)
#define PGR_WALRCV_IS_SQL (!replication)
#elif PG_VERSION_NUM >= 160000
#define PGR_WALRCV_CONNECT_ARGUMENTS \
	const char *conninfo, bool logical, bool must_use_password, const char *appname, char **err
#define PGR_WALRCV_CONNECT_VALUES(conninfo) (conninfo), logical, must_use_password, appname, err
#define PGR_WALRCV_IS_PHYSICAL (!logical)
#define PGR_WALRCV_IS_SQL (false)
#else
#define PGR_WALRCV_CONNECT_ARGUMENTS const char *conninfo, bool logical, const char *appname, char **err
#define PGR_WALRCV_CONNECT_VALUES(conninfo) (conninfo), logical, appname, err
#define PGR_WALRCV_IS_PHYSICAL (!logical)
#define PGR_WALRCV_IS_SQL (false)
#endif

#if PG_VERSION_NUM >= 190000
#define PGR_WALRCV_IDENTIFY_ARGUMENTS WalReceiverConn *conn, TimeLineID *primary_tli, XLogRecPtr *server_lsn
#define PGR_WALRCV_IDENTIFY_VALUES conn, primary_tli, server_lsn
#else
#define PGR_WALRCV_IDENTIFY_ARGUMENTS WalReceiverConn *conn, TimeLineID *primary_tli
#define PGR_WALRCV_IDENTIFY_VALUES conn, primary_tli
#endif

/* In the WAL receiver and in the startup process: leave if somebody asked for it. */
#if PG_VERSION_NUM >= 180000
#define PgrWalReceiverInterrupts() CHECK_FOR_INTERRUPTS()
#define PgrStartupInterrupts() ProcessStartupProcInterrupts()
#else
#define PgrWalReceiverInterrupts() ProcessWalRcvInterrupts()
#define PgrStartupInterrupts() HandleStartupProcInterrupts()
#endif

/*
 * The pid of the process that holds a slot, or 0; the number of all slots, with
 * those of REPACK behind the others; and the least wal_level for a logical slot.
 */
#if PG_VERSION_NUM >= 190000
#define PgrSlotReader(slot) \
	((slot)->active_proc == INVALID_PROC_NUMBER ? 0 : GetPGProcByNumber((slot)->active_proc)->pid)
#define PGR_ALL_SLOTS (max_replication_slots + max_repack_replication_slots)
#define PGR_WAL_LEVEL_TO_DECODE WAL_LEVEL_REPLICA
#else
#define PgrSlotReader(slot) ((slot)->active_pid)
#define PGR_ALL_SLOTS max_replication_slots
#define PGR_WAL_LEVEL_TO_DECODE WAL_LEVEL_LOGICAL
#endif

/* Sleeps until replay has reached the LSN, for so many milliseconds at most; false if the server cannot do that. */
#if PG_VERSION_NUM >= 190000
#include "access/xlogwait.h"
#define PgrWaitForReplay(lsn, ms) \
	(WaitLSNCleanup(), WaitForLSN(WAIT_LSN_TYPE_STANDBY_REPLAY, (lsn), (ms)) != WAIT_LSN_RESULT_NOT_IN_RECOVERY)
#else
#define PgrWaitForReplay(lsn, ms) (false)
#endif

/* The publications that list a table by its name; needs catalog/pg_publication.h. */
#if PG_VERSION_NUM >= 190000
#define PgrPublicationsOf(table) GetRelationIncludedPublications(table)
#else
#define PgrPublicationsOf(table) GetRelationPublications(table)
#endif

/* The statement WAIT FOR. */
#if PG_VERSION_NUM >= 190000
#define PgrIsWaitForLsn(statement) IsA(statement, WaitStmt)
#else
#define PgrIsWaitForLsn(statement) (false)
#endif

/* The arguments of ExecutorRun_hook. */
#if PG_VERSION_NUM >= 180000
#define PGR_EXECUTOR_RUN_ARGUMENTS QueryDesc *query, ScanDirection direction, uint64 count
#define PGR_EXECUTOR_RUN_VALUES query, direction, count
#else
#define PGR_EXECUTOR_RUN_ARGUMENTS QueryDesc *query, ScanDirection direction, uint64 count, bool execute_once
#define PGR_EXECUTOR_RUN_VALUES query, direction, count, execute_once
#endif

/* The arguments of ExecutorCheckPerms_hook, and an element of "permissions". */
#if PG_VERSION_NUM >= 160000
#define PGR_CHECK_PERMS_ARGUMENTS List *range_table, List *permissions, bool raises
#define PGR_CHECK_PERMS_VALUES range_table, permissions, raises
#define PgrPermission RTEPermissionInfo
#else
#define PGR_CHECK_PERMS_ARGUMENTS List *permissions, bool raises
#define PGR_CHECK_PERMS_VALUES permissions, raises
#define PgrPermission RangeTblEntry
#endif

/* The beginnings of the names of functions that a standby refuses because it cannot decode WAL. */
#if PG_VERSION_NUM >= 160000
#define PGR_FUNCTIONS_THAT_DECODE
#else
#define PGR_FUNCTIONS_THAT_DECODE "pg_copy_logical_", "pg_create_logical_", "pg_logical_slot_"
#endif

/* The locks of this process: the length of MyProc->fpRelId, and a step in one of the lists MyProc->myProcLocks. */
#if PG_VERSION_NUM >= 180000
#define PGR_FAST_LOCKS FastPathLockSlotsPerBackend()
#else
#define PGR_FAST_LOCKS FP_LOCK_SLOTS_PER_BACKEND
#endif
#if PG_VERSION_NUM >= 160000
#define PgrNextLink(link) ((void *) ((dlist_node *) (link))->next)
#else
#define PgrNextLink(link) ((void *) ((SHM_QUEUE *) (link))->next)
#endif
#define PgrLockIsHeld(tag, mode) LockHeldByMe(tag, mode PGR_SINCE_17(, false))

/* Has the slot lost WAL that its user needs?  ("lost" in pg_replication_slots) */
#if PG_VERSION_NUM >= 160000
#define PgrSlotIsLost(slot) ((slot)->data.invalidated != RS_INVAL_NONE)
#else
#define PgrSlotIsLost(slot) \
	(XLogRecPtrIsInvalid((slot)->data.restart_lsn) && !XLogRecPtrIsInvalid((slot)->data.invalidated_at))
#endif

#if PG_VERSION_NUM >= 160000
#define PgrSlotMarkLost(slot) ((slot)->data.invalidated = RS_INVAL_WAL_REMOVED)
#else
#define PgrSlotMarkLost(slot) ((slot)->data.invalidated_at = (slot)->data.restart_lsn)
#endif

/* Is it a copy of one on the primary, kept up to date for a failover? */
#if PG_VERSION_NUM >= 170000
#define PgrSlotIsSynced(slot) ((slot)->data.synced)
#else
#define PgrSlotIsSynced(slot) (false)
#endif

/* The next OID that will be given out, and how many transactions with an ID have ended; need access/transam.h. */
#if PG_VERSION_NUM >= 170000
#define PgrNextOid() (TransamVariables->nextOid)
#define PgrEndedTransactions() (TransamVariables->xactCompletionCount)
#else
#define PgrNextOid() (ShmemVariableCache->nextOid)
#define PgrEndedTransactions() (ShmemVariableCache->xactCompletionCount)
#endif

/* A relation's file: tablespace, database and number, in this order. */
#if PG_VERSION_NUM >= 160000
#include "storage/relfilelocator.h"
typedef RelFileLocator PgrRelationFile;
#else
#include "storage/relfilenode.h"
typedef RelFileNode PgrRelationFile;
#endif

/* The n-th session's entry, from 1. */
#if PG_VERSION_NUM >= 160000
#define PgrBackendStatus(n) pgstat_get_local_beentry_by_index(n)
#else
#define PgrBackendStatus(n) pgstat_fetch_stat_local_beentry(n)
#endif

/* A physical slot for good; and the caller's, for a moment. */
#if PG_VERSION_NUM >= 170000
#define PgrCreatePhysicalSlot(name) ReplicationSlotCreate((name), false, RS_PERSISTENT, false, false, false)
#else
#define PgrCreatePhysicalSlot(name) ReplicationSlotCreate((name), false, RS_PERSISTENT, false)
#endif
#if PG_VERSION_NUM >= 180000
#define PgrAcquireSlot(name) ReplicationSlotAcquire((name), true, false)
#else
#define PgrAcquireSlot(name) ReplicationSlotAcquire((name), true)
#endif

/* What autovacuum goes by, as an array of pointers into a table's statistics; needs utils/pgstat_internal.h. */
#if PG_VERSION_NUM >= 160000
#define PgrVacuumCounts(of) \
	((PgStat_Counter *[]){&(of).live_tuples, &(of).dead_tuples, &(of).ins_since_vacuum, &(of).mod_since_analyze})
#else
#define PgrVacuumCounts(of)                                                                     \
	((PgStat_Counter *[]){&(of).n_live_tuples, &(of).n_dead_tuples, &(of).inserts_since_vacuum, \
						  &(of).changes_since_analyze})
#endif
#if PG_VERSION_NUM >= 180000
#define PgrStatObject(key) ((Oid) (key).objid)
#else
#define PgrStatObject(key) ((key).objoid)
#endif

/*
 * The same in all versions.  utils/pg_locale.h, where it is declared, includes
 * headers of ICU since 16, which the server's development packages do not
 * bring along.
 */
extern char *get_collation_actual_version(char collprovider, const char *collcollate);

#endif /* PGR_COMPAT_H */
