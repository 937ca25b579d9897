/*
 * restart/restart.c
 *		The postmaster shuts down on request, and starts again at its end.
 *
 * restart_at_exit() runs in the postmaster's proc_exit(), when all children are
 * gone, shared memory is detached and the sockets are closed, but
 * postmaster.pid is still there: neither pg_ctl nor a second postmaster ever
 * sees the server as "not running".
 */
#include "postgres.h"
#include "base/compat.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "access/xlog.h"
#include "libpq/pqsignal.h"
#include "miscadmin.h"
#include "replication/syncrep.h"
#include "storage/ipc.h"
#include "storage/proc.h"
#include "storage/procarray.h"

#include "base/clock.h"
#include "base/process.h"
#include "fence/fence.h"
#include "restart/restart.h"
#include "settings/settings.h"
#include "state/wake.h"

/* A restart after a handover waits so long for an archive command that does not end. */
#define ARCHIVER_LIMIT_MS 60000

/* The rest of a handover is an election.  The core gives it up after three timeouts. */
#define LAST_VOTER_TIMEOUTS 5
#define LAST_VOTER_LOOK_MS 2

/* The core bounds how long a stop is held back.  This is for a voting loop that is stuck. */
#define SILENCE_LIMIT_MS 7000

/* A fast shutdown gives the standbys this long to confirm.  If they do, logical readers still get all changes. */
#define COMMIT_PATIENCE_MS 500
#define COMMIT_LOOK_MS 50

void (*pgr_restart_before_exec)(void) = NULL;

static char *notify_socket = NULL;
static pid_t postmaster_pid = 0;
static volatile pid_t stop_sender = 0;
static struct sigaction old_term, old_int, old_quit;

bool
pgr_restart_stop_waits(void)
{
	return pg_atomic_read_u32(&pgr_restart->stop_waits) != 0;
}

void
pgr_restart_go_on_stopping(void)
{
	uint32 signal_number = pg_atomic_read_u32(&pgr_restart->stop_waits);

	if (signal_number == 0)
		return;
	pg_atomic_write_u32(&pgr_restart->stop_goes_on, 1);
	pg_atomic_write_u32(&pgr_restart->operator_stop, signal_number);
	pg_atomic_write_u32(&pgr_restart->stop_waits, 0);
	(void) kill(PostmasterPid, signal_number);
}

static bool
may_hand_over(void)
{
	int64 turned = (int64) pg_atomic_read_u64(&pgr_restart->primary_ms);

	return turned != 0 && pgr_now_ms() - turned < SILENCE_LIMIT_MS && !pgr_restart_server_is_stopping() &&
		   pg_atomic_read_u32(&pgr_restart->stop_goes_on) == 0;
}

bool
pgr_restart_stop_keeps_worker(void)
{
	uint32 none = 0;

	if (!may_hand_over())
		return false;
	if (pg_atomic_read_u32(&pgr_restart->operator_stop) == SIGTERM &&
		pg_atomic_compare_exchange_u32(&pgr_restart->stop_waits, &none, SIGTERM))
		pgr_worker_wake();
	return pgr_restart_stop_waits();
}

/* True if the stop waits for a handover.  A smart stop does not yet: it waits for its sessions first. */
static bool
holds_back(int signal_number)
{
	if (signal_number != SIGINT || !may_hand_over())
		return false;
	pg_atomic_write_u32(&pgr_restart->stop_waits, SIGINT);
	(void) alarm(1);
	pgr_worker_wake();
	return true;
}

static void
on_operator_stop(int signal_number, siginfo_t *info, void *context)
{
	struct sigaction *old = signal_number == SIGTERM ? &old_term : signal_number == SIGINT ? &old_int : &old_quit;
	uint32 none = 0;

	if (getpid() == postmaster_pid)
	{
		stop_sender = info->si_pid;
		if (signal_number == SIGTERM)
			(void) pg_atomic_compare_exchange_u32(&pgr_restart->operator_stop, &none, SIGTERM);

		/*
		 * If a promotion ends during a smart shutdown, the postmaster waits for children that it never tells to
		 * leave, and ignores a fast shutdown.  So this one is fast from the beginning.
		 */
		if (signal_number == SIGTERM && pg_atomic_read_u32(&pgr_restart->takes_over) != 0)
		{
			signal_number = SIGINT;
			old = &old_int;
		}
		if (holds_back(signal_number))
			return;
		if (signal_number != SIGTERM)
		{
			pg_atomic_write_u32(&pgr_restart->operator_stop, signal_number);
			pg_atomic_write_u32(&pgr_restart->stop_waits, 0);
		}
		if (signal_number == SIGINT)
			(void) alarm(PGR_FAST_LIMIT_MS / 1000);
	}
	if (old->sa_handler != SIG_DFL && old->sa_handler != SIG_IGN)
		pgr_process_call_handler(old, signal_number, info);
}

/* Spoils the socket's name, so that Postgres cannot tell systemd that the service stops. */
static void
hide_from_systemd(void)
{
	if (notify_socket != NULL && notify_socket[0] != '\0')
		notify_socket[0] = '!';
}

static void
shut_down(PgrRestartMode mode)
{
	pg_atomic_write_u32(&pgr_restart->accepted, mode);
	if (!pgr_restart_stop_waits())
		hide_from_systemd();
	if (mode == PGR_RESTART_FAST)
	{
		(void) alarm(PGR_FAST_LIMIT_MS / 1000);
		pgr_process_call_handler(&old_int, SIGINT, NULL);
	}
	else
		pgr_process_call_handler(&old_quit, SIGQUIT, NULL);
}

/*
 * SIGUSR2 is unused in the postmaster.  A signal of our own cannot be merged
 * with an operator's.
 */
static void
on_restart_request(int signal_number, siginfo_t *info, void *context)
{
	int saved = errno;

	if (getpid() == postmaster_pid && (uint32) info->si_pid == pg_atomic_read_u32(&pgr_restart->requester_pid) &&
		pg_atomic_read_u32(&pgr_restart->mode) != PGR_RESTART_NONE)
		shut_down(pg_atomic_read_u32(&pgr_restart->mode));
	errno = saved;
}

static bool
last_voter_runs(void)
{
	pid_t pid = (pid_t) pg_atomic_read_u32(&pgr_restart->last_voter);

	return pid != 0 && pg_atomic_read_u32(&pgr_restart->last_voter_left) == 0 && kill(pid, 0) == 0;
}

/* The last voter knows whether the archiver is at work, and ends the wait of a restart if it is not. */
static bool
may_wait_for_archiver(void)
{
	return pgr_restart_is_under_way() && last_voter_runs() &&
		   pgr_now_ms() - (int64) pg_atomic_read_u64(&pgr_restart->requested_ms) < ARCHIVER_LIMIT_MS;
}

/*
 * A fast shutdown waits for ever for a process that is stopped or stuck, so ours
 * becomes an immediate one.  An operator's does so only if commits still wait for
 * a standby, because a session that could see them does not end.  That session
 * may be waiting for one of their locks.
 */
static void
on_fast_limit(int signal_number, siginfo_t *info, void *context)
{
	int saved = errno;

	if (getpid() == postmaster_pid && ((pgr_restart_stop_waits() && may_hand_over()) || may_wait_for_archiver()))
		(void) alarm(1);
	else if (getpid() == postmaster_pid && pgr_restart_stop_waits() && !pgr_restart_is_under_way())
		pgr_restart_go_on_stopping();
	else if (getpid() == postmaster_pid && pgr_restart_is_under_way())
	{
		pg_atomic_write_u32(&pgr_restart->mode, PGR_RESTART_IMMEDIATE);
		shut_down(PGR_RESTART_IMMEDIATE);
	}
	else if (getpid() == postmaster_pid && pgr_commits_wait() &&
			 pg_atomic_read_u32(&pgr_restart->operator_stop) == SIGINT)
		pgr_process_call_handler(&old_quit, SIGQUIT, NULL);
	errno = saved;
}

static void
install(int signal_number, void (*handler)(int, siginfo_t *, void *), struct sigaction *old)
{
	/* Before 16 the postmaster works inside its handlers: none interrupts another. */
	struct sigaction action = {.sa_sigaction = handler, .sa_mask = BlockSig, .sa_flags = SA_SIGINFO};

	if (sigaction(signal_number, &action, old) != 0)
		ereport(FATAL, (errmsg("pg_replica could not handle signal %d: %m", signal_number)));
}

/* A shutdown may be over before the election is that it has made way for. */
static void
await_last_voter(void)
{
	pid_t pid = (pid_t) pg_atomic_read_u32(&pgr_restart->last_voter);
	int64 until = pgr_now_ms() + LAST_VOTER_TIMEOUTS * (int64) pgr_election_timeout;
	sigset_t pending;

	if (pid == 0)
		return;
	(void) alarm(0);
	pg_atomic_write_u32(&pgr_restart->has_ended, 1);
	pgr_worker_wake();
	while (last_voter_runs() && pgr_now_ms() < until && sigpending(&pending) == 0 &&
		   sigismember(&pending, SIGQUIT) != 1)
		pg_usleep(LAST_VOTER_LOOK_MS * 1000L);
	if (last_voter_runs())
		(void) kill(pid, SIGKILL);
	/* It is this process's child only where that has process ID 1.  The next start would take its end for a crash. */
	(void) waitpid(pid, NULL, 0);
}

/* Status 1 without a request: Postgres could not recover inside the postmaster, or was not to (before_start.c). */
static void
restart_at_exit(int code, Datum argument)
{
	bool crashed;
	uint32 stop;

	if (getpid() != postmaster_pid)
		return;
	await_last_voter();
	crashed = code == 1 && pg_atomic_read_u32(&pgr_restart->began) != 0;
	if (!crashed && pg_atomic_read_u32(&pgr_restart->mode) == PGR_RESTART_NONE)
		return;
	stop = Max(pg_atomic_read_u32(&pgr_restart->operator_stop), pg_atomic_read_u32(&pgr_restart->stop_waits));
	if (stop != 0)
	{
		ereport(LOG,
				(errmsg("pg_replica leaves the server stopped: process %d sent signal %u", (int) stop_sender, stop)));
		return;
	}
	if (crashed)
		ereport(LOG, (errmsg("pg_replica starts the server again after a crash")));
	pgr_restart_judge_start(crashed);
	pgr_restart_before_exec();
	pgr_restart_exec();
}

/*
 * Sessions of clients, and whoever else works in a database.  Before 17 an
 * entry that nobody uses any more still shows its last process, so only those
 * in the proc array count.
 */
static bool
is_session(PGPROC *proc)
{
	pid_t pid = proc->pid;

	return pid != 0 && pid != MyProcPid && proc->databaseId != InvalidOid && BackendPidGetProc(pid) == proc;
}

/*
 * Ends the processes that could see a commit, and returns whether there were any.  A client's backend whose own commit
 * waits has been told to end, and runs no other statement.  A WAL sender with a database can run SQL, and the
 * postmaster would end it only after the backends.
 */
static bool
end_possible_readers(void)
{
	bool found = false;

	for (int i = 0; i < MaxBackends; i++)
	{
		PGPROC *proc = &ProcGlobal->allProcs[i];
		pid_t pid = proc->pid;

		if (pid == 0 || (i < MaxConnections && proc->syncRepState == SYNC_REP_WAITING) || !is_session(proc))
			continue;
		found = true;
		(void) kill(pid, SIGTERM);
	}
	return found;
}

/* In a backend whose commit waits for standbys.  The first one that finds no reader left frees all others, too. */
static long
wait_in_shutdown(void)
{
	static int64 leave_ms = 0;

	if (!pgr_restart_server_is_stopping())
		return -1;
	if (leave_ms == 0)
		leave_ms = pgr_now_ms() + COMMIT_PATIENCE_MS;
	if (pg_atomic_read_u32(&pgr_fence->left_commits) == 0 && (pgr_now_ms() < leave_ms || end_possible_readers()))
		return COMMIT_LOOK_MS;
	if (pg_atomic_exchange_u32(&pgr_fence->left_commits, 1) == 0)
		ereport(LOG, (errmsg("pg_replica shuts down without the confirmation of commits that wait for standbys"),
					  errdetail("Their clients got no answer. Nobody sees them before enough standbys have them.")));
	return 0;
}

void
pgr_restart_init(void)
{
	pgr_restart_state_init();
	pgr_next_start_init();
	pgr_wal_for_rewind_init();
	pgr_restart_exec_prepare();
	pgr_wait_in_shutdown = wait_in_shutdown;
	postmaster_pid = getpid();
	notify_socket = getenv("NOTIFY_SOCKET");

	install(SIGTERM, on_operator_stop, &old_term);
	install(SIGINT, on_operator_stop, &old_int);
	install(SIGQUIT, on_operator_stop, &old_quit);
	install(SIGUSR2, on_restart_request, NULL);
	install(SIGALRM, on_fast_limit, NULL);
	on_proc_exit(restart_at_exit, 0);
}

bool
pgr_restart_request(PgrRestartMode mode)
{
	/* Before a start the server is down already, and the helper takes the new order by itself. */
	if (pgr_is_before_start)
		return true;
	/* An operator's stop stays an orderly one.  A primary that gives its place up waits for no session. */
	if (pgr_restart_stop_waits() ||
		(pg_atomic_read_u32(&pgr_restart->operator_stop) == SIGTERM && !RecoveryInProgress()))
	{
		pg_atomic_write_u32(&pgr_restart->stop_waits, SIGINT);
		pgr_restart_go_on_stopping();
		return true;
	}
	if (pg_atomic_read_u32(&pgr_restart->operator_stop) != 0)
		return false;
	pg_atomic_write_u32(&pgr_restart->requester_pid, MyProcPid);
	if (mode > pg_atomic_read_u32(&pgr_restart->mode))
	{
		pg_atomic_write_u64(&pgr_restart->requested_ms, pgr_now_ms());
		pg_atomic_write_u32(&pgr_restart->mode, mode);
	}
	pg_memory_barrier();
	return kill(PostmasterPid, SIGUSR2) == 0;
}

static bool
sessions_remain(void)
{
	for (uint32 i = 0; i < ProcGlobal->allProcCount; i++)
		if (is_session(&ProcGlobal->allProcs[i]))
			return true;
	return false;
}

bool
pgr_restart_watch(void)
{
	if (!pgr_restart_is_under_way() || pg_atomic_read_u32(&pgr_restart->mode) == PGR_RESTART_IMMEDIATE)
		return false;
	if (pgr_now_ms() - (int64) pg_atomic_read_u64(&pgr_restart->requested_ms) > PGR_FAST_LIMIT_MS)
	{
		(void) pgr_restart_request(PGR_RESTART_IMMEDIATE);
		return false;
	}
	return sessions_remain();
}
