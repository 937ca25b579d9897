/*
 * node/border.h
 *		Events and actions of docs/internals/border.md.
 */
#ifndef PGR_BORDER_H
#define PGR_BORDER_H

#include "assistant/assistant.h"
#include "assistant/slots/wal_room.h"
#include "base/bytes.h"
#include "base/clock.h"
#include "node/observe.h"
#include "node/sync_setting.h"
#include "remote/other_cluster.h"
#include "rejoin/order.h"
#include "restart/restart.h"
#include "state/mailbox.h"
#include "state/published_tables.h"

/* The same as in pg_replica.control and META.json. */
#define PGR_VERSION "2.1.0"

/* The texts of SetLease, Restart, Reply and Log are cut to this size. */
#define PGR_ACTION_TEXT_SIZE 2048
#define PGR_NAMES_MAX 32

/*
 * The events.  Each function begins one in the writer, with its number; what
 * did not fit shows in writer->full.
 */
static inline void
pgr_event_begin(PgrWriter *to, uint8 tag)
{
	to->length = 0;
	to->full = false;
	pgr_put_u8(to, tag);
	pgr_put_i64(to, pgr_now_ms());
}

static inline void
pgr_event_time(PgrWriter *to)
{
	pgr_event_begin(to, 2);
}

static inline void
pgr_event_message(PgrWriter *to, const char *from, const uint8 *payload, int32 length)
{
	pgr_event_begin(to, 3);
	pgr_put_str(to, from);
	pgr_put_bytes(to, payload, length);
}

static inline void
pgr_event_connected(PgrWriter *to, const char *node)
{
	pgr_event_begin(to, 4);
	pgr_put_str(to, node);
}

static inline void
pgr_event_lost(PgrWriter *to, const char *node, int64 refused_ms)
{
	pgr_event_begin(to, 5);
	pgr_put_str(to, node);
	pgr_put_i64(to, refused_ms);
}

static inline void
pgr_put_observation(PgrWriter *to, const PgrObservation *seen)
{
	pgr_put_u8(to, (uint8) seen->phase);
	pgr_put_i64(to, (int64) seen->system_identifier);
	pgr_put_u32(to, seen->timeline);
	pgr_put_i64(to, (int64) seen->replayed_lsn);
	pgr_put_i64(to, (int64) seen->flushed_lsn);
	pgr_put_u8(to, seen->end_of_wal_proven);
	pgr_put_u8(to, seen->streaming);
	pgr_put_str(to, seen->upstream);
	pgr_put_u32(to, seen->parent_timeline);
	pgr_put_i64(to, (int64) seen->fork_lsn);
	pgr_put_u8(to, seen->checkpoint_on_timeline);
	pgr_put_u8(to, seen->pristine);
	pgr_put_u32(to, seen->flags);
	pgr_put_bytes(to, seen->identity, (int32) seen->identity_length);
	pgr_put_u32(to, seen->n_slots);
	for (uint32 i = 0; i < seen->n_slots; i++)
		pgr_put_str(to, seen->slots[i]);
	pgr_put_u32(to, seen->n_receivers);
	for (uint32 i = 0; i < seen->n_receivers; i++)
	{
		pgr_put_str(to, seen->receivers[i].application_name);
		pgr_put_i64(to, (int64) seen->receivers[i].flushed_lsn);
	}
	pgr_put_i64(to, (int64) seen->oldest_lsn);
	pgr_put_str(to, seen->failure);
}

static inline void
pgr_put_sync(PgrWriter *to, const PgrSyncReading *seen)
{
	pgr_put_str(to, pgr_sync_wanted());
	pgr_put_u8(to, seen->written);
	pgr_put_i64(to, seen->generation);
	pgr_put_u32(to, seen->postmaster);
	pgr_put_u8(to, seen->overwritten);
	pgr_put_u32(to, seen->checkpointer);
	pgr_put_u32(to, seen->n_senders);
	for (uint32 i = 0; i < seen->n_senders; i++)
	{
		pgr_put_str(to, seen->senders[i].name);
		pgr_put_u8(to, seen->senders[i].streams);
		pgr_put_u8(to, seen->senders[i].counts);
		pgr_put_u8(to, seen->senders[i].has_read);
	}
}

/* "sync" is NULL if it was told before. */
static inline void
pgr_event_observed(PgrWriter *to, const PgrObservation *observation, const PgrSyncReading *sync)
{
	pgr_event_begin(to, 6);
	pgr_put_observation(to, observation);
	pgr_put_u8(to, sync != NULL);
	if (sync != NULL)
		pgr_put_sync(to, sync);
}

static inline void
pgr_event_sealed(PgrWriter *to, int64 term, bool closed, const PgrObservation *observation)
{
	pgr_event_begin(to, 7);
	pgr_put_i64(to, term);
	pgr_put_u8(to, closed);
	pgr_put_observation(to, observation);
}

static inline void
pgr_event_task(PgrWriter *to, int task, bool ok, const char *detail)
{
	pgr_event_begin(to, 8);
	pgr_put_u8(to, (uint8) task);
	pgr_put_u8(to, ok);
	pgr_put_str(to, detail);
}

static inline void
pgr_event_wal_compared(PgrWriter *to, const PgrWalQuestion *answered)
{
	pgr_event_begin(to, 12);
	pgr_put_i64(to, answered->question_id);
	pgr_put_u8(to, answered->yes);
	pgr_put_str(to, answered->words);
}

static inline void
pgr_event_requested(PgrWriter *to, const PgrRequest *request)
{
	const char *argument = request->arguments;

	pgr_event_begin(to, 9);
	pgr_put_i64(to, (int64) request->id);
	pgr_put_str(to, request->verb);
	pgr_put_u32(to, request->n_arguments);
	for (int i = 0; i < request->n_arguments; i++)
	{
		pgr_put_str(to, argument);
		argument += strlen(argument) + 1;
	}
}

static inline void
pgr_event_progress(PgrWriter *to, PgrWork work, const char *phase, int64 done_bytes, int64 total_bytes)
{
	pgr_event_begin(to, 10);
	pgr_put_u8(to, (uint8) work);
	pgr_put_str(to, phase);
	pgr_put_i64(to, done_bytes);
	pgr_put_i64(to, total_bytes);
}

static inline void
pgr_event_configured(PgrWriter *to, int sync_mode, int sync_standbys, bool mismatch_allowed)
{
	pgr_event_begin(to, 11);
	pgr_put_u8(to, (uint8) sync_mode);
	pgr_put_u32(to, sync_standbys);
	pgr_put_u8(to, mismatch_allowed);
}

static inline void
pgr_event_failover_configured(PgrWriter *to, int priority, int crash_restart_grace, int64 max_lag_bytes,
							  int last_primary_wait)
{
	pgr_event_begin(to, 13);
	pgr_put_u32(to, priority);
	pgr_put_u32(to, crash_restart_grace);
	pgr_put_i64(to, max_lag_bytes);
	pgr_put_u32(to, last_primary_wait);
}

static inline void
pgr_event_health_checked(PgrWriter *to, int64 passed_ms, int64 failing_ms, int grace)
{
	pgr_event_begin(to, 15);
	pgr_put_i64(to, passed_ms);
	pgr_put_i64(to, failing_ms);
	pgr_put_u32(to, grace);
}

static inline void
pgr_event_waits_to_start(PgrWriter *to, TimeLineID timeline, int64 waited_ms, bool cannot_cut)
{
	pgr_event_begin(to, 14);
	pgr_put_u32(to, timeline);
	pgr_put_i64(to, waited_ms);
	pgr_put_u8(to, cannot_cut);
}

static inline void
pgr_event_server_waits(PgrWriter *to, int64 started_ms, const PgrNextStart *next)
{
	pgr_event_begin(to, 16);
	pgr_put_i64(to, started_ms);
	pgr_put_u32(to, next->n_settings);
	for (uint32 i = 0; i < next->n_settings; i++)
		pgr_put_str(to, next->settings[i]);
	pgr_put_str(to, next->obstacle);
	pgr_put_u8(to, next->would_not_start);
}

static inline void
pgr_event_slots_seen(PgrWriter *to, const PgrSlotWish *slots, int n)
{
	pgr_event_begin(to, 17);
	pgr_put_u32(to, n);
	for (int i = 0; i < n; i++)
	{
		pgr_put_str(to, slots[i].name);
		pgr_put_i64(to, (int64) slots[i].restart_lsn);
		pgr_put_u8(to, slots[i].votes);
	}
}

static inline void
pgr_event_archive_seen(PgrWriter *to, int segment_size, bool always, const PgrArchiveLook *look)
{
	pgr_event_begin(to, 80);
	pgr_put_i64(to, segment_size);
	pgr_put_u8(to, always);
	pgr_put_u32(to, look->primary);
	pgr_put_u32(to, look->parent);
	pgr_put_i64(to, (int64) look->fork);
	pgr_put_u32(to, look->noted.timeline);
	pgr_put_i64(to, (int64) look->noted.from);
	pgr_put_i64(to, (int64) look->noted.to);
	pgr_put_i64(to, (int64) look->noted.ahead);
	pgr_put_i64(to, (int64) look->noted.backup);
	pgr_put_u8(to, look->own);
	pgr_put_u8(to, look->asks_for_backup);
	pgr_put_i64(to, (int64) look->backup);
	pgr_put_i64(to, (int64) look->waiting);
	pgr_put_i64(to, (int64) look->held);
	pgr_put_i64(to, look->archived);
	pgr_put_str(to, look->failed);
	pgr_put_i64(to, (int64) look->failed_segment);
	pgr_put_u8(to, look->command_runs);
	pgr_put_u8(to, look->has_histories);
}

static inline void
pgr_event_stream_failed(PgrWriter *to, const char *why)
{
	pgr_event_begin(to, 19);
	pgr_put_str(to, why);
}

static inline void
pgr_event_other_seen(PgrWriter *to, const PgrOtherCluster *seen)
{
	pgr_event_begin(to, 18);
	pgr_put_u8(to, seen->reached);
	pgr_put_str(to, seen->words);
	pgr_put_i64(to, (int64) seen->system_identifier);
	pgr_put_u32(to, seen->n_steps);
	for (uint32 i = 0; i < seen->n_steps; i++)
	{
		pgr_put_u32(to, seen->steps[i].timeline);
		pgr_put_u8(to, !XLogRecPtrIsInvalid(seen->steps[i].end));
		if (!XLogRecPtrIsInvalid(seen->steps[i].end))
			pgr_put_i64(to, (int64) seen->steps[i].end);
	}
	pgr_put_i64(to, (int64) seen->end);
	pgr_put_i64(to, (int64) seen->oldest);
	pgr_put_u8(to, seen->checkpointed);
	pgr_put_u8(to, seen->reached && seen->other_wal);
	pgr_put_u8(to, !seen->reached && seen->may_have_primary);
	pgr_put_u8(to, !seen->reached && seen->standbys.still_stream);
	pgr_put_u8(to, !seen->reached && seen->standbys.follow);
	pgr_put_u8(to, seen->awaited);
}

static inline void
pgr_event_attempt_failed(PgrWriter *to, const PgrAttempt *failed)
{
	PgrStep step = failed->job.step;
	PgrReached reached = step == PGR_STEP_ORDERED	  ? PGR_REACHED_NOTHING
						 : step <= PGR_STEP_STAGED	  ? PGR_REACHED_ASIDE
						 : step == PGR_STEP_REWINDING ? PGR_REACHED_HALF_REWOUND
													  : PGR_REACHED_COPIED;

	pgr_event_begin(to, 20);
	pgr_put_i64(to, failed->id);
	pgr_put_u8(to, (uint8) failed->job.work);
	pgr_put_u8(to, (uint8) reached);
	pgr_put_u8(to, (uint8) failed->refusal);
	pgr_put_str(to, failed->job.source);
	pgr_put_str(to, failed->job.standby);
	pgr_put_u32(to, Min(failed->job.failures, PG_INT32_MAX));
	pgr_put_u32(to, failed->refusals);
}

static inline void
pgr_event_wal_kept(PgrWriter *to, const PgrRoomLook *look)
{
	pgr_event_begin(to, 21);
	pgr_put_i64(to, look->id);
	pgr_put_i64(to, look->size);
	pgr_put_i64(to, look->available);
	pgr_put_i64(to, look->wal);
	pgr_put_i64(to, look->least);
	pgr_put_i64(to, look->segment);
	pgr_put_i64(to, look->max_wal);
	pgr_put_i64(to, look->keep_size);
	pgr_put_u8(to, look->limit_is_set);
	pgr_put_i64(to, look->archive);
	pgr_put_i64(to, look->since_checkpoint);
	pgr_put_u32(to, look->n_slots);
	for (int i = 0; i < look->n_slots; i++)
	{
		pgr_put_str(to, look->slots[i].name);
		pgr_put_i64(to, look->slots[i].bytes);
		pgr_put_u8(to, look->slots[i].ours);
		pgr_put_u8(to, look->slots[i].for_node);
		pgr_put_u8(to, look->slots[i].connected);
		pgr_put_i64(to, look->slots[i].unread_ms);
	}
}

static inline void
pgr_event_replay_stopped(PgrWriter *to, PgrFailure kind, int earlier_failures, bool restarted, int64 waited_ms,
						 XLogRecPtr position, const char *why)
{
	pgr_event_begin(to, 22);
	pgr_put_u32(to, kind);
	pgr_put_u32(to, earlier_failures);
	pgr_put_u8(to, restarted);
	pgr_put_i64(to, waited_ms);
	pgr_put_i64(to, (int64) position);
	pgr_put_str(to, why);
}

static inline void
pgr_event_problems_found(PgrWriter *to, const char *rows)
{
	pgr_event_begin(to, 75);
	pgr_put_str(to, rows);
}

static inline void
pgr_event_warmth_seen(PgrWriter *to, int percent)
{
	pgr_event_begin(to, 90);
	pgr_put_u32(to, (uint32) percent);
}

static inline void
pgr_event_zone_configured(PgrWriter *to, const char *zone)
{
	pgr_event_begin(to, 27);
	pgr_put_str(to, zone);
}

static inline void
pgr_event_wall_clock_set(PgrWriter *to, int64 offset_ms)
{
	pgr_event_begin(to, 28);
	pgr_put_i64(to, offset_ms);
}

/* True once for each change of the wall clock by more than a second, with the new offset for that event. */
extern bool pgr_border_clock_was_set(int64 *offset_ms);

static inline void
pgr_event_overloaded(PgrWriter *to, int stalled_ms)
{
	pgr_event_begin(to, 26);
	pgr_put_u32(to, stalled_ms);
}

static inline void
pgr_event_writes_seen(PgrWriter *to, XLogRecPtr commits_end, bool disk_waits, int slow_write_ms, bool disk_loaded,
					  int replay_mb)
{
	pgr_event_begin(to, 30);
	pgr_put_i64(to, (int64) commits_end);
	pgr_put_u8(to, disk_waits);
	pgr_put_u32(to, slow_write_ms);
	pgr_put_u8(to, disk_loaded);
	pgr_put_u32(to, replay_mb);
}

static inline void
pgr_event_recalled(PgrWriter *to, TimeLineID followed, TimeLineID timeline, int64 commits_end)
{
	pgr_event_begin(to, 31);
	pgr_put_u32(to, followed);
	pgr_put_u32(to, timeline);
	pgr_put_i64(to, commits_end);
}

static inline void
pgr_event_commits_seen(PgrWriter *to)
{
	pgr_event_begin(to, 23);
}

static inline void
pgr_event_handover_seen(PgrWriter *to, int patience_ms, bool drained, bool stop_waits)
{
	pgr_event_begin(to, 24);
	pgr_put_u32(to, patience_ms);
	pgr_put_u8(to, drained);
	pgr_put_u8(to, stop_waits);
}

static inline void
pgr_event_smart_shutdown_seen(PgrWriter *to)
{
	pgr_event_begin(to, 34);
}

static inline void
pgr_event_stored_slowly(PgrWriter *to, int millis)
{
	pgr_event_begin(to, 60);
	pgr_put_u32(to, millis);
}

static inline void
pgr_event_progressed(PgrWriter *to)
{
	pgr_event_begin(to, 61);
}

static inline void
pgr_event_canceled(PgrWriter *to, int64 request_id)
{
	pgr_event_begin(to, 62);
	pgr_put_i64(to, request_id);
}

static inline void
pgr_event_failover_slots_seen(PgrWriter *to, int count)
{
	pgr_event_begin(to, 25);
	pgr_put_u32(to, count);
}

static inline void
pgr_event_logical_slots_seen(PgrWriter *to, const char *list, const char *copied, const char *uncopied)
{
	pgr_event_begin(to, 70);
	pgr_put_str(to, list);
	pgr_put_str(to, copied);
	pgr_put_str(to, uncopied);
}

/* False: the state directory's files could not be read, or are too large. */
extern bool pgr_border_start_event(PgrWriter *to, int64 seed, bool child, char *problem, size_t size);

/*
 * The kinds of fields of an action.  Each says how the field is declared, and how border_actions.c reads it into "to".
 * A text for people is cut to the space for it; a setting that was cut would be another one.  The data of BYTES and
 * TABLES stays in the list of actions.
 */
#define U8(name, least, most) FIELD(uint8 name, to->name = take_within(from, least, most))
#define U32(name) FIELD(uint32 name, to->name = pgr_take_u32(from))
#define I64(name) FIELD(int64 name, to->name = pgr_take_i64(from))
#define BOOL(name) FIELD(bool name, to->name = pgr_take_bool(from))
#define STR(name) FIELD(char name[PGR_NAME_SIZE], pgr_take_str(from, to->name, sizeof(to->name)))
#define SETTING(name) FIELD(char name[PGR_SYNC_TEXT_SIZE], pgr_take_str(from, to->name, sizeof(to->name)))
#define TEXT(name) FIELD(char name[PGR_ACTION_TEXT_SIZE], pgr_take_text(from, to->name, sizeof(to->name)))
#define BYTES(name) FIELD(const uint8 *name; int32 length, to->name = pgr_take_bytes(from, &to->length))
#define TABLES(name) FIELD(const uint8 *name; int32 length, to->name = take_tables(from, &to->length))
#define SLOTS(name) FIELD(PgrSlotWish name[PGR_SLOT_WISHES]; int count, to->count = take_slots(from, to->name))
#define NODES(name) FIELD(PgrNode name[PGR_MAX_NODES]; int count, to->count = take_nodes(from, to->name))
#define NAMES(name) FIELD(char name[PGR_NAMES_MAX][PGR_NAME_SIZE]; int count, to->count = take_names(from, to->name))
#define ARCHIVE(name) FIELD(PgrArchiveOrder name, take_archive_order(from, &to->name))
#define WORK U8(work, 0, PGR_WORK_CLONE)
#define METHOD U8(method, 0, PGR_METHOD_ARCHIVE_FIRST)
#define MODE U8(mode, PGR_RESTART_FAST, PGR_RESTART_IMMEDIATE)

/* The actions: number, name, and fields in the order of their bytes. */
#define PGR_ACTIONS(ACTION)                                                                          \
	ACTION(1, StoreReplace, STR(file) BYTES(content))                                                \
	ACTION(2, StoreAppend, STR(file) I64(offset) BYTES(content))                                     \
	ACTION(3, Send, STR(node) BYTES(payload))                                                        \
	ACTION(4, SetLease, I64(deadline_ms) I64(term) TEXT(why) BOOL(quorum))                           \
	ACTION(5, Seal, I64(term))                                                                       \
	ACTION(6, Follow, STR(upstream) U32(timeline) I64(term) STR(application_name) STR(slot))         \
	ACTION(7, StoreLater, STR(file) BYTES(content))                                                  \
	ACTION(8, Promote, U32(timeline))                                                                \
	ACTION(9, Restart, MODE WORK STR(source) STR(standby) BYTES(identity) TEXT(why) METHOD)          \
	ACTION(10, Checkpoint, )                                                                         \
	ACTION(11, EnsureSlots, SLOTS(slots) U32(majority))                                              \
	ACTION(12, Publish, U8(page, 1, PGR_PUBLISHED_PAGES) TABLES(tables))                             \
	ACTION(13, Reply, I64(request_id) BOOL(ok) TEXT(text))                                           \
	ACTION(14, Log, U8(level, 1, 3) TEXT(text))                                                      \
	ACTION(15, WakeAt, I64(at_ms) I64(rests_until_ms) STR(leader) BOOL(routine))                     \
	ACTION(16, AllowReplication, NAMES(names))                                                       \
	ACTION(17, WriteIdentity, BYTES(content))                                                        \
	ACTION(18, SetSync, SETTING(setting) BOOL(again))                                                \
	ACTION(19, AllowReads, BOOL(allowed))                                                            \
	ACTION(20, FlushWal, )                                                                           \
	ACTION(21, CompareWal, I64(question_id) TEXT(summary))                                           \
	ACTION(22, StartAfter, WORK STR(source) U32(timeline) I64(fork_lsn) BYTES(identity) TEXT(why))   \
	ACTION(23, ListNodes, NODES(nodes))                                                              \
	ACTION(25, CopySlots, SLOTS(slots))                                                              \
	ACTION(26, ReadFiles, )                                                                          \
	ACTION(27, WarnOfSync, TEXT(laggard))                                                            \
	ACTION(28, LookOften, I64(until_ms))                                                             \
	ACTION(29, TryAgain, I64(attempt_id) WORK STR(source) U32(failures) U32(refusals) I64(after_ms)) \
	ACTION(30, MakeRoom, I64(look_id) NAMES(slots) BOOL(at_once) TEXT(warning))                      \
	ACTION(31, HoldWrites, I64(until_ms))                                                            \
	ACTION(32, GoOnStopping, )                                                                       \
	ACTION(33, ShutDown, STR(receiver) BOOL(whole))                                                  \
	ACTION(34, HurryReplay, I64(until_ms))                                                           \
	ACTION(35, PrimaryIsAt, I64(position))                                                           \
	ACTION(36, ForgetFailure, )                                                                      \
	ACTION(38, Remember, U32(followed) U32(timeline) I64(commits_end))                               \
	ACTION(41, AllowDecoding, I64(end))                                                              \
	ACTION(45, TryLogin, STR(node) BOOL(port_only) BOOL(after_restart))                              \
	ACTION(46, TryStart, STR(primary))                                                               \
	ACTION(50, KeepReaders, I64(until_ms) I64(end))                                                  \
	ACTION(54, NoteLogicalSlots, BYTES(list))                                                        \
	ACTION(55, HoldLogins, )                                                                         \
	ACTION(56, Vouch, BOOL(for_standbys) BOOL(for_own_wal) BOOL(has_primary) I64(confirmed))         \
	ACTION(60, Notice, I64(request_id) TEXT(text))                                                   \
	ACTION(80, TendArchive, ARCHIVE(order))                                                          \
	ACTION(61, BypassMistakenFiles, )

/* The row of Seal gives the tag PGR_ACTION_Seal, the type PgrSealAction and the member action->Seal. */
#define TAG(number, name, fields) PGR_ACTION_##name = number,
#define FIELD(declaration, reading) declaration;
#define TYPE(number, name, fields) \
	typedef struct                 \
	{                              \
		fields                     \
	} Pgr##name##Action;
#define MEMBER(number, name, fields) Pgr##name##Action name;
PGR_ACTIONS(TYPE)

typedef struct PgrAction
{
	enum
	{
		PGR_ACTIONS(TAG)
	} tag;
	union
	{
		PGR_ACTIONS(MEMBER)
	};
} PgrAction;
#undef FIELD

/* The reader's next action; false: it is malformed ("bad" is set). */
extern bool pgr_action_read(PgrReader *from, PgrAction *action);

#endif /* PGR_BORDER_H */
