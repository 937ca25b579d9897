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
#include <unistd.h>

#include "libpq/pqsignal.h"
#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/proc.h"
#include "storage/procarray.h"

#include "base/clock.h"
#include "base/process.h"
#include "fence/fence.h"
#include "restart/restart.h"
#include "settings/settings.h"
#include "state/wake.h"

#define FAST_LIMIT_MS 10000

/* Beyond pg_replica.handover_patience.  The core gives up earlier; this is for a node worker that is stuck. */
#define HANDOVER_LIMIT_MS 7000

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
	pg_atomic_write_u32(&pgr_restart->operator_stop, signal_number);
	(void) kill(PostmasterPid, signal_number);
}

/* True if the stop waits for a handover.  Of several signals the fast one counts, and the time limit of the first. */
static bool
holds_back(int signal_number)
{
	PgrRestartShared *restart = pgr_restart;
	bool waits = pgr_restart_stop_waits();

	if (signal_number == SIGQUIT || pg_atomic_read_u32(&restart->operator_stop) != 0 ||
		(!waits && (pgr_fence == NULL || pgr_fence_stays_closed())))
		return false;
	if (!waits)
		(void) alarm((pgr_handover_patience + HANDOVER_LIMIT_MS) / 1000);
	if (!waits || signal_number == SIGINT)
		pg_atomic_write_u32(&restart->stop_waits, signal_number);
	pgr_worker_wake();
	return true;
}

static void
on_operator_stop(int signal_number, siginfo_t *info, void *context)
{
	struct sigaction *old = signal_number == SIGTERM ? &old_term : signal_number == SIGINT ? &old_int : &old_quit;

	if (getpid() == postmaster_pid)
	{
		stop_sender = info->si_pid;
		if (holds_back(signal_number))
			return;
		pg_atomic_write_u32(&pgr_restart->operator_stop, signal_number);
		pg_atomic_write_u32(&pgr_restart->stop_waits, 0);
		if (signal_number == SIGINT)
			(void) alarm(FAST_LIMIT_MS / 1000);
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
		(void) alarm(FAST_LIMIT_MS / 1000);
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
	PgrRestartShared *restart = pgr_restart;
	int saved = errno;

	if (getpid() == postmaster_pid && (uint32) info->si_pid == pg_atomic_read_u32(&restart->requester_pid) &&
		pg_atomic_read_u32(&restart->mode) != PGR_RESTART_NONE)
		shut_down(pg_atomic_read_u32(&restart->mode));
	errno = saved;
}

/*
 * A fast shutdown waits for ever for a process that is stopped or stuck, so ours
 * becomes an immediate one.  An operator's does so only if commits wait for a
 * standby: to end their wait would make them visible.
 */
static void
on_fast_limit(int signal_number, siginfo_t *info, void *context)
{
	PgrRestartShared *restart = pgr_restart;
	int saved = errno;

	if (getpid() == postmaster_pid && pgr_restart_stop_waits() && !pgr_restart_is_under_way())
		pgr_restart_go_on_stopping();
	else if (getpid() == postmaster_pid && pgr_restart_is_under_way())
	{
		pg_atomic_write_u32(&restart->mode, PGR_RESTART_IMMEDIATE);
		shut_down(PGR_RESTART_IMMEDIATE);
	}
	else if (getpid() == postmaster_pid && pgr_commits_wait() && pg_atomic_read_u32(&restart->operator_stop) == SIGINT)
		pgr_process_call_handler(&old_quit, SIGQUIT, NULL);
	errno = saved;
}

static void
install(int signal_number, void (*handler)(int, siginfo_t *, void *), struct sigaction *old)
{
	struct sigaction action;

	memset(&action, 0, sizeof(action));
	action.sa_sigaction = handler;
	/* Before 16 the postmaster works inside its handlers: none interrupts another. */
	action.sa_mask = BlockSig;
	action.sa_flags = SA_SIGINFO;
	if (sigaction(signal_number, &action, old) != 0)
		ereport(FATAL, (errmsg("pg_replica could not handle signal %d: %m", signal_number)));
}

/* Status 1 without a request: Postgres could not recover inside the postmaster, or was not to (before_start.c). */
static void
restart_at_exit(int code, Datum argument)
{
	bool crashed;
	uint32 stop;

	if (getpid() != postmaster_pid)
		return;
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

void
pgr_restart_init(void)
{
	pgr_restart_state_init();
	pgr_next_start_init();
	pgr_restart_exec_prepare();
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
	PgrRestartShared *restart = pgr_restart;

	/* Before a start the server is down already, and the helper takes the new order by itself. */
	if (pgr_is_before_start)
		return true;
	if (pg_atomic_read_u32(&restart->operator_stop) != 0)
		return false;
	pg_atomic_write_u32(&restart->requester_pid, MyProcPid);
	if (mode > pg_atomic_read_u32(&restart->mode))
	{
		pg_atomic_write_u64(&restart->requested_ms, pgr_now_ms());
		pg_atomic_write_u32(&restart->mode, mode);
	}
	pg_memory_barrier();
	return kill(PostmasterPid, SIGUSR2) == 0;
}

/*
 * Sessions of clients, and whoever else works in a database.  Before 17 an
 * entry that nobody uses any more still shows its last process, so only those
 * in the proc array count.
 */
static bool
sessions_remain(void)
{
	for (uint32 i = 0; i < ProcGlobal->allProcCount; i++)
	{
		PGPROC *proc = &ProcGlobal->allProcs[i];

		if (proc->pid != 0 && proc->pid != MyProcPid && proc->databaseId != InvalidOid &&
			BackendPidGetProc(proc->pid) == proc)
			return true;
	}
	return false;
}

bool
pgr_restart_watch(void)
{
	PgrRestartShared *restart = pgr_restart;

	if (!pgr_restart_is_under_way() || pg_atomic_read_u32(&restart->mode) == PGR_RESTART_IMMEDIATE)
		return false;
	if (pgr_now_ms() - (int64) pg_atomic_read_u64(&restart->requested_ms) > FAST_LIMIT_MS)
	{
		(void) pgr_restart_request(PGR_RESTART_IMMEDIATE);
		return false;
	}
	return sessions_remain();
}
