/*
 * node/loop.c
 *		The voting loop: facts go into the core, what it asks for is done.
 *
 * It runs no SQL, takes no heavyweight lock, resolves no name, and waits for
 * no disk but the state directory's.
 */
#include "postgres.h"

#include <poll.h>
#include <unistd.h>

#include "base/compat.h"

#include "postmaster/postmaster.h"

#include "assistant/probes/log_probe.h"
#include "assistant/wal/wal_questions.h"
#include "base/clock.h"
#include "fence/fence.h"
#include "node/border.h"
#include "runtime/core_guard.h"
#include "node/loop.h"
#include "node/shutdown.h"
#include "node/sync_setting.h"
#include "node/trace.h"
#include "peers/connections.h"
#include "receiver/gate.h"
#include "rejoin/order.h"
#include "settings/settings.h"
#include "state/findings.h"
#include "state/mailbox.h"
#include "state/node_table.h"
#include "state/wake.h"

#define TICK_MS 100
#define CALM_TICK_MAX_MS 333
#define SLACK_MS 20
#define OFTEN_MS 5
#define CALM_AFTER_MS 2000
#define ADDRESSES_EVERY_MS 1000
#define PROGRESS_EVERY_MS 200
#define COMMITS_EVERY_MS 250
#define MESSAGES_PER_TURN 64

/*
 * The observation of each tick is made when the loop is awake anyway, a little early
 * or a little late: a wake-up costs more than most turns.
 */
static int64
next_observation(const PgrLoop *loop, int64 slack)
{
	return loop->observed_ms + (loop->observed_ms < loop->often_until_ms ? OFTEN_MS : loop->tick_ms + slack);
}

static void
tell_observation(PgrLoop *loop, int64 now)
{
	static PgrObservation seen;
	static PgrSyncReading sync;
	bool news;

	if (now < next_observation(loop, -SLACK_MS))
		return;
	if (!loop->child)
	{
		pgr_gate_tend();
		/* The setting is read first, so that the observation covers all that a former setting confirmed. */
		pgr_sync_look(&sync);
	}
	pgr_loop_observe_with_writes(loop, &seen);
	loop->observed_ms = now;
	news = !pgr_sync_looks_the_same(&sync, &loop->sync);
	if (loop->tell_anyway || news || !pgr_observed_the_same(&seen, &loop->seen))
	{
		loop->tell_anyway = false;
		loop->seen = seen;
		if (news)
			loop->sync = sync;
		pgr_event_observed(&loop->event, &loop->seen, news ? &loop->sync : NULL);
		pgr_loop_step(loop);
	}
}

static void
tell_commits(PgrLoop *loop, int64 now)
{
	if (loop->child || now < loop->commits_ms + COMMITS_EVERY_MS || !pg_atomic_exchange_u32(&pgr_fence->committed, 0))
		return;
	loop->commits_ms = now;
	loop->observed_ms = 0;
	pgr_event_commits_seen(&loop->event);
	pgr_loop_step(loop);
}

static void
tell_seal(PgrLoop *loop, int64 now)
{
	int64 term = loop->seal_term;
	bool closed;

	if (!loop->sealing)
		return;
	closed = pgr_gate_is_drained();
	if (!closed && now < loop->seal_until_ms)
		return;
	loop->sealing = false;
	pgr_loop_observe_with_writes(loop, &loop->seen);
	pgr_event_sealed(&loop->event, term, closed, &loop->seen);
	pgr_loop_step(loop);
}

static void
tell_answers(PgrLoop *loop)
{
	PgrTaskResult result;
	PgrWalQuestion compared;

	/* A step may add further answers; they are told in the next turn. */
	for (int n = loop->n_answers; n > 0 && !loop->broken; n--)
	{
		PgrAnswer first = loop->answers[0];

		loop->n_answers--;
		memmove(loop->answers, loop->answers + 1, loop->n_answers * sizeof(PgrAnswer));
		pgr_event_task(&loop->event, first.task, first.ok, first.detail);
		pgr_loop_step(loop);
	}
	while (!loop->child && !loop->broken && pgr_assistant_result(&result))
	{
		/* A switchover waits for its target to confirm the WAL of these tasks, so it must know where that ends. */
		if (result.task == PGR_TASK_CHECKPOINT || result.task == PGR_TASK_LOGIN)
		{
			loop->observed_ms = 0;
			tell_observation(loop, pgr_now_ms());
		}
		pgr_event_task(&loop->event, result.task, result.ok, result.detail);
		pgr_loop_step(loop);
	}
	while (!loop->child && !loop->broken && pgr_assistant_wal_answer(&compared))
	{
		pgr_event_wal_compared(&loop->event, &compared);
		pgr_loop_step(loop);
	}
}

static void
tell_requests(PgrLoop *loop)
{
	PgrRequest *request;
	uint64 canceled;

	while (!loop->child && !loop->broken && (request = pgr_mailbox_take()) != NULL)
	{
		pgr_event_requested(&loop->event, request);
		pgr_loop_step(loop);
	}
	if (!loop->child && (canceled = pgr_mailbox_take_canceled()) != 0)
	{
		pgr_event_canceled(&loop->event, (int64) canceled);
		pgr_loop_step(loop);
	}
}

/* True if more may be waiting. */
static bool
tell_network(PgrLoop *loop)
{
	PgrNetEvent event;

	for (int n = 0; n < MESSAGES_PER_TURN && !loop->broken; n++)
	{
		if (!pgr_connections_next(&event))
			return false;
		if (event.kind != PGR_NET_MESSAGE)
			pgr_gate_note_contact(event.name, event.kind == PGR_NET_CONNECTED);
		switch (event.kind)
		{
			case PGR_NET_CONNECTED:
				pgr_event_connected(&loop->event, event.name);
				break;
			case PGR_NET_LOST:
				pgr_event_lost(&loop->event, event.name, event.refused_ms);
				break;
			case PGR_NET_MESSAGE:
				pgr_loop_measure_silence(loop, event.name);
				pgr_event_message(&loop->event, event.name, event.payload, event.length);
				break;
		}
		pgr_loop_step(loop);
	}
	return !loop->broken;
}

static void
tell_progress(PgrLoop *loop, int64 now)
{
	static uint64 told[5] = {PG_UINT64_MAX};
	uint64 seen[5];

	if (!loop->child || now < loop->progress_ms + PROGRESS_EVERY_MS)
		return;
	loop->progress_ms = now;
	seen[0] = pg_atomic_read_u32(&pgr_work->work);
	seen[1] = pg_atomic_read_u32(&pgr_work->phase);
	seen[2] = pg_atomic_read_u64(&pgr_work->done_bytes);
	seen[3] = pg_atomic_read_u64(&pgr_work->total_bytes);
	/* An attempt that was too short to be seen may have changed the reason for waiting. */
	seen[4] = pg_atomic_read_u32(&pgr_work->attempt);
	if (seen[0] == PGR_WORK_NONE || memcmp(seen, told, sizeof(told)) == 0)
		return;
	memcpy(told, seen, sizeof(told));
	pgr_event_progress(&loop->event, (PgrWork) seen[0], pgr_order_phase_name((PgrWorkPhase) seen[1]), (int64) seen[2],
					   (int64) seen[3]);
	pgr_loop_step(loop);
}

static void
tell_failed_attempt(PgrLoop *loop)
{
	PgrAttempt attempt;

	if (!loop->child || loop->broken)
		return;
	attempt = pgr_order_attempt();
	if (!attempt.awaits_answer)
		return;
	pgr_event_attempt_failed(&loop->event, &attempt);
	pgr_loop_step(loop);
}

/* The core is asked at each turn, since any message may have brought the answer. */
static void
tell_who_waits_to_start(PgrLoop *loop)
{
	uint32 ended_on = pg_atomic_read_u32(&pgr_work->ended_on);

	if (!loop->child || loop->broken || ended_on == 0 || pg_atomic_read_u32(&pgr_work->answered) != 0)
		return;
	pg_read_barrier(); /* cannot_cut was set before "answered" was taken back */
	pgr_event_waits_to_start(&loop->event, ended_on,
							 pgr_now_ms() - (int64) pg_atomic_read_u64(&pgr_work->waits_since_ms),
							 pg_atomic_read_u32(&pgr_work->cannot_cut) != 0);
	pgr_loop_step(loop);
}

/* The settings that may change while the server runs. */
static void
tell_settings(PgrLoop *loop)
{
	char why[128];

	if (loop->broken || (loop->sync_mode == pgr_sync_mode && loop->sync_standbys == pgr_sync_standbys &&
						 loop->mismatch_allowed == pgr_allow_collation_mismatch))
		return;
	loop->sync_mode = pgr_sync_mode;
	loop->sync_standbys = pgr_sync_standbys;
	loop->mismatch_allowed = pgr_allow_collation_mismatch;
	if (pgr_sync_standbys_are_wrong(pgr_node_count(), pgr_witness, pgr_sync_standbys, why, sizeof(why)))
		ereport(LOG, (errmsg("pg_replica stays with pg_replica.sync_standbys = %d, because %d cannot be used: %s",
							 loop->standbys_told, pgr_sync_standbys, why)));
	else
		loop->standbys_told = pgr_sync_standbys;
	pgr_event_configured(&loop->event, loop->sync_mode, loop->standbys_told, loop->mismatch_allowed);
	pgr_loop_step(loop);
}

static void
tell_failover_settings(PgrLoop *loop)
{
	if (loop->broken ||
		(loop->priority == pgr_priority && loop->crash_restart_grace == pgr_crash_restart_grace &&
		 loop->max_failover_lag == pgr_max_failover_lag && loop->last_primary_wait == pgr_last_primary_wait))
		return;
	loop->priority = pgr_priority;
	loop->crash_restart_grace = pgr_crash_restart_grace;
	loop->max_failover_lag = pgr_max_failover_lag;
	loop->last_primary_wait = pgr_last_primary_wait;
	pgr_event_failover_configured(&loop->event, pgr_priority, pgr_crash_restart_grace, pgr_settings_max_lag_bytes(),
								  pgr_last_primary_wait);
	pgr_loop_step(loop);
}

/* That the operator's check passes again and again is no news. */
static void
tell_health(PgrLoop *loop)
{
	int64 passed_ms;
	int64 failing_ms;

	if (loop->child || loop->broken)
		return;
	passed_ms = (int64) pg_atomic_read_u64(&pgr_assistant->health_passed_ms);
	failing_ms = (int64) pg_atomic_read_u64(&pgr_assistant->health_failing_ms);
	if (loop->health_passed == (passed_ms != 0) && loop->health_failing_ms == failing_ms &&
		loop->health_grace == pgr_health_check_grace)
		return;
	loop->health_passed = passed_ms != 0;
	loop->health_failing_ms = failing_ms;
	loop->health_grace = pgr_health_check_grace;
	pgr_event_health_checked(&loop->event, passed_ms, failing_ms, pgr_health_check_grace);
	pgr_loop_step(loop);
}

static void
tell_wall_clock(PgrLoop *loop)
{
	int64 offset_ms;

	if (loop->broken || !pgr_border_clock_was_set(&offset_ms))
		return;
	pgr_event_wall_clock_set(&loop->event, offset_ms);
	pgr_loop_step(loop);
}

/* Every event lets the core look at the time; it is told alone when it asked for that, or nothing else came. */
static int64
next_time(const PgrLoop *loop)
{
	/* A wish for the past must not become a busy loop. */
	return Max(Min(loop->wake_at_ms, loop->stepped_ms + loop->tick_ms + SLACK_MS), loop->time_told_ms + 1);
}

static void
tell_time(PgrLoop *loop, int64 now)
{
	if (now < next_time(loop))
		return;
	loop->time_told_ms = now;
	if (loop->wake_at_ms <= now)
		loop->wake_at_ms = PG_INT64_MAX;
	pgr_event_time(&loop->event);
	pgr_loop_step(loop);
}

static void
refresh_addresses(PgrLoop *loop, int64 now)
{
	if (now < loop->addresses_ms + ADDRESSES_EVERY_MS)
		return;
	loop->addresses_ms = now;
	pgr_addresses_refresh(now);
}

/*
 * While nothing goes on, one wake-up for each round of heartbeats is enough: the
 * core says until when messages can wait, and whose cannot (decision 0014).  A
 * connection that ends wakes the loop anyway.
 */
static bool
is_patient(const PgrLoop *loop, int64 now)
{
	return !loop->sealing && now - loop->eventful_ms > CALM_AFTER_MS && now < loop->rests_until_ms;
}

/*
 * Waits for the network, a signal, a request, the clock, or the death of the
 * postmaster.
 */
static void
wait_for_something(PgrLoop *loop, bool more)
{
	struct pollfd fds[PGR_NET_POLL_MAX];
	int64 now = pgr_now_ms();
	bool patient = is_patient(loop, now);
	int64 until;
	uint64 count;
	int fixed = 0;
	int n;

	loop->tick_ms = patient ? Min(pgr_election_timeout / 3, CALM_TICK_MAX_MS) : TICK_MS;
	until = Min(next_time(loop), next_observation(loop, SLACK_MS));
	until = Min(until, pgr_connections_next_tick());
	if (loop->sealing || pgr_shutdown_is_awaited())
		until = Min(until, now + 1);
	if (loop->child)
		until = Min(until, loop->progress_ms + PROGRESS_EVERY_MS);
	if (more || loop->n_answers > 0)
		until = now;

	fds[fixed++] = (struct pollfd){.fd = pgr_wake_fd, .events = POLLIN};
	if (!loop->child)
		fds[fixed++] = (struct pollfd){.fd = postmaster_alive_fds[POSTMASTER_FD_WATCH], .events = POLLIN};
	n = fixed + pgr_connections_poll_set(fds + fixed, PGR_NET_POLL_MAX - fixed, patient, loop->leader);
	if (poll(fds, n, (int) Max(Min(until - now, loop->tick_ms + SLACK_MS), 0)) < 0)
	{
		if (errno != EINTR)
			pgr_loop_fail(loop, "poll() failed");
		return;
	}
	if (fds[0].revents != 0 && read(pgr_wake_fd, &count, sizeof(count)) < 0 && errno != EAGAIN)
		pgr_loop_fail(loop, "the wake-up descriptor cannot be read");
	if (!loop->child && fds[1].revents != 0)
	{
		/* Backends outlive their postmaster, and nobody renews their lease now. */
		pgr_fence_set_lease(0, (int64) pg_atomic_read_u64(&pgr_fence->term), "the postmaster is gone", true);
		pgr_loop_fail(loop, "the postmaster is gone");
	}
	pgr_connections_handle(fds + fixed, n - fixed, pgr_now_ms());
}

static void
turn(PgrLoop *loop)
{
	char problem[sizeof(loop->problem)];
	int64 now = pgr_now_ms();
	bool more;

	pgr_loop_heartbeat(now);
	loop->stored_for_ms = 0;
	refresh_addresses(loop, now);
	pgr_connections_tick(now);
	pgr_twins_tick(now);
	/* Before any event that lets the core find a majority silent after a stall. */
	pgr_loop_tell_overload(loop);
	/* Early, so that a heartbeat of this turn asks for a short promise already. */
	tell_commits(loop, now);
	pgr_loop_measure_silence(loop, NULL);
	more = tell_network(loop);
	tell_answers(loop);
	tell_requests(loop);
	tell_settings(loop);
	tell_failover_settings(loop);
	tell_health(loop);
	pgr_loop_tell_server_progress(loop, now);
	pgr_loop_tell_handover(loop);
	pgr_loop_tell_next_start(loop);
	pgr_loop_tell_other_cluster(loop);
	pgr_loop_tell_stream_failure(loop);
	pgr_loop_tell_problems(loop);
	pgr_loop_tell_warmth(loop);
	pgr_loop_tell_zone(loop);
	tell_wall_clock(loop);
	pgr_loop_tell_failover_slots(loop);
	tell_observation(loop, now);
	pgr_loop_tell_slots(loop, now);
	pgr_loop_tell_archive(loop);
	pgr_loop_tell_shortages(loop);
	tell_progress(loop, now);
	tell_failed_attempt(loop);
	tell_who_waits_to_start(loop);
	tell_time(loop, pgr_now_ms());
	/* Last, so that a vote of this turn leaves with it. */
	tell_seal(loop, pgr_now_ms());
	/* Again, because a primary that was replaced during a stall in this turn restarts now. */
	pgr_loop_tell_overload(loop);
	pgr_actions_restart(loop);
	pgr_connections_flush_all();
	if (loop->broken)
		return;
	if (!more && !pgr_core_guard_tidy(true, problem, sizeof(problem)))
	{
		pgr_loop_fail(loop, problem);
		return;
	}
	pgr_trace_rest(now);
	pgr_log_catch_up();
	wait_for_something(loop, more);
}

static PgrLoop loop;

/*
 * To the others a primary's silence looks like its loss, and it may be
 * away for longer than an election takes: its children must end, and its
 * shared memory be given back, before it starts anew.
 */
void
pgr_loop_say_crashed(void)
{
	if (loop.broken || loop.seen.phase != PGR_POSTGRES_PRIMARY)
		return;
	loop.seen.phase = PGR_POSTGRES_CRASH_RECOVERY;
	pgr_event_observed(&loop.event, &loop.seen, NULL);
	pgr_loop_step(&loop);
	pgr_connections_flush_all();
}

bool
pgr_loop_run(bool child, PgrLoopGoesOn goes_on, char *problem, size_t size)
{
	memset(&loop, 0, sizeof(loop));
	loop.child = child;
	loop.wake_at_ms = PG_INT64_MAX;
	loop.tick_ms = TICK_MS;
	loop.time_told_ms = pgr_now_ms();
	pgr_loop_heartbeat(loop.time_told_ms);
	if (!pgr_loop_prepare(&loop, goes_on))
	{
		strlcpy(problem, loop.problem, size);
		return !goes_on();
	}
	if (!child)
	{
		pgr_mailbox_disown();
		pgr_actions_resume(&loop);
	}
	pgr_loop_step(&loop);
	pgr_loop_tell_recalled(&loop);
	if (!loop.broken)
		pgr_finding_set(PGR_FINDING_CORE, "");
	while (!loop.broken && goes_on())
		turn(&loop);
	pgr_connections_close();
	pgr_trace_end();
	strlcpy(problem, loop.problem, size);
	return !loop.broken;
}
