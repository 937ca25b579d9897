/*
 * receiver/replay.c
 *		Replay that waits for queries, while the cluster waits for replay.
 *
 * Where a query on a standby conflicts with replay, the startup process waits
 * for it, for max_standby_streaming_delay or for ever, and is deaf to anything
 * else.  Until it has replayed what was received, this node's WAL has no proven
 * end, it is not promoted, and it does not follow a new primary.  So while
 * nothing is received no query is waited for, and Postgres cancels those that
 * conflict; as soon as it streams again, what the operator wants is in force.
 * The same holds while a planned handover waits for replay here, and while the
 * replay lag is above pg_replica.max_replay_lag.
 *
 * The time for which a commit was held back (hold.c) is no lag, and is added to
 * the delay.
 *
 * The node worker reaches the startup process by a signal.  Postgres does not
 * use that signal; every child of the postmaster inherits the handler.
 */
#include "postgres.h"
#include "base/compat.h"

#include <limits.h>
#include <signal.h>

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "access/xlogutils.h"
#include "miscadmin.h"
#include "replication/walreceiver.h"
#include "storage/latch.h"
#include "storage/proc.h"
#include "storage/standby.h"
#include "utils/guc.h"
#include "utils/timestamp.h"

#include "base/clock.h"
#include "base/process.h"
#include "receiver/replay.h"
#include "settings/settings.h"
#include "state/shared_memory.h"

#define REPLAY_SIGNAL (SIGRTMIN + 7)
#define WAIT_CLASS(event) ((event) &0xFF000000U)

/* The startup process that is to wait for no query, or 0. */
static pg_atomic_uint32 *hurried_pid = NULL;

/* In the node worker. */
static int64 hurries_until_ms = 0;

/* The operator's settings.  PostgreSQL's own variables have the delays that are in force. */
static int streaming_delay;
static int archive_delay;

/* In the startup process: when replay last had to wait for the confirmation of a commit. */
static volatile TimestampTz caught_up_at = 0;

/*
 * PostgreSQL counts a delay from when replay last reached the newest WAL.  Under steady commits, replay that is held
 * back never does.  It has caught up all the same, with the WAL that it may show.
 */
static int
delay_in_force(int setting)
{
	TimestampTz received_at;
	bool streamed;

	if (!InRecovery)
		return setting;
	if (pg_atomic_read_u32(hurried_pid) == (uint32) MyProcPid)
		return 0;
	if (setting <= 0)
		return setting;
	GetXLogReceiptTime(&received_at, &streamed);
	return (int) Min(setting + Max(caught_up_at - received_at, 0) / 1000, INT_MAX);
}

/* The signal may come between the two lines of the loop. */
static void
set_delay(volatile int *in_force, int setting)
{
	for (int wanted; (wanted = delay_in_force(setting)) != *in_force;)
		*in_force = wanted;
}

static void
assign_streaming_delay(int setting, void *extra)
{
	streaming_delay = setting;
	set_delay(&max_standby_streaming_delay, setting);
}

static void
assign_archive_delay(int setting, void *extra)
{
	archive_delay = setting;
	set_delay(&max_standby_archive_delay, setting);
}

/* A wait for a query that begins anew also begins its deadlock_timeout anew, so only a change wakes it. */
static void
on_replay_signal(int signal_number)
{
	int streaming = max_standby_streaming_delay;
	int archive = max_standby_archive_delay;
	int saved = errno;

	if (!PgrAmStartup())
		return;
	set_delay(&max_standby_streaming_delay, streaming_delay);
	set_delay(&max_standby_archive_delay, archive_delay);
	if (streaming != max_standby_streaming_delay || archive != max_standby_archive_delay)
		SetLatch(MyLatch);
	errno = saved;
}

void
pgr_replay_has_caught_up(void)
{
	caught_up_at = GetCurrentTimestamp();
	set_delay(&max_standby_streaming_delay, streaming_delay);
}

static void
take_over_delay(const char *name, int *variable, GucIntAssignHook assign)
{
	struct config_int *setting = PgrSettingAs(int, pgr_find_setting(name));

	*variable = *setting->variable;
	setting->variable = variable;
	setting->assign_hook = assign;
}

void
pgr_replay_init(void)
{
	struct sigaction action = {.sa_handler = on_replay_signal, .sa_flags = SA_RESTART};

	hurried_pid = pgr_shared_part(sizeof(*hurried_pid));
	take_over_delay("max_standby_streaming_delay", &streaming_delay, assign_streaming_delay);
	take_over_delay("max_standby_archive_delay", &archive_delay, assign_archive_delay);
	if (sigaction(REPLAY_SIGNAL, &action, NULL) != 0)
		ereport(FATAL, (errmsg("pg_replica could not install a signal handler: %m")));
}

/* A closed gate counts at once.  A lost connection counts after an election timeout, since it may come back. */
static bool
nothing_is_received(bool gate_open, bool streams)
{
	static int64 since_ms = 0;

	if (streams)
		since_ms = 0;
	else if (since_ms == 0)
		since_ms = pgr_now_ms();
	return !gate_open || (since_ms != 0 && pgr_now_ms() - since_ms > pgr_election_timeout);
}

/* A failover waits for a standby that may be promoted, and for one that confirms commits. */
static bool
lags_too_much(void)
{
	return pgr_max_replay_lag >= 0 && (pgr_priority > 0 || pgr_sync_mode != PGR_SYNC_OFF) &&
		   GetWalRcvFlushRecPtr(NULL, NULL) > GetXLogReplayRecPtr(NULL) + (uint64) pgr_max_replay_lag * 1024;
}

/* The end of the log message about canceled queries; NULL: they are waited for. */
static const char *
why_hurry(bool gate_open, bool streams)
{
	if (nothing_is_received(gate_open, streams))
		return "until this node streams again";
	if (pgr_now_ms() < hurries_until_ms)
		return "because a switchover waits for this node, or commits do";
	return lags_too_much() ? "because the replay lag exceeds pg_replica.max_replay_lag" : NULL;
}

/*
 * PostgreSQL also pauses by itself.  If resumed at a restore's target it would promote itself, and with lower limits
 * than its primary's it would shut down.
 */
static bool
is_paused_by_operator(void)
{
	PgrNeed needs[PGR_NEEDS];

	if (pgr_is_before_start || pgr_config.restored || !RecoveryInProgress() ||
		GetRecoveryPauseState() != RECOVERY_PAUSED || !pgr_settings_needed(needs))
		return false;
	for (int i = 0; i < PGR_NEEDS; i++)
		if (atoi(GetConfigOption(needs[i].setting, false, false)) < needs[i].least)
			return false;
	return true;
}

/* A paused standby keeps the stream that it has, and confirms commits.  But it never begins another one. */
void
pgr_replay_hurry(int64 until_ms, bool streams)
{
	hurries_until_ms = until_ms;
	if (streams || !is_paused_by_operator())
		return;
	ereport(LOG, (errmsg("pg_replica resumes the paused replay, because commits wait until this node streams")));
	SetRecoveryPause(false);
}

/* These two events are the startup process's alone. */
bool
pgr_replay_waits_for_wal(void)
{
	for (int i = 0; i < NUM_AUXILIARY_PROCS; i++)
	{
		PGPROC *proc = &ProcGlobal->allProcs[MaxBackends + i];
		uint32 event = *(volatile uint32 *) &proc->wait_event_info;

		if (proc->pid != 0 &&
			(event == WAIT_EVENT_RECOVERY_WAL_STREAM || event == WAIT_EVENT_RECOVERY_RETRIEVE_RETRY_INTERVAL))
			return true;
	}
	return false;
}

/* The startup process is the only auxiliary process that has these wait events. */
static bool
waits_for_query(const PGPROC *proc)
{
	uint32 event = *(const volatile uint32 *) &proc->wait_event_info;

	return event == WAIT_EVENT_RECOVERY_CONFLICT_SNAPSHOT || event == WAIT_EVENT_RECOVERY_CONFLICT_TABLESPACE ||
		   WAIT_CLASS(event) == PG_WAIT_LOCK || WAIT_CLASS(event) == PGR_WAIT_BUFFER_PIN;
}

/* With an archive a promotion waits for the WAL summarizer, which sleeps for up to 30 s, and does not wake it. */
static void
wake_summarizer(void)
{
	for (int i = 0; i < NUM_AUXILIARY_PROCS; i++)
	{
		PGPROC *proc = &ProcGlobal->allProcs[MaxBackends + i];

		if (proc->pid != 0 && PgrIsSleepingSummarizer(proc))
			SetLatch(&proc->procLatch);
	}
}

/* Replay that waits gets the signal in any case: PostgreSQL may have begun to count anew since the last hold. */
void
pgr_replay_tend(bool gate_open, bool streams)
{
	bool replays = !pgr_is_before_start && ProcGlobal != NULL && RecoveryInProgress();
	const char *why = replays ? why_hurry(gate_open, streams) : NULL;
	uint32 hurried = pg_atomic_read_u32(hurried_pid);

	if (!replays)
		return;
	if (why != NULL && PromoteIsTriggered())
		wake_summarizer();
	if (why == NULL && hurried != 0)
		pg_atomic_write_u32(hurried_pid, 0);
	for (int i = 0; i < NUM_AUXILIARY_PROCS; i++)
	{
		PGPROC *proc = &ProcGlobal->allProcs[MaxBackends + i];
		uint32 pid = (uint32) * (volatile int *) &proc->pid;

		if (pid == 0 || !(waits_for_query(proc) || (why == NULL && pid == hurried)))
			continue;
		if (why != NULL && pg_atomic_exchange_u32(hurried_pid, pid) != pid)
			ereport(LOG, (errmsg("pg_replica lets replay cancel the queries that it conflicts with, %s", why)));
		(void) kill((pid_t) pid, REPLAY_SIGNAL);
	}
}
