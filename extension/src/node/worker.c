/*
 * node/worker.c
 *		The processes that run the voting loop: the node worker, its fork during a
 *		shutdown, and the child that keeps this node's vote alive while Postgres is down.
 */
#include "postgres.h"

#include <poll.h>
#include <signal.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "base/compat.h"

#include "access/xlog.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "postmaster/postmaster.h"
#include "storage/ipc.h"
#include "storage/pmsignal.h"
#include "utils/guc.h"

#include "base/clock.h"
#include "base/guard.h"
#include "base/process.h"
#include "runtime/core_guard.h"
#include "node/loop.h"
#include "node/shutdown.h"
#include "node/worker.h"
#include "peers/auth.h"
#include "peers/connections.h"
#include "restart/restart.h"
#include "settings/settings.h"
#include "state/published_tables.h"
#include "state/shared_memory.h"
#include "state/wake.h"

/* Failures after a longer life have nothing to do with each other. */
#define QUICK_FAILURE_MS 10000
#define BACK_OFF_MIN_MS 100
#define BACK_OFF_MAX_MS 30000
#define FAREWELL_MAX_S 1
#define STOP_FOLLOWS_MS 100

static volatile sig_atomic_t leave = false;
static volatile sig_atomic_t reload = false;
static volatile sig_atomic_t crashed = false;
static pid_t parent = 0;

void
pgr_worker_init(void)
{
	pgr_worker = pgr_shared_part(sizeof(PgrWorkerShared));
	pgr_worker_memory = pgr_shared_lasting_part(sizeof(PgrWorkerMemory));
	pgr_stuck_fd = timerfd_create(CLOCK_BOOTTIME, TFD_NONBLOCK | TFD_CLOEXEC);
	if (pgr_stuck_fd < 0)
		ereport(FATAL,
				(errcode_for_file_access(), errmsg("pg_replica could not create the timer of its watchdog: %m")));
	/* At once: a second of silence would cost a healthy primary its place. */
	pgr_process_register_worker("pg_replica node", "pgr_node_worker_main", 0);
	pgr_process_register_worker("pg_replica watchdog", "pgr_watchdog_main", 1);
}

/*
 * SIGTERM.  The watchdog's means that the loop does not turn any more, so
 * nobody would look at a flag: leave from here, in order, as Postgres's own
 * background workers do by default.
 */
/* Without SIGNAL_ARGS, which are more since 19: the voter child installs this handler by sigaction(). */
static void
leave_soon(int signal_number)
{
	leave = true;
	pgr_worker_wake();
}

static void
on_terminate(SIGNAL_ARGS)
{
	if (pg_atomic_read_u32(&pgr_worker->leave_now) != 0)
	{
		pgr_core_guard_abandon();
		proc_exit(1);
	}
	leave_soon(postgres_signal_arg);
}

static void
on_hangup(SIGNAL_ARGS)
{
	reload = true;
	pgr_worker_wake();
}

/*
 * SIGQUIT.  When another process of this server crashed, the others are told
 * before this one leaves, so that they wait for what only this server may have
 * (P4).  The postmaster must not wait for a loop that does not turn any more,
 * perhaps because the process that crashed held a lock.
 */
static void
on_quit(SIGNAL_ARGS)
{
	if (GetQuitSignalReason() != PMQUIT_FOR_CRASH)
		_exit(2);
	/* The postmaster signals each child and then its group, so this one mostly hears it twice. */
	if (crashed)
		return;
	crashed = true;
	signal(SIGALRM, SIG_DFL);
	alarm(FAREWELL_MAX_S);
	pgr_worker_wake();
}

static void
read_settings(void *argument)
{
	ProcessConfigFile(PGC_SIGHUP);
}

/* When all processes get SIGTERM at once, the postmaster may be the last one to see it. */
static bool
may_precede_a_stop(void)
{
	static int64 told_ms = 0;

	if (told_ms == 0)
		told_ms = pgr_now_ms();
	return pg_atomic_read_u32(&pgr_restart->operator_stop) == 0 && pg_atomic_read_u64(&pgr_restart->primary_ms) != 0 &&
		   pgr_now_ms() - told_ms < STOP_FOLLOWS_MS;
}

static bool
worker_goes_on(void)
{
	if (pgr_is_last_voter)
		return pgr_shutdown_goes_on();
	if (crashed)
	{
		pgr_loop_say_crashed();
		_exit(2);
	}
	CHECK_FOR_INTERRUPTS();
	if (reload)
	{
		char error[256];
		bool had_former = pgr_auth_has_former();

		reload = false;
		if (!pgr_guarded(read_settings, NULL, error, sizeof(error)))
			ereport(LOG, (errmsg("pg_replica could not read the settings again: %s", error)));
		if (!pgr_auth_load_or_keep(pgr_secret_file, error, sizeof(error)) || error[0] != '\0')
			ereport(LOG, (errmsg("pg_replica goes on with the secret that it has: %s", error)));
		else if (had_former && !pgr_auth_has_former())
			pgr_handshake_meet_anew();
	}
	if (leave && pgr_shutdown_has_begun() && pgr_restart_server_is_stopping())
		pgr_shutdown_worker_is_told();
	if (!leave || pgr_shutdown_has_begun() || pgr_restart_stop_keeps_worker() || may_precede_a_stop())
		return true;

	/*
	 * During a restart that we asked for, the node goes on voting until all
	 * others have left, and sees to it that they do.
	 */
	return pgr_restart_is_under_way() && pgr_restart_watch();
}

/* Waits for so long, or until there is a reason to leave: false. */
static bool
wait_patiently(int64 for_ms)
{
	int64 until = pgr_now_ms() + for_ms;

	while (worker_goes_on())
	{
		struct pollfd fds[2] = {{.fd = pgr_wake_fd, .events = POLLIN},
								{.fd = postmaster_alive_fds[POSTMASTER_FD_WATCH], .events = POLLIN}};
		int64 now = pgr_now_ms();
		uint64 count;

		if (now >= until)
			return true;
		pgr_loop_heartbeat(now);
		(void) poll(fds, 2, (int) Min(until - now, pgr_config.valid ? 100 : 1000));
		if (fds[0].revents != 0 && read(pgr_wake_fd, &count, sizeof(count)) < 0)
			continue;
		if (fds[1].revents != 0)
			return false;
	}
	return false;
}

/*
 * The first restart after a failure is quick, those that follow it closely
 * less and less.  A worker that was told to leave has not failed.
 */
static int64
back_off(void)
{
	uint32 failures = pg_atomic_read_u32(&pgr_worker->failures);

	return failures <= 1 ? 0 : pgr_clock_backoff(failures - 2, BACK_OFF_MIN_MS, BACK_OFF_MAX_MS);
}

static void
count_failure(int64 started)
{
	if (pgr_now_ms() - started >= QUICK_FAILURE_MS)
		pg_atomic_write_u32(&pgr_worker->failures, 0);
	pg_atomic_fetch_add_u32(&pgr_worker->failures, 1);
}

static void
on_worker_exit(int code, Datum argument)
{
	pg_atomic_write_u32(&pgr_worker->pid, 0);
	/* Postgres starts no worker again once it has told them all to leave, and the assistant must not wait for one. */
	if (leave)
		pg_atomic_write_u64(&pgr_restart->primary_ms, 0);
}

static void
set_up_signals(void)
{
	pqsignal(SIGTERM, on_terminate);
	pqsignal(SIGHUP, on_hangup);
	pqsignal(SIGQUIT, on_quit);
	BackgroundWorkerUnblockSignals();
}

void
pgr_node_worker_main(Datum argument)
{
	char problem[640];
	int64 started;

	set_up_signals();
	on_proc_exit(on_worker_exit, (Datum) 0);
	pg_atomic_write_u32(&pgr_worker->leave_now, 0);
	pg_atomic_write_u32(&pgr_worker->storing, 0);
	pg_atomic_write_u32(&pgr_worker->pid, (uint32) MyProcPid);
	/* The watchdog must not take this sign of life for that of a process before. */
	pg_write_barrier();
	pgr_loop_heartbeat(pgr_now_ms());
	pg_atomic_fetch_add_u32(&pgr_worker->starts, 1);

	/* The mistakes are in the log since the server's start, and in check(). */
	while (!pgr_config.valid)
		if (!wait_patiently(60000))
			proc_exit(1);

	if (!wait_patiently(back_off()))
		proc_exit(1);
	started = pgr_now_ms();
	pgr_single_user_note_pause(false);
	if (pgr_loop_run(false, worker_goes_on, problem, sizeof(problem)))
		pgr_single_user_note_pause(!RecoveryInProgress() && !pgr_is_last_voter);
	else
	{
		count_failure(started);
		ereport(LOG, (errmsg("pg_replica node worker leaves: %s", problem),
					  PostmasterIsAlive() ? errdetail("It starts anew from what is on disk. Without it this node does "
													  "not vote, and if it is the primary its lease runs out.")
										  : 0));
	}

	if (pgr_is_last_voter)
		pgr_shutdown_end_last_voter();
	/* 0 would mean: never start it again. */
	proc_exit(1);
}

char *
pgr_worker_is_missing(void)
{
	int64 published;
	int64 now = pgr_now_ms();

	if (pgr_worker == NULL)
		return "pg_replica is not in shared_preload_libraries, or pg_replica.node_name and pg_replica.nodes are not "
			   "set";
	if (!pgr_config.valid)
		return "the configuration is not valid, see pg_replica.check()";
	if (pg_atomic_read_u32(&pgr_worker->pid) == 0)
		return "the node worker is not running, see the server log";
	published = (int64) pg_atomic_read_u64(&pgr_published[PGR_PUBLISHED_MOVING].at_ms);
	if (published == 0)
		return "the node worker has published nothing yet, see pg_replica.check()";
	if (now - published > Max(5 * (int64) pgr_election_timeout, 3000))
		return psprintf("the node worker has been silent for %lld ms", (long long) (now - published));
	return NULL;
}

/* ---- the pre-start child ---- */

static bool
child_goes_on(void)
{
	return !leave && getppid() == parent;
}

void
pgr_worker_voter_child_main(void)
{
	static const int ending[] = {SIGTERM, SIGINT, SIGQUIT};
	static const int ignored[] = {SIGHUP, SIGPIPE, SIGALRM, SIGUSR1, SIGUSR2};
	char problem[640];

	parent = getppid();
	for (size_t i = 0; i < lengthof(ending); i++)
		(void) sigaction(ending[i], &(struct sigaction){.sa_handler = leave_soon}, NULL);
	for (size_t i = 0; i < lengthof(ignored); i++)
		(void) signal(ignored[i], SIG_IGN);
	if (child_goes_on() && pgr_config.valid && !pgr_loop_run(true, child_goes_on, problem, sizeof(problem)))
	{
		ereport(LOG, (errmsg("pg_replica's voter during the work on the data directory leaves: %s", problem)));
		_exit(1);
	}
	_exit(0);
}
