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
 * Only the signal handler of this file runs in the startup process.  Postgres
 * does not use that signal; every child of the postmaster inherits the handler.
 */
#include "postgres.h"
#include "base/compat.h"

#include <signal.h>

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "replication/walreceiver.h"
#include "storage/latch.h"
#include "storage/proc.h"
#include "storage/standby.h"
#include "utils/guc.h"

#include "base/clock.h"
#include "base/process.h"
#include "receiver/replay.h"
#include "settings/settings.h"
#include "state/shared_memory.h"

#define REPLAY_SIGNAL (SIGRTMIN + 7)
#define WAIT_CLASS(event) ((event) &0xFF000000U)

static struct
{
	pg_atomic_uint32 hurries;  /* 1: no query is waited for */
	pg_atomic_uint32 told_pid; /* the startup process that was told so, or 0 */
} *replay = NULL;

/* In the node worker. */
static int64 hurries_until_ms = 0;

/* In the startup process: a delay, and what it was before it was told to hurry. */
typedef struct Delay
{
	int *setting;
	int before;
	bool lowered;
} Delay;

static Delay delays[] = {{&max_standby_streaming_delay}, {&max_standby_archive_delay}};

/* When the configuration is read again meanwhile, that sets the delays, so they may be lowered more than once. */
static void
adjust(Delay *delay, bool hurries)
{
	if (hurries && *delay->setting != 0)
	{
		delay->before = *delay->setting;
		*delay->setting = 0;
		delay->lowered = true;
	}
	else if (!hurries && delay->lowered)
	{
		if (*delay->setting == 0)
			*delay->setting = delay->before;
		delay->lowered = false;
	}
}

static void
on_replay_signal(int signal_number)
{
	bool hurries = pg_atomic_read_u32(&replay->hurries) != 0;
	int saved = errno;

	if (!PgrAmStartup())
		return;
	for (int i = 0; i < lengthof(delays); i++)
		adjust(&delays[i], hurries);
	/* It looks at them again when it wakes up. */
	SetLatch(MyLatch);
	errno = saved;
}

void
pgr_replay_init(void)
{
	struct sigaction action = {.sa_handler = on_replay_signal, .sa_flags = SA_RESTART};

	replay = pgr_shared_part(sizeof(*replay));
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

void
pgr_replay_tend(bool gate_open, bool streams)
{
	bool replays = !pgr_is_before_start && ProcGlobal != NULL && RecoveryInProgress();
	const char *why = replays ? why_hurry(gate_open, streams) : NULL;
	bool hurries = why != NULL;
	uint32 told = pg_atomic_read_u32(&replay->told_pid);

	if (!replays || (!hurries && told == 0))
		return;
	if (PromoteIsTriggered())
		wake_summarizer();
	pg_atomic_write_u32(&replay->hurries, hurries ? 1 : 0);
	pg_atomic_write_u32(&replay->told_pid, 0);
	for (int i = 0; i < NUM_AUXILIARY_PROCS; i++)
	{
		PGPROC *proc = &ProcGlobal->allProcs[MaxBackends + i];
		uint32 pid = (uint32) * (volatile int *) &proc->pid;

		if (pid == 0 || !(pid == told || (hurries && waits_for_query(proc))))
			continue;
		if (pid != told)
			ereport(LOG, (errmsg("pg_replica lets replay cancel the queries that it conflicts with, %s", why)));
		if (hurries)
			pg_atomic_write_u32(&replay->told_pid, pid);
		if (!hurries || pid != told || waits_for_query(proc))
			(void) kill((pid_t) pid, REPLAY_SIGNAL);
	}
}
