/*
 * node/actions.c
 *		Carries out the actions of the core, strictly in their order.
 *
 * An action that writes to disk is durable before the next one starts (P9); if
 * it fails, nothing behind it happens and the process leaves.
 */
#include "postgres.h"

#include "access/xlog.h"

#include "assistant/assistant.h"
#include "assistant/probes/login_trial.h"
#include "assistant/wal/wal_questions.h"
#include "base/clock.h"
#include "base/text.h"
#include "fence/confirmed.h"
#include "fence/drain.h"
#include "fence/fence.h"
#include "fence/opening.h"
#include "fence/sync_readers.h"
#include "node/border.h"
#include "node/loop.h"
#include "node/observe.h"
#include "node/promote.h"
#include "node/shutdown.h"
#include "node/sync_setting.h"
#include "node/worker.h"
#include "peers/connections.h"
#include "remote/other_cluster.h"
#include "receiver/dead_stream.h"
#include "receiver/failover_slots.h"
#include "receiver/gate.h"
#include "receiver/recovery_target.h"
#include "receiver/replay.h"
#include "rejoin/order.h"
#include "restart/restart.h"
#include "settings/settings.h"
#include "state/findings.h"
#include "state/identity.h"
#include "state/mailbox.h"
#include "state/node_table.h"
#include "state/own_directory.h"
#include "state/restored.h"
#include "state/state_directory.h"
#include "wal/timeline_history.h"

#define SEAL_WITHIN_MS 100
#define ANSWER_WITHIN_MS 1000

/* The core logs decisions, not events; more than this is a fault of its own. */
#define LINES_PER_WINDOW 60
#define WINDOW_MS 10000

static void
answer(PgrLoop *loop, int task, bool ok, const char *detail)
{
	PgrAnswer *next;

	if (loop->n_answers == PGR_ANSWERS_MAX)
		return; /* the core repeats what stays undone */
	next = &loop->answers[loop->n_answers++];
	next->task = task;
	next->ok = ok;
	strlcpy(next->detail, detail, sizeof(next->detail));
}

static void
store(PgrLoop *loop, const PgrAction *action)
{
	const PgrStoreReplaceAction *replace = &action->StoreReplace;
	const PgrStoreAppendAction *append = &action->StoreAppend;
	char problem[PGR_FINDING_SIZE];
	bool done;

	/* Messages that are already queued do not wait for the disk. */
	pgr_connections_flush_all();

	pgr_loop_begin_storing(loop);
	if (action->tag == PGR_ACTION_StoreReplace)
		done = pgr_state_directory_replace(replace->file, replace->content, replace->length, problem, sizeof(problem));
	else
		done = pgr_state_directory_append(append->file, append->offset, append->content, append->length, problem,
										  sizeof(problem));
	pgr_loop_end_storing(loop);
	if (done)
		return;
	pgr_finding_set(PGR_FINDING_STORE, problem);
	pgr_loop_fail(loop, problem);
}

/*
 * pg_wal may hold the history of a timeline that began here while the other cluster
 * took over.  The startup process would wait for that timeline, so it must start anew.
 */
static bool
waits_for_strange_timeline(PgrLoop *loop)
{
	TimeLineID line[PGR_OTHER_STEPS];
	int n = pgr_other_line(line);
	int removed;

	pgr_loop_begin_storing(loop);
	removed = pgr_strange_histories_remove(loop->seen.timeline, line, n);
	pgr_loop_end_storing(loop);
	if (removed == 0)
		return false;
	ereport(
		LOG,
		(errmsg(
			"pg_replica restarts this server, because it waits for a timeline that the other cluster does not have")));
	loop->restart = Max(loop->restart, PGR_RESTART_FAST);
	return true;
}

static void
follow(PgrLoop *loop, const PgrFollowAction *action)
{
	PgrUpstream upstream = {.timeline = action->timeline, .term = action->term};

	if (pgr_is_other_cluster(action->upstream) && waits_for_strange_timeline(loop))
		return;
	if (pgr_node_number(action->upstream) < 0 && !pgr_is_other_cluster(action->upstream))
	{
		ereport(WARNING,
				(errmsg("pg_replica cannot follow node \"%s\": it is not in pg_replica.nodes", action->upstream)));
		return;
	}
	strlcpy(upstream.node, action->upstream, sizeof(upstream.node));
	strlcpy(upstream.slot, action->slot, sizeof(upstream.slot));
	strlcpy(upstream.application_name, action->application_name, sizeof(upstream.application_name));
	pgr_promotion_withdraw();
	pgr_opening_hold_logins(false);
	pg_atomic_write_u32(&pgr_restart->takes_over, 0);
	pgr_other_follow(pgr_is_other_cluster(action->upstream));
	pgr_gate_open(&upstream);
}

/*
 * A node has no vote while its server stops, and a fast shutdown writes out the
 * buffers first.  pg_rewind needs that of a standby; a clone needs none of it.
 */
static PgrRestartMode
stop_mode(bool immediate, int work)
{
	return immediate || work == PGR_WORK_CLONE ? PGR_RESTART_IMMEDIATE : PGR_RESTART_FAST;
}

static void
plan_restart(PgrLoop *loop, PgrRestartMode mode)
{
	if (loop->restart == PGR_RESTART_NONE)
		loop->restart_by_ms = pgr_now_ms() + ANSWER_WITHIN_MS;
	loop->restart = Max(loop->restart, mode);
}

static void
restart(PgrLoop *loop, const PgrRestartAction *action)
{
	char error[PGR_TASK_DETAIL_SIZE] = "";
	bool stops = pgr_restart_stop_waits() || pg_atomic_read_u32(&pgr_restart->operator_stop) != 0;
	PgrRestartMode mode = stops || pgr_shutdown_has_begun()
							  ? PGR_RESTART_FAST
							  : stop_mode(action->mode == PGR_RESTART_IMMEDIATE, action->work);

	ereport(LOG, (errmsg("pg_replica %s this server (%s%s): %s", stops ? "stops" : "restarts",
						 mode == PGR_RESTART_FAST ? "fast" : "immediate",
						 action->work == PGR_WORK_REWIND  ? ", then rewinds it"
						 : action->work == PGR_WORK_CLONE ? ", then clones it"
														  : "",
						 action->why)));
	if (action->work != PGR_WORK_NONE)
	{
		bool ordered;

		pgr_loop_begin_storing(loop);
		ordered = pgr_order_give((PgrWork) action->work, (PgrMethod) action->method, action->source, action->standby,
								 action->identity, action->length, action->why, error, sizeof(error));
		pgr_loop_end_storing(loop);
		if (!ordered)
		{
			answer(loop, PGR_TASK_RESTART, false, error);
			return;
		}
	}
	/* The core wants an immediate restart of a primary that was replaced. */
	if (pgr_shutdown_has_begun())
		pgr_shutdown_handed_over(action->mode == PGR_RESTART_IMMEDIATE);
	else
		plan_restart(loop, mode);
}

void
pgr_actions_resume(PgrLoop *loop)
{
	PgrWork work = pgr_order_pending();

	pgr_drain_set(0);
	pgr_confirmed_vouch(false, false, false);
	if (work == PGR_WORK_NONE)
		return;
	ereport(LOG, (errmsg("pg_replica restarts this server, then %s it: that was ordered before the node worker started",
						 work == PGR_WORK_REWIND ? "rewinds" : "clones")));
	loop->restart = stop_mode(!RecoveryInProgress(), work);
}

void
pgr_actions_restart(PgrLoop *loop)
{
	if (loop->restart == PGR_RESTART_NONE ||
		(!loop->child && pgr_now_ms() < loop->restart_by_ms && (pgr_mailbox_owes_answer() || pgr_drain_owes_answer())))
		return;
	if (loop->restart == PGR_RESTART_IMMEDIATE && !loop->child && !pgr_restart_server_is_stopping() &&
		!pgr_archiver_has_halted())
		return;
	if (loop->restart == PGR_RESTART_FAST)
		pgr_wal_for_rewind_keep();
	if (!pgr_restart_request(loop->restart))
		answer(loop, PGR_TASK_RESTART, false, "somebody else is stopping the server");
	loop->restart = PGR_RESTART_NONE;
}

/*
 * Commits that have not seen the new quorum rule or the closed fence are written by now, so the next observation
 * covers them.  The core gets that observation even if nothing has changed: it waits for one after each change of the
 * rule, also after a change to the rule that a closed fence has kept.
 */
static void
set_lease(PgrLoop *loop, const PgrSetLeaseAction *action)
{
	bool another_rule = loop->quorum != action->quorum;
	bool open = pg_atomic_read_u64(&pgr_fence->deadline) != 0;

	pgr_fence_set_lease(action->deadline_ms, action->term, action->why, action->quorum);
	pgr_loop_heartbeat(pgr_now_ms()); /* the watchdog's limit follows the lease */
	loop->quorum = action->quorum;
	if (action->deadline_ms > 0)
		pg_atomic_write_u32(&pgr_restart->takes_over, 0);
	if (open != (action->deadline_ms > 0))
		pgr_assistant_wake();
	if (another_rule || (open && action->deadline_ms <= 0))
		loop->tell_anyway = true;
	if (another_rule)
		loop->observed_ms = 0;
}

static void
promote(PgrLoop *loop, const PgrPromoteAction *action)
{
	char error[PGR_TASK_DETAIL_SIZE] = "";
	bool ordered;
	bool anew = false;

	/* The postmaster sets operator_stop and then reads takes_over, so one of both sees the other. */
	if (pg_atomic_exchange_u32(&pgr_restart->takes_over, 1) == 0)
		pgr_opening_hold_logins(true);
	if (pg_atomic_read_u32(&pgr_restart->operator_stop) != 0)
	{
		answer(loop, PGR_TASK_PROMOTE, false, "the server is shutting down");
		return;
	}
	pgr_archiver_make_way();
	pgr_other_follow(false);
	pgr_recovery_allow_timeline(action->timeline);
	pgr_loop_begin_storing(loop);
	if (pgr_config.restored && !pgr_restored_note_promotion(action->timeline))
		ordered = pgr_fail(error, sizeof(error), "could not write to the data directory: %s", strerror(errno));
	else
		ordered = pgr_promote(action->timeline, loop->seen.end_of_wal_proven, &anew, error, sizeof(error));
	pgr_loop_end_storing(loop);
	if (anew)
	{
		ereport(LOG, (errmsg("pg_replica restarts this server before its promotion: %s", error)));
		loop->restart = Max(loop->restart, PGR_RESTART_FAST);
	}
	else if (!ordered)
		answer(loop, PGR_TASK_PROMOTE, false, error);
}

static void
write_identity(PgrLoop *loop, const PgrWriteIdentityAction *action)
{
	char error[PGR_TASK_DETAIL_SIZE] = "";
	bool done;

	pgr_loop_begin_storing(loop);
	done = pgr_identity_write(action->content, action->length, error, sizeof(error));
	pgr_own_directory_note(false);
	pgr_loop_end_storing(loop);
	answer(loop, PGR_TASK_IDENTITY, done, error);
	pgr_observe_forget_identity();
	loop->observed_ms = 0;
}

static void
log_line(const PgrLogAction *action)
{
	static const int levels[] = {[1] = LOG, [2] = WARNING, [3] = DEBUG1};
	static int64 window_ms = 0;
	static int lines = 0;
	int64 now = pgr_now_ms();
	int level = levels[action->level];

	if (now - window_ms > WINDOW_MS)
	{
		if (lines > LINES_PER_WINDOW)
			ereport(LOG, (errmsg("pg_replica left out %d lines of its log", lines - LINES_PER_WINDOW)));
		window_ms = now;
		lines = 0;
	}
	if (++lines <= LINES_PER_WINDOW)
		ereport(level, (errmsg_internal("pg_replica: %s", action->text)));
}

static void
allow_replication(const PgrAllowReplicationAction *action)
{
	const char *names[PGR_NAMES_MAX];

	for (int i = 0; i < action->count; i++)
		names[i] = action->names[i];
	pgr_admission_allow(names, action->count);
}

/* The primary repeats its list several times a second. */
static void
note_logical_slots(const PgrNoteLogicalSlotsAction *action)
{
	PgrPublished *page = &pgr_published[PGR_PUBLISHED_SLOTS];

	if (pg_atomic_read_u64(&page->at_ms) != 0 && page->length == action->length &&
		memcmp(page->data, action->list, action->length) == 0)
		return;
	pgr_published_write(page, action->list, action->length);
	pgr_assistant_wake();
}

/* These actions need a running PostgreSQL. */
static void
run_on_postgres(PgrLoop *loop, const PgrAction *action)
{
	switch (action->tag)
	{
		case PGR_ACTION_Follow:
			follow(loop, &action->Follow);
			break;
		case PGR_ACTION_Promote:
			promote(loop, &action->Promote);
			break;
		case PGR_ACTION_Checkpoint:
			pgr_assistant_checkpoint();
			break;
		case PGR_ACTION_EnsureSlots:
			pgr_assistant_slots(action->EnsureSlots.slots, action->EnsureSlots.count, action->EnsureSlots.majority);
			break;
		case PGR_ACTION_AllowDecoding:
			pgr_failover_slots_allow(action->AllowDecoding.end);
			break;
		case PGR_ACTION_NoteLogicalSlots:
			note_logical_slots(&action->NoteLogicalSlots);
			break;
		case PGR_ACTION_TendArchive:
			pgr_frontier_order(&action->TendArchive.order);
			break;
		case PGR_ACTION_CopySlots:
			pgr_assistant_copy_slots(action->CopySlots.slots, action->CopySlots.count);
			break;
		case PGR_ACTION_StoreLater:
			pgr_assistant_store(action->StoreLater.file, action->StoreLater.content, action->StoreLater.length);
			break;
		case PGR_ACTION_SetSync:
			pgr_sync_want(action->SetSync.setting, action->SetSync.again);
			break;
		case PGR_ACTION_ReadFiles:
			pgr_sync_read_again();
			break;
		case PGR_ACTION_BypassMistakenFiles:
			pg_atomic_write_u32(&pgr_sync->unread, 1);
			pgr_assistant_wake();
			break;
		case PGR_ACTION_WarnOfSync:
			pgr_sync_warn(action->WarnOfSync.laggard);
			break;
		case PGR_ACTION_AllowReads:
			pgr_reads_allow(action->AllowReads.allowed);
			break;
		case PGR_ACTION_Vouch:
			pgr_confirmed_raise(action->Vouch.confirmed);
			pgr_confirmed_vouch(action->Vouch.for_standbys, action->Vouch.for_own_wal, action->Vouch.has_primary);
			break;
		case PGR_ACTION_FlushWal:
			pgr_assistant_flush();
			break;
		case PGR_ACTION_HoldWrites:
			pgr_drain_set(action->HoldWrites.until_ms);
			pgr_assistant_wake();
			break;
		case PGR_ACTION_HoldLogins:
			pgr_opening_hold_logins(true);
			break;
		case PGR_ACTION_TryLogin:
			pgr_assistant_try_login(action->TryLogin.node, action->TryLogin.port_only, action->TryLogin.after_restart);
			break;
		case PGR_ACTION_TryStart:
			pgr_login_trial_before_start(action->TryStart.primary);
			break;
		case PGR_ACTION_HurryReplay:
			pgr_gate_hurry();
			pgr_replay_hurry(action->HurryReplay.until_ms, pgr_gate_is_streaming());
			break;
		case PGR_ACTION_ForgetFailure:
			pgr_restart_failure_forget();
			break;
		case PGR_ACTION_GoOnStopping:
			pgr_wal_for_rewind_keep();
			pgr_restart_go_on_stopping();
			pgr_shutdown_handed_over(false);
			break;
		case PGR_ACTION_ShutDown:
			pgr_shutdown_begin(action->ShutDown.receiver, action->ShutDown.whole);
			plan_restart(loop, PGR_RESTART_FAST);
			break;
		case PGR_ACTION_Notice:
			pgr_mailbox_notice(action->Notice.request_id, action->Notice.text);
			break;
		case PGR_ACTION_CompareWal:
			pgr_assistant_compare_wal(action->CompareWal.question_id, action->CompareWal.summary);
			break;
		case PGR_ACTION_WriteIdentity:
			write_identity(loop, &action->WriteIdentity);
			break;
		case PGR_ACTION_AllowReplication:
			allow_replication(&action->AllowReplication);
			break;
		default:
			break;
	}
}

static void
refuse_without_postgres(PgrLoop *loop, const PgrAction *action)
{
	int task = action->tag == PGR_ACTION_Promote		 ? PGR_TASK_PROMOTE
			   : action->tag == PGR_ACTION_Checkpoint	 ? PGR_TASK_CHECKPOINT
			   : action->tag == PGR_ACTION_EnsureSlots	 ? PGR_TASK_SLOTS
			   : action->tag == PGR_ACTION_WriteIdentity ? PGR_TASK_IDENTITY
			   : action->tag == PGR_ACTION_SetSync		 ? PGR_TASK_SYNC
														 : PGR_TASK_NONE;

	if (task != PGR_TASK_NONE)
		answer(loop, task, false, "Postgres is down for work on its data directory");
}

static void
run(PgrLoop *loop, const PgrAction *action)
{
	switch (action->tag)
	{
		case PGR_ACTION_StoreReplace:
		case PGR_ACTION_StoreAppend:
			store(loop, action);
			break;
		case PGR_ACTION_Send:
		{
			int node = pgr_node_number(action->Send.node);

			if (node >= 0)
				(void) pgr_connections_send(node, action->Send.payload, action->Send.length);
			break;
		}
		case PGR_ACTION_SetLease:
			set_lease(loop, &action->SetLease);
			break;
		case PGR_ACTION_Seal:
			pgr_gate_close();
			pgr_shutdown_sealed();
			loop->sealing = true;
			loop->seal_term = action->Seal.term;
			loop->seal_until_ms = pgr_now_ms() + SEAL_WITHIN_MS;
			break;
		case PGR_ACTION_Publish:
			pgr_published_write(&pgr_published[action->Publish.page - 1], action->Publish.tables,
								action->Publish.length);
			if (action->Publish.page - 1 == PGR_PUBLISHED_SETTLED)
				pgr_removed_secret_tend(loop);
			break;
		case PGR_ACTION_KeepReaders:
			pg_atomic_write_u64(&pgr_worker->readers_lsn, (uint64) action->KeepReaders.end);
			/* The core takes a silent stream for a working one. */
			pg_atomic_write_u64(&pgr_fence->readers_until_ms,
								pgr_dead_stream_is_silent() ? 0 : (uint64) action->KeepReaders.until_ms);
			break;
		case PGR_ACTION_PrimaryIsAt:
			pg_atomic_write_u64(&pgr_worker->primary_lsn, (uint64) action->PrimaryIsAt.position);
			break;
		case PGR_ACTION_Remember:
			pgr_loop_remember(action->Remember.followed, action->Remember.timeline, action->Remember.commits_end);
			break;
		case PGR_ACTION_Reply:
			pgr_mailbox_answer(action->Reply.request_id, action->Reply.ok, action->Reply.text);
			break;
		case PGR_ACTION_Restart:
			/* In the pre-start child: other work than the one under way. */
			restart(loop, &action->Restart);
			break;
		case PGR_ACTION_MakeRoom:
			pgr_wal_room_answer(action->MakeRoom.look_id, action->MakeRoom.slots, action->MakeRoom.count,
								action->MakeRoom.at_once, action->MakeRoom.warning);
			break;
		case PGR_ACTION_TryAgain:
			pgr_order_try_again(action->TryAgain.attempt_id, (PgrWork) action->TryAgain.work, action->TryAgain.source,
								action->TryAgain.failures, action->TryAgain.refusals, action->TryAgain.after_ms);
			break;
		case PGR_ACTION_StartAfter:
			pgr_order_answer((PgrWork) action->StartAfter.work, action->StartAfter.source,
							 (XLogRecPtr) action->StartAfter.fork_lsn, action->StartAfter.identity,
							 action->StartAfter.length, action->StartAfter.why);
			break;
		case PGR_ACTION_ListNodes:
			pgr_nodes_set(action->ListNodes.nodes, action->ListNodes.count);
			pgr_newcomers_meet();
			loop->addresses_ms = 0;
			break;
		case PGR_ACTION_Log:
			log_line(&action->Log);
			break;
		case PGR_ACTION_WakeAt:
			loop->wake_at_ms = action->WakeAt.at_ms;
			loop->rests_until_ms = action->WakeAt.rests_until_ms;
			loop->leader = pgr_node_number(action->WakeAt.leader);
			if (!action->WakeAt.routine)
				loop->eventful_ms = pgr_now_ms();
			break;
		case PGR_ACTION_LookOften:
			loop->often_until_ms = action->LookOften.until_ms;
			break;
		default:
			if (loop->child)
				refuse_without_postgres(loop, action);
			else
				run_on_postgres(loop, action);
			break;
	}
}

void
pgr_actions_run(PgrLoop *loop, const uint8 *actions, int32 length)
{
	static PgrAction action;
	PgrReader reader = {actions, length, 0, false};
	int32 count = pgr_take_count(&reader, 1);

	for (int32 i = 0; i < count && !loop->broken; i++)
	{
		if (!pgr_action_read(&reader, &action))
			break;
		run(loop, &action);
	}
	if (!loop->broken && (reader.bad || reader.at != length))
		pgr_loop_fail(loop, "the core gave a list of actions that cannot be read");
}
