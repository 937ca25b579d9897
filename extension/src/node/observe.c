/*
 * node/observe.c
 *		Observes the state and the WAL of this node's Postgres.
 *
 * Everything that changes with each record comes from shared memory under
 * spinlocks.  Locks that somebody may hold while writing to disk are only
 * tried; if they are taken, the former answer stays for another round.
 */
#include "postgres.h"
#include "base/compat.h"

#include <sys/stat.h>

#include "access/transam.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "catalog/pg_control.h"
#include "common/controldata_utils.h"
#include "miscadmin.h"
#include "replication/slot.h"
#include "replication/walreceiver.h"
#include "replication/walsender.h"
#include "replication/walsender_private.h"
#include "storage/lwlock.h"
#include "storage/proc.h"

#include "assistant/assistant.h"
#include "assistant/probes/disk_probe.h"
#include "assistant/probes/log_probe.h"
#include "assistant/slots/wal_room.h"
#include "base/clock.h"
#include "base/control_file.h"
#include "base/files.h"
#include "base/guard.h"
#include "base/process.h"
#include "fence/fence.h"
#include "node/observe.h"
#include "node/shutdown.h"
#include "remote/other_cluster.h"
#include "receiver/dead_stream.h"
#include "receiver/gate.h"
#include "receiver/recovery_target.h"
#include "receiver/replay.h"
#include "receiver/room.h"
#include "rejoin/order.h"
#include "restart/restart.h"
#include "settings/settings.h"
#include "wal/fork_segment.h"
#include "wal/timeline_history.h"
#include "wal/wal_position.h"
#include "state/consent.h"
#include "state/findings.h"
#include "state/own_directory.h"

#define FILE_INTERVAL_MS 1000
#define CONTROL_INTERVAL_MS 100
#define RESTORE_STALL_MS 30000

/* Facts that are slow to find out are remembered here. */
static struct
{
	TimeLineID timeline; /* parent and fork are of this one */
	TimeLineID parent;
	XLogRecPtr fork;
	TimeLineID checkpoint_on; /* a checkpoint was seen on this one */
	bool consistent;
	XLogRecPtr minimum; /* recovery point, 0: not read yet */
	int64 control_read_ms;
	XLogRecPtr oldest;
	XLogRecPtr missing_fork; /* this primary cannot send what lies before it */
	TimeLineID missing_fork_of;
	int64 identity_seen_ms;
	struct stat identity_file; /* zeros: there was none */
	uint32 identity_length;
	uint8 identity[PGR_IDENTITY_MAX];
	uint32 n_slots;
	char slots[PGR_OBSERVED_SLOTS][PGR_NAME_SIZE];
	enum
	{
		CONSENT_UNKNOWN,
		CONSENT_MISSING,
		CONSENT_GIVEN
	} consent;
	bool keeps_data; /* the consent is that of a standby's join() without discard */
	XLogRecPtr restored_to;
	int64 restored_to_ms; /* when replay was first seen there */
} known;

/* The file is replaced, never written to. */
static bool
identity_is_another(void)
{
	struct stat before = known.identity_file;

	if (stat(PGR_IDENTITY_FILE, &known.identity_file) != 0)
		memset(&known.identity_file, 0, sizeof(known.identity_file));
	return before.st_ino != known.identity_file.st_ino || before.st_mtim.tv_sec != known.identity_file.st_mtim.tv_sec ||
		   before.st_mtim.tv_nsec != known.identity_file.st_mtim.tv_nsec;
}

static void
look_at_identity(PgrObservation *out)
{
	int64 now = pgr_now_ms();

	if (known.identity_seen_ms == 0 || now - known.identity_seen_ms >= FILE_INTERVAL_MS)
	{
		known.identity_seen_ms = now;
		if (identity_is_another() || known.identity_length == 0)
		{
			known.identity_length = pgr_identity_read(known.identity, sizeof(known.identity));
			if (known.identity_length > 0)
				pgr_consent_remove_used();
		}
	}
	out->identity_length = known.identity_length;
	memcpy(out->identity, known.identity, known.identity_length);
}

void
pgr_observe_forget_identity(void)
{
	known.identity_seen_ms = 0;
	known.identity_length = 0;
}

/*
 * The minimum recovery point can move on while a standby replays, but never
 * beyond what is replayed, so the one found at the start decides.
 */
static bool
is_consistent(XLogRecPtr replayed)
{
	ControlFileData *control;
	bool crc_ok = false;

	if (known.consistent || HotStandbyActive())
		return known.consistent = true;
	if (GetRecoveryState() != RECOVERY_STATE_ARCHIVE || XLogRecPtrIsInvalid(replayed))
		return false;
	if (pgr_now_ms() - known.control_read_ms < CONTROL_INTERVAL_MS)
		return false;
	known.control_read_ms = pgr_now_ms();
	control = get_controlfile(".", &crc_ok);
	if (crc_ok && !control->backupEndRequired && XLogRecPtrIsInvalid(control->backupStartPoint) &&
		control->minRecoveryPoint <= replayed)
		known.consistent = true;
	pfree(control);
	return known.consistent;
}

static PgrPhase
phase_now(XLogRecPtr replayed)
{
	if (pgr_restart_server_is_stopping() && !pgr_shutdown_hands_over())
		return PGR_POSTGRES_STOPPING;
	if (!RecoveryInProgress())
		return PGR_POSTGRES_PRIMARY;
	if (is_consistent(replayed))
		return PGR_POSTGRES_STANDBY;
	/* Only promotion removes the file, and every start puts it in place. */
	return pgr_file_exists(STANDBY_SIGNAL_FILE) ? PGR_POSTGRES_STARTING : PGR_POSTGRES_CRASH_RECOVERY;
}

static void
look_at_standby(PgrObservation *out)
{
	TimeLineID replayed_on = 0, received_on = 0;
	XLogRecPtr received;
	bool waits;

	/*
	 * In this order: what is received after the look at the startup process
	 * is only compared with what was replayed before it.
	 */
	waits = pgr_replay_waits_for_wal();
	pg_memory_barrier();
	out->replayed_lsn = GetXLogReplayRecPtr(&replayed_on);
	received = GetWalRcvFlushRecPtr(NULL, &received_on);
	out->flushed_lsn = Max(out->replayed_lsn, received);
	out->timeline = replayed_on;
	out->end_of_wal_proven =
		waits && !XLogRecPtrIsInvalid(out->replayed_lsn) &&
		(received <= out->replayed_lsn || !pgr_wal_record_follows(out->replayed_lsn, received, received_on));
	if (pgr_recovery_target_is_set())
		out->end_of_wal_proven = pgr_recovery_target_is_reached();
	if (pgr_config.restored && waits)
		out->flags |= PGR_FLAG_ARCHIVE_ENDS;
	/* A backup without its checkpoint would wait for WAL for ever.  A clone replaces such data. */
	if (pg_atomic_read_u32(&pgr_work->lacks_checkpoint) != 0)
		out->end_of_wal_proven = true;
	if (out->phase == PGR_POSTGRES_STANDBY)
		out->streaming = pgr_gate_is_streaming() && !pgr_dead_stream_look();
	if (out->streaming && !HotStandbyActive())
		out->flags |= PGR_FLAG_AWAITS_SNAPSHOT;
}

static void
look_at_primary(PgrObservation *out)
{
	out->flushed_lsn = GetFlushRecPtr(&out->timeline);
	out->replayed_lsn = Max(out->flushed_lsn, pgr_wal_written());
	out->flushed_lsn = Min(out->flushed_lsn, pgr_shutdown_wal_limit());
	out->replayed_lsn = Min(out->replayed_lsn, pgr_shutdown_wal_limit());
	out->end_of_wal_proven = true;
	pgr_wait_look();
}

static void
look_at_history(PgrObservation *out)
{
	if (known.timeline != out->timeline)
	{
		if (out->timeline > 1 && pgr_history_read(out->timeline, &known.parent, &known.fork) != PGR_HISTORY_REAL)
		{
			/* Not written yet: look again the next time. */
			known.timeline = 0;
			return;
		}
		if (out->timeline <= 1)
		{
			known.parent = 0;
			known.fork = InvalidXLogRecPtr;
		}
		known.timeline = out->timeline;
	}
	out->parent_timeline = known.parent;
	out->fork_lsn = known.fork;
}

/* The checkpointer holds this lock while it writes pg_control.  The last voter can take none. */
static void
look_at_checkpoint(PgrObservation *out)
{
	if (known.checkpoint_on != out->timeline && !pgr_is_last_voter &&
		LWLockConditionalAcquire(ControlFileLock, LW_SHARED))
	{
		XLogRecPtr redo;
		TimeLineID timeline;

		GetOldestRestartPoint(&redo, &timeline);
		LWLockRelease(ControlFileLock);
		known.checkpoint_on = timeline;
	}
	out->checkpoint_on_timeline = known.checkpoint_on == out->timeline && out->timeline != 0;
}

static void
look_at_oldest_wal(PgrObservation *out)
{
	XLogSegNo removed = Max(XLogGetLastRemovedSegno(), pgr_wal_room_removed());
	XLogSegNo segment;
	TimeLineID timeline;

	if (XLogRecPtrIsInvalid(known.oldest))
		pgr_file_foreach (entry, XLOGDIR, NULL)
		{
			if (!IsXLogFileName(entry.name))
				continue;
			XLogFromFileName(entry.name, &timeline, &segment, wal_segment_size);
			if (XLogRecPtrIsInvalid(known.oldest) || segment * wal_segment_size < known.oldest)
				known.oldest = segment * wal_segment_size;
		}
	/* It never goes back, although a primary may put older segments into pg_wal for its archiver, and remove them. */
	if (removed != 0)
		known.oldest = Max(known.oldest, (removed + 1) * wal_segment_size);
	if (!RecoveryInProgress() && known.missing_fork_of != out->timeline)
	{
		known.missing_fork = pgr_segments_missing_fork(out->timeline);
		known.missing_fork_of = out->timeline;
	}
	out->oldest_lsn = Max(known.oldest, known.missing_fork);
}

static int
compare_names(const void *a, const void *b)
{
	return strcmp(a, b);
}

static void
look_at_slots(PgrObservation *out)
{
	StaticAssertStmt(sizeof(NameData) == PGR_NAME_SIZE, "a slot's name, padded with zeros, is copied as it is");
	if (ReplicationSlotCtl != NULL && LWLockConditionalAcquire(ReplicationSlotControlLock, LW_SHARED))
	{
		known.n_slots = 0;
		for (int i = 0; i < max_replication_slots && known.n_slots < PGR_OBSERVED_SLOTS; i++)
		{
			ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];

			/* A lost slot keeps no WAL: it is as good as absent. */
			if (slot->in_use && SlotIsPhysical(slot) && slot->data.persistency == RS_PERSISTENT && !PgrSlotIsLost(slot))
				memcpy(known.slots[known.n_slots++], &slot->data.name, sizeof(NameData));
		}
		LWLockRelease(ReplicationSlotControlLock);
		qsort(known.slots, known.n_slots, PGR_NAME_SIZE, compare_names);
	}
	out->n_slots = known.n_slots;
	memcpy(out->slots, known.slots, known.n_slots * sizeof(known.slots[0]));
}

static int
compare_receivers(const void *a, const void *b)
{
	const PgrObservedReceiver *left = a, *right = b;
	int order = strcmp(left->application_name, right->application_name);

	if (order != 0)
		return order;
	return left->flushed_lsn < right->flushed_lsn ? -1 : left->flushed_lsn > right->flushed_lsn;
}

/* Whether this receiver belongs to a cluster that follows this one, and may take over from it. */
static bool
is_of_a_follower(const char *name)
{
	return strncmp(name, PGR_FOLLOWER_PREFIX, strlen(PGR_FOLLOWER_PREFIX)) == 0;
}

/* Lists only nodes of this cluster and of one that follows it, so that other receivers cannot fill the list. */
static void
look_at_receivers(PgrObservation *out)
{
	for (int i = 0; WalSndCtl != NULL && i < max_wal_senders && out->n_receivers < PGR_OBSERVED_RECEIVERS; i++)
	{
		WalSnd *sender = &WalSndCtl->walsnds[i];
		PgrObservedReceiver *receiver = &out->receivers[out->n_receivers];
		PgrSyncReader *reader;
		WalSndState state;
		pid_t pid;

		SpinLockAcquire(&sender->mutex);
		pid = sender->pid;
		state = sender->state;
		receiver->flushed_lsn = sender->flush;
		SpinLockRelease(&sender->mutex);
		if (pid == 0 || (state != WALSNDSTATE_CATCHUP && state != WALSNDSTATE_STREAMING))
			continue;
		reader = pgr_sync_reader_of(pid);
		if (reader == NULL || (!pgr_admission_is_of_a_node(reader->name) && !is_of_a_follower(reader->name)))
			continue;
		memset(receiver->application_name, 0, PGR_NAME_SIZE);
		strlcpy(receiver->application_name, reader->name, PGR_NAME_SIZE);
		out->n_receivers++;
	}
	qsort(out->receivers, out->n_receivers, sizeof(PgrObservedReceiver), compare_receivers);
}

/* The server is a standby since it started, so the answer stays. */
static bool
has_consent(const PgrObservation *out)
{
	ControlFileData control;

	if (known.consent == CONSENT_UNKNOWN && pgr_control_read(XLOG_CONTROL_FILE, &control))
		known.consent =
			pgr_consent_given(out->system_identifier, control.checkPointCopy.time) ? CONSENT_GIVEN : CONSENT_MISSING;
	return known.consent == CONSENT_GIVEN;
}

/* Another join() can take a discard back at any time.  A new discard counts only after a restart. */
static bool
keeps_data(void)
{
	known.keeps_data = known.keeps_data || pgr_consent_keeps_data();
	return known.keeps_data;
}

/* No user object was ever made, and no timeline was ever left. */
static bool
is_fresh(const PgrObservation *out)
{
	return out->timeline == 1 && PgrNextOid() <= FirstNormalObjectId;
}

/* The data is fresh; or join() was called on it, and it belongs to no cluster yet. */
static bool
is_pristine(const PgrObservation *out)
{
	return is_fresh(out) || (out->identity_length == 0 && has_consent(out));
}

/* pg_replica_upgrade makes this file before the new version's first start, and removes it when there is a cluster. */
static bool
is_upgraded(void)
{
	static bool looked;
	static bool exists;

	if (!looked)
		exists = pgr_file_exists("pg_replica.upgraded");
	looked = true;
	return exists;
}

static uint32
flags_now(const PgrObservation *out)
{
	char why[PGR_TASK_DETAIL_SIZE];
	uint32 flags = 0;

	if (out->identity_length == 0 && pgr_identity_is_of_rebuilt_standby())
		flags |= PGR_FLAG_REBUILT_STANDBY;
	if (out->phase == PGR_POSTGRES_STARTING)
		flags |= PGR_FLAG_NOT_CONSISTENT;
	if (is_upgraded())
		flags |= PGR_FLAG_UPGRADED;
	if (out->pristine && !is_fresh(out) && keeps_data())
		flags |= PGR_FLAG_KEEPS_DATA;
	if (!enableFsync)
		flags |= PGR_FLAG_FSYNC_OFF;
	if (pgr_order_pending() != PGR_WORK_NONE)
		flags |= PGR_FLAG_WORK_PENDING;
	if (!pgr_assistant_disks_are_well(why, sizeof(why)))
		flags |= PGR_FLAG_PROBE_FAILED;
	if (pg_atomic_read_u32(&pgr_assistant->no_sessions) != 0)
		flags |= PGR_FLAG_NO_SESSIONS;
	if (pgr_log_is_blocked())
		flags |= PGR_FLAG_LOG_BLOCKED;
	if (pgr_allow_weaker_commit || (out->phase == PGR_POSTGRES_PRIMARY &&
									pg_atomic_read_u64(&pgr_fence->weaker_until) > WalSndCtl->lsn[SYNC_REP_WAIT_FLUSH]))
		flags |= PGR_FLAG_WEAKER_COMMITS;
	if (pgr_config.restored && (pgr_is_before_start || RecoveryInProgress()))
		flags |= PGR_FLAG_RESTORED;
	/* A backup without the WAL of its checkpoint cannot be read, so it is cloned. */
	if (out->identity_length == 0 && !out->pristine && pg_atomic_read_u32(&pgr_work->lacks_checkpoint) == 0 &&
		pgr_own_directory_is_copy())
		flags |= PGR_FLAG_RESTORED;
	return flags;
}

static void
observe_server(void *argument)
{
	PgrObservation *out = argument;
	TimeLineID timeline;

	out->system_identifier = GetSystemIdentifier();
	out->phase = phase_now(GetXLogReplayRecPtr(&timeline));
	if (!RecoveryInProgress())
		look_at_primary(out);
	else
		look_at_standby(out);
	look_at_history(out);
	look_at_checkpoint(out);
	look_at_oldest_wal(out);
	look_at_slots(out);
	look_at_receivers(out);
	out->pristine = is_pristine(out);
}

/* With a restore_command that hangs, or is slow to find nothing, the startup process is never seen to wait for WAL. */
static bool
restore_stalls(XLogRecPtr replayed)
{
	if (known.restored_to_ms == 0 || known.restored_to != replayed)
	{
		known.restored_to = replayed;
		known.restored_to_ms = pgr_now_ms();
	}
	return pgr_now_ms() - known.restored_to_ms >= RESTORE_STALL_MS;
}

void
pgr_observe(PgrObservation *out)
{
	PgrUpstream upstream;
	char error[256];

	memset(out, 0, offsetof(PgrObservation, slots));
	look_at_identity(out);
	if (!pgr_is_before_start)
	{
		if (!pgr_guarded(observe_server, out, error, sizeof(error)))
			ereport(LOG, (errmsg("pg_replica could not observe its server: %s", error)));
		if (pgr_gate_upstream(&upstream))
			strlcpy(out->upstream, upstream.node, PGR_NAME_SIZE);
	}
	else if (pg_atomic_read_u32(&pgr_work->ended_on) != 0 && pg_atomic_read_u32(&pgr_work->work) == PGR_WORK_NONE)
		out->phase = PGR_POSTGRES_STARTING;
	(void) pgr_restart_failure_get(out->failure, sizeof(out->failure));
	out->flags |= flags_now(out);
	if ((out->flags & PGR_FLAG_RESTORED) != 0 && (restore_stalls(out->replayed_lsn) || out->failure[0] != '\0'))
		out->flags |= PGR_FLAG_ARCHIVE_ENDS;
	if (out->failure[0] != '\0' && pgr_receiver_waits_for_room())
		strlcat(out->failure, "; the disk of pg_wal is nearly full, so no more WAL is received", sizeof(out->failure));
	if (out->failure[0] == '\0' && out->phase == PGR_POSTGRES_STANDBY && !pgr_wal_room_for_promotion())
		strlcpy(out->failure, "the disk of pg_wal has no room for a promotion", sizeof(out->failure));
	if (out->phase == PGR_POSTGRES_STANDBY && pg_atomic_read_u32(&pgr_restart->operator_stop) == SIGTERM)
		strlcpy(out->failure, "it is in a smart shutdown: it waits for its sessions to end, and refuses new ones",
				sizeof(out->failure));
	if (out->failure[0] == '\0' && out->phase == PGR_POSTGRES_STANDBY && pgr_sync_mode != PGR_SYNC_OFF)
		pgr_finding_get(PGR_FINDING_RELOAD, out->failure, sizeof(out->failure));
	if (out->failure[0] != '\0')
		return;
	pgr_finding_get(PGR_FINDING_SESSIONS, out->failure, sizeof(out->failure));
	if (out->failure[0] != '\0')
		out->flags |= PGR_FLAG_ONLY_SESSIONS_FAIL;
}

/* Unused bytes are zero, except behind the used entries of the two arrays. */
bool
pgr_observed_the_same(const PgrObservation *a, const PgrObservation *b)
{
	return memcmp(a, b, offsetof(PgrObservation, slots)) == 0 &&
		   memcmp(a->slots, b->slots, a->n_slots * sizeof(a->slots[0])) == 0 &&
		   memcmp(a->receivers, b->receivers, a->n_receivers * sizeof(a->receivers[0])) == 0;
}
