/*
 * node/border.h
 *		Events and actions of docs/internals/border.md.
 */
#ifndef PGR_BORDER_H
#define PGR_BORDER_H

#include "assistant/assistant.h"
#include "base/bytes.h"
#include "base/clock.h"
#include "node/observe.h"
#include "node/sync_setting.h"
#include "peers/other_cluster.h"
#include "rejoin/order.h"
#include "restart/restart.h"
#include "state/mailbox.h"

/* The same as in pg_replica.control and META.json. */
#define PGR_VERSION "1.1.0"

/* What SetLease, Restart, Reply and Log say in words is cut to this. */
#define PGR_ACTION_TEXT_SIZE 2048
#define PGR_ACTION_NAMES_MAX 32

/* TaskDone numbers the assistant does not know. */
#define PGR_TASK_PROMOTE 3
#define PGR_TASK_RESTART 4
#define PGR_TASK_IDENTITY 5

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
pgr_event_requested(PgrWriter *to, const PgrRequest *slot)
{
	const char *argument = slot->arguments;

	pgr_event_begin(to, 9);
	pgr_put_i64(to, (int64) slot->id);
	pgr_put_str(to, slot->verb);
	pgr_put_u32(to, slot->n_arguments);
	for (int i = 0; i < slot->n_arguments; i++)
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
pgr_event_failover_configured(PgrWriter *to, int priority, int crash_restart_grace, int64 max_lag_bytes)
{
	pgr_event_begin(to, 13);
	pgr_put_u32(to, priority);
	pgr_put_u32(to, crash_restart_grace);
	pgr_put_i64(to, max_lag_bytes);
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
}

/* False: the state directory's files could not be read, or are too large. */
extern bool pgr_border_start_event(PgrWriter *to, int64 seed, bool child, char *problem, size_t size);

/*
 * The actions: number, name, and the members of PgrAction that take their
 * fields, in the order of the bytes.  border_actions.c says how each kind of
 * field is read.
 */
#define PGR_ACTIONS(ACTION)                                                                                     \
	ACTION(1, STORE_REPLACE, STR(name) CONTENT)                                                                 \
	ACTION(2, STORE_APPEND, STR(name) I64(number) CONTENT)                                                      \
	ACTION(3, SEND, STR(name) CONTENT)                                                                          \
	ACTION(4, SET_LEASE, I64(number) I64(term) TEXT(text) BOOL(ok))                                             \
	ACTION(5, SEAL, I64(term))                                                                                  \
	ACTION(6, FOLLOW, STR(name) U32(timeline) I64(term) STR(application_name) STR(slot))                        \
	ACTION(7, STORE_LATER, STR(name) CONTENT)                                                                   \
	ACTION(8, PROMOTE, U32(timeline))                                                                           \
	ACTION(9, RESTART, U8(mode, 1, 2) U8(work, 0, PGR_WORK_CLONE) STR(name) STR(standby) CONTENT TEXT(text))    \
	ACTION(10, CHECKPOINT, )                                                                                    \
	ACTION(11, ENSURE_SLOTS, WISHES U32(majority))                                                              \
	ACTION(12, PUBLISH, U8(mode, 1, PGR_PUBLISHED_PAGES) TABLES)                                                \
	ACTION(13, REPLY, I64(number) BOOL(ok) TEXT(text))                                                          \
	ACTION(14, LOG, U8(mode, 1, 3) TEXT(text))                                                                  \
	ACTION(15, WAKE_AT, I64(number) I64(rests_until_ms) STR(name) BOOL(ok))                                     \
	ACTION(16, ALLOW_REPLICATION, NAMES)                                                                        \
	ACTION(17, WRITE_IDENTITY, CONTENT)                                                                         \
	ACTION(18, SET_SYNC, SYNC_SETTING(text) BOOL(ok))                                                           \
	ACTION(19, ALLOW_READS, BOOL(ok))                                                                           \
	ACTION(20, FLUSH_WAL, )                                                                                     \
	ACTION(21, COMPARE_WAL, I64(number) TEXT(text))                                                             \
	ACTION(22, START_AFTER, U8(work, 0, PGR_WORK_CLONE) STR(name) U32(timeline) I64(number) CONTENT TEXT(text)) \
	ACTION(23, LIST_NODES, NODES)                                                                               \
	ACTION(24, READ_SETTINGS, )                                                                                 \
	ACTION(25, COPY_SLOTS, WISHES)                                                                              \
	ACTION(26, READ_FILES, )                                                                                    \
	ACTION(27, WARN_OF_SYNC, TEXT(text))                                                                        \
	ACTION(28, LOOK_OFTEN, I64(number))

typedef enum PgrActionTag
{
#define TAG(number, name, fields) PGR_ACTION_##name = number,
	PGR_ACTIONS(TAG)
#undef TAG
} PgrActionTag;

/*
 * One action.  Which fields mean something depends on the tag; "content"
 * points into the bytes of the list.
 */
typedef struct PgrAction
{
	PgrActionTag tag;
	char name[PGR_NAME_SIZE]; /* of a file, or of a node */
	const uint8 *content;	  /* file, payload, identity, or encoded tables */
	int32 length;
	int64 number; /* offset, deadline, request, moment, or LSN */
	int64 rests_until_ms;
	int64 term;
	uint32 timeline;
	bool ok;
	uint8 mode; /* of a restart; level of a log line; page of tables */
	uint8 work;
	char standby[PGR_NAME_SIZE]; /* that gives a clone its copy, or empty */
	char application_name[PGR_NAME_SIZE];
	char slot[PGR_NAME_SIZE];
	char text[PGR_ACTION_TEXT_SIZE];
	int n_names;
	char names[PGR_ACTION_NAMES_MAX][PGR_NAME_SIZE];
	int n_nodes;
	PgrNode nodes[PGR_MAX_NODES];
	int n_wishes;
	PgrSlotWish wishes[PGR_SLOT_WISHES];
	uint32 majority;
} PgrAction;

/* The reader's next action; false: it is malformed ("bad" is set). */
extern bool pgr_action_read(PgrReader *from, PgrAction *action);

#endif /* PGR_BORDER_H */
