/*
 * node/loop_news.c
 *		What the core is told now and then: slots of others, what waits for a restart
 *		here, what this server is short of, what a handover waits for, and how another cluster is.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "utils/wait_event.h"
#include "utils/timestamp.h"

#include "assistant/commands/role_command.h"
#include "assistant/slots/copied_slots.h"
#include "assistant/slots/logical_slots.h"
#include "base/clock.h"
#include "fence/drain.h"
#include "fence/opening.h"
#include "node/border.h"
#include "node/loop.h"
#include "node/shutdown.h"
#include "node/worker.h"
#include "receiver/failover_slots.h"
#include "receiver/hold.h"
#include "restart/restart.h"
#include "settings/settings.h"
#include "state/findings.h"
#include "warm/warm.h"

#define LOGICAL_SLOTS_EVERY_MS 200
#define SLOTS_EVERY_MS 10000
/* The standbys keep all WAL behind the positions that they were last told, so much WAL makes those due sooner. */
#define BUSY_SLOTS_EVERY_MS 1000
#define BUSY_WAL_BYTES (64 * 1024 * 1024)

void
pgr_loop_tell_next_start(PgrLoop *loop)
{
	static uint32 answers;
	bool is_first = loop->next_start == 0;
	PgrNextStart next;

	if (loop->child || loop->broken || !pgr_next_start_get(loop->next_start, &next))
		return;
	loop->next_start = next.version;
	pgr_event_server_waits(&loop->event, PgStartTime / 1000, &next);
	pgr_loop_step(loop);
	if (!is_first && !loop->broken && answers != next.answers)
	{
		pgr_event_task(&loop->event, PGR_TASK_START_TRIAL, true, "");
		pgr_loop_step(loop);
	}
	answers = next.answers;
}

void
pgr_loop_tell_other_cluster(PgrLoop *loop)
{
	static PgrOtherCluster seen;
	PgrReplayed here = {loop->seen.system_identifier,
						loop->seen.phase == PGR_POSTGRES_PRIMARY ? 0 : loop->seen.timeline, loop->seen.replayed_lsn};

	/* The core must know that there is another site before it is elected, however late the assistant starts. */
	if (!loop->child && loop->other_cluster == 0 && pgr_other_cluster[0] != '\0')
		pgr_other_named(pgr_other_cluster);
	if (!loop->child)
		pgr_other_note_own_primary(pg_atomic_read_u64(&pgr_worker->primary_lsn) != 0);
	if (loop->child || loop->broken || !pgr_other_seen(here, &loop->other_cluster, &seen))
		return;
	pgr_event_other_seen(&loop->event, &seen);
	pgr_loop_step(loop);
}

void
pgr_loop_tell_stream_failure(PgrLoop *loop)
{
	static char told[PGR_FINDING_SIZE];
	char why[PGR_FINDING_SIZE];
	bool stops = loop->seen.phase == PGR_POSTGRES_STOPPING;

	if (loop->child || loop->broken || (loop->seen.phase != PGR_POSTGRES_STANDBY && !stops))
		return;
	pgr_finding_get(PGR_FINDING_UPSTREAM, why, sizeof(why));
	if (stops)
		strlcpy(why, pgr_archiver_waiting_for(WAIT_EVENT_ARCHIVE_COMMAND) != 0 ? "it waits for archive_command" : "",
				sizeof(why));
	else if (!loop->seen.streaming && pgr_archiver_waiting_for(WAIT_EVENT_RECOVERY_END_COMMAND) != 0)
		strlcpy(why, "it waits for recovery_end_command", sizeof(why));
	else if (!loop->seen.streaming && GetRecoveryPauseState() != RECOVERY_NOT_PAUSED)
		strlcpy(why, "its replay is paused: SELECT pg_wal_replay_resume() there", sizeof(why));
	else if (pgr_hold_age_ms() > pgr_election_timeout)
		strlcpy(why, "its replay waits at a commit that too few standbys have confirmed", sizeof(why));
	if (strcmp(why, told) == 0)
		return;
	strlcpy(told, why, sizeof(told));
	pgr_event_stream_failed(&loop->event, why);
	pgr_loop_step(loop);
}

void
pgr_loop_tell_problems(PgrLoop *loop)
{
	static char told[PGR_PROBLEMS_SIZE];
	char rows[PGR_PROBLEMS_SIZE];

	if (loop->child || loop->broken)
		return;
	pgr_finding_get(PGR_FINDING_PROBLEMS, rows, sizeof(rows));
	if (strcmp(rows, told) == 0)
		return;
	strlcpy(told, rows, sizeof(told));
	pgr_event_problems_found(&loop->event, rows);
	pgr_loop_step(loop);
}

/* The first time it is told in any case: the other nodes may remember what it was before a restart. */
void
pgr_loop_tell_warmth(PgrLoop *loop)
{
	static int told = INT_MIN;

	if (loop->broken || pgr_witness || pgr_warm_percent() == told)
		return;
	told = pgr_warm_percent();
	pgr_event_warmth_seen(&loop->event, told);
	pgr_loop_step(loop);
}

/* Outer spaces do not count.  The core takes only ASCII, so other bytes are escaped, and so is a backslash. */
void
pgr_loop_tell_zone(PgrLoop *loop)
{
	static char told[NAMEDATALEN] = "";
	char name[4 * NAMEDATALEN] = "";
	int length = 0;

	if (loop->broken || strcmp(told, pgr_zone) == 0)
		return;
	strlcpy(told, pgr_zone, sizeof(told));
	for (const unsigned char *at = (unsigned char *) told; at[strspn((const char *) at, " ")] != '\0'; at++)
		if (*at != ' ' || length > 0)
			length += snprintf(name + length, sizeof(name) - length,
							   *at >= ' ' && *at <= '~' && *at != '\\' ? "%c" : "\\x%02x", *at);
	pgr_event_zone_configured(&loop->event, name);
	pgr_loop_step(loop);
}

/* Before a new primary has taken the names of the slots that it lacks, its list would make the standbys forget them. */
static void
tell_logical_slots(PgrLoop *loop)
{
	static char *told = NULL;
	static int64 due_ms = 0;
	char *list;

	if (loop->broken || loop->seen.phase != PGR_POSTGRES_PRIMARY || !*pgr_slots_are_settled)
		return;
	list = pgr_logical_slots_here(PGR_SLOT_ANY);
	if (told == NULL || strcmp(list, told) != 0)
	{
		free(told);
		told = strdup(list);
		due_ms = 0;
		pgr_assistant_wake();
	}
	/* A standby that has just begun to follow may be promoted in a moment. */
	if (pgr_now_ms() >= due_ms)
	{
		char *copied = pgr_logical_slots_here(PGR_SLOT_COPIED);
		char *uncopied = pgr_logical_slots_here(PGR_SLOT_UNCOPIED);

		due_ms = pgr_now_ms() + (list[0] != '\0' ? LOGICAL_SLOTS_EVERY_MS : SLOTS_EVERY_MS);
		pgr_event_logical_slots_seen(&loop->event, list, copied, uncopied);
		pfree(copied);
		pfree(uncopied);
		pgr_loop_step(loop);
	}
	pfree(list);
}

void
pgr_loop_tell_failover_slots(PgrLoop *loop)
{
	static int told = 0;
	int count;

	if (loop->child || pgr_is_last_voter)
		return;
	tell_logical_slots(loop);
	if (loop->broken || (count = pgr_failover_slots_count()) == told)
		return;
	told = count;
	pgr_event_failover_slots_seen(&loop->event, count);
	pgr_loop_step(loop);
}

/* The operator's command goes first: it may pause a pool, which waits for transactions that would be held back. */
void
pgr_loop_tell_handover(PgrLoop *loop)
{
	static int patience = 0;
	static bool stop_waits = false;
	static bool smart = false;
	bool drained;
	bool confirmed;

	if (loop->child || loop->broken)
		return;
	pg_atomic_write_u64(&pgr_restart->primary_ms, loop->seen.phase == PGR_POSTGRES_PRIMARY ? pgr_now_ms() : 0);
	if (pgr_shutdown_has_news(&confirmed))
	{
		pgr_event_task(&loop->event, PGR_TASK_SHUTDOWN, confirmed, confirmed ? "" : "it does not stream any more");
		pgr_loop_step(loop);
	}
	if (!smart && pg_atomic_read_u32(&pgr_restart->operator_stop) == SIGTERM)
	{
		smart = true;
		pgr_event_smart_shutdown_seen(&loop->event);
		pgr_loop_step(loop);
	}
	drained = pgr_role_lets_drain() && pgr_drain_advance();
	if (!drained && patience == pgr_handover_patience && stop_waits == pgr_restart_stop_waits())
		return;
	patience = pgr_handover_patience;
	stop_waits = pgr_restart_stop_waits();
	pgr_event_handover_seen(&loop->event, patience, drained, stop_waits);
	pgr_loop_step(loop);
}

/*
 * Readers move these slots all the time, so their positions are told only now and then.  A standby that begins to
 * stream is told at once: after a rewind or clone it has no copies, and may be promoted in a moment.
 */
void
pgr_loop_tell_slots(PgrLoop *loop, int64 now)
{
	PgrSlotWish slots[PGR_COPIED_SLOTS];
	int every_ms =
		loop->seen.flushed_lsn - loop->slots_told_at >= BUSY_WAL_BYTES ? BUSY_SLOTS_EVERY_MS : SLOTS_EVERY_MS;
	int n;

	if (loop->broken || loop->seen.phase != PGR_POSTGRES_PRIMARY ||
		(now < loop->slots_told_ms + every_ms && loop->n_slots_told == loop->seen.n_slots &&
		 loop->n_receivers_told == loop->seen.n_receivers))
		return;
	n = pgr_slots_to_copy(slots);
	if (n < 0)
		return;
	loop->slots_told_ms = now;
	loop->slots_told_at = loop->seen.flushed_lsn;
	loop->n_slots_told = loop->seen.n_slots;
	loop->n_receivers_told = loop->seen.n_receivers;
	pgr_event_slots_seen(&loop->event, slots, n);
	pgr_loop_step(loop);
}

void
pgr_loop_tell_archive(PgrLoop *loop)
{
	PgrArchiveLook look;

	if (loop->child || loop->broken || !pgr_frontier_look(&look, pgr_is_last_voter))
		return;
	pgr_event_archive_seen(&loop->event, wal_segment_size, XLogArchivingAlways(), &look);
	pgr_loop_step(loop);
}

/* "needs" names a setting that is too low for replay, or is empty. */
static void
tell_stopped_replay(PgrLoop *loop, const char *needs)
{
	static PgrFailure told = PGR_FAILURE_NONE;
	static int64 since;
	PgrFailure kind = needs[0] != '\0' ? PGR_FAILURE_LOW_SETTING : pg_atomic_read_u32(&pgr_restart->waits_after);
	char why[PGR_FAILURE_SIZE];
	XLogRecPtr position = pgr_restart_failure_get(why, sizeof(why));
	int64 ready = (int64) pg_atomic_read_u64(&pgr_restart->ready_ms);
	int64 now = pgr_now_ms();

	if (kind != told)
		since = now;
	told = kind;
	if (kind != PGR_FAILURE_NONE)
		pgr_event_replay_stopped(&loop->event, kind, pgr_restart_recent_failures(), false, now - since, position,
								 needs[0] != '\0' ? needs : why);
	else if (pgr_restart->failure_kind != PGR_FAILURE_NONE)
		pgr_event_replay_stopped(&loop->event, pgr_restart->failure_kind, Max(pgr_failed_starts - 1, 0), true,
								 ready == 0 ? 0 : now - ready, position, why);
	else
		return;
	pg_atomic_write_u64(&pgr_restart->reported_ms, now);
	pgr_loop_step(loop);
}

/* The assistant has looked at the WAL that is kept, or has found a setting that is too low for replay. */
void
pgr_loop_tell_shortages(PgrLoop *loop)
{
	PgrAssistantShared *shared = pgr_assistant;
	static PgrRoomLook look;
	char why[sizeof(shared->replay_needs)];

	if (loop->child || loop->broken)
		return;
	SpinLockAcquire(&shared->mutex);
	strlcpy(why, shared->replay_needs, sizeof(why));
	SpinLockRelease(&shared->mutex);
	if (pgr_wal_room_take_look(&look))
	{
		pgr_event_wal_kept(&loop->event, &look);
		pgr_loop_step(loop);
	}
	if (!loop->broken)
		tell_stopped_replay(loop, why);
}
