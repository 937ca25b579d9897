/*
 * restart/restart.c
 *		Restart in place.
 *
 * The callback runs in the postmaster's proc_exit(), when all children are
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
#include "postmaster/postmaster.h"
#include "storage/ipc.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "utils/guc.h"

#include "base/clock.h"
#include "base/process.h"
#include "fence/fence.h"
#include "restart/loaded_files.h"
#include "restart/reload_aside.h"
#include "restart/restart.h"
#include "restart/settings_for_restart.h"
#include "state/shared_memory.h"

#define FAST_LIMIT_MS 10000
#define GOOD_START_MS 60000

PgrRestartShared *pgr_restart = NULL;
void (*pgr_restart_before_exec)(void) = NULL;

static char *notify_socket = NULL;
static pid_t postmaster_pid = 0;
static volatile pid_t stop_sender = 0;
static struct sigaction old_term, old_int, old_quit;

static void
on_operator_stop(int signal_number, siginfo_t *info, void *context)
{
	struct sigaction *old = signal_number == SIGTERM ? &old_term : signal_number == SIGINT ? &old_int : &old_quit;

	if (getpid() == postmaster_pid)
	{
		pg_atomic_write_u32(&pgr_restart->operator_stop, signal_number);
		stop_sender = info->si_pid;
		if (signal_number == SIGINT)
			(void) alarm(FAST_LIMIT_MS / 1000);
	}
	if (old->sa_handler != SIG_DFL && old->sa_handler != SIG_IGN)
		old->sa_handler(signal_number);
}

/* systemd shall not take our restart for the end of the service. */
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
	hide_from_systemd();
	if (mode == PGR_RESTART_FAST)
	{
		(void) alarm(FAST_LIMIT_MS / 1000);
		old_int.sa_handler(SIGINT);
	}
	else
		old_quit.sa_handler(SIGQUIT);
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
 * A fast shutdown waits for ever for a process that is stopped or stuck.  An
 * operator's does so by his will, except for commits that no standby confirms:
 * those would have been made visible to let it go on.
 */
static void
on_fast_limit(int signal_number, siginfo_t *info, void *context)
{
	PgrRestartShared *restart = pgr_restart;
	int saved = errno;

	if (getpid() == postmaster_pid && pgr_restart_is_under_way())
	{
		pg_atomic_write_u32(&restart->mode, PGR_RESTART_IMMEDIATE);
		shut_down(PGR_RESTART_IMMEDIATE);
	}
	else if (getpid() == postmaster_pid && pgr_commits_wait() && pg_atomic_read_u32(&restart->operator_stop) == SIGINT)
		old_quit.sa_handler(SIGQUIT);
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

/*
 * A start was good when it lasted: a standby that cannot replay a record is
 * open for a moment at each start.  When it is a backend that crashed, or a
 * restart was asked for, nothing says that the next start will fail.
 */
static void
judge_start(bool crashed)
{
	PgrRestartShared *restart = pgr_restart;
	int64 ready = (int64) pg_atomic_read_u64(&restart->ready_ms);
	int64 failed = (int64) pg_atomic_read_u64(&restart->failed_ms);
	bool good = failed == 0 && (ready != 0 || !crashed);

	if (ready != 0 && (good ? pgr_now_ms() : failed) - ready >= GOOD_START_MS)
		pgr_failed_starts = 0;
	if (!good)
		pgr_failed_starts++;
	pgr_start_pauses = !good && pg_atomic_read_u32(&restart->failure_waited) == 0;
}

bool
pgr_restart_has_failed(void)
{
	return pgr_failed_starts > 0 && pg_atomic_read_u64(&pgr_restart->ready_ms) == 0;
}

/*
 * With restart_after_crash Postgres would recover inside the postmaster, and
 * starts no background worker before that has ended: a node that recovers
 * for a minute would be without a vote for a minute.  So that setting is off,
 * the postmaster exits with status 1, and this is a start like any other.
 */
static bool
has_crashed(int code)
{
	PgrRestartShared *restart = pgr_restart;

	if (code != 1 || pg_atomic_read_u32(&restart->operator_stop) != 0 || !pg_atomic_read_u32(&restart->began))
		return false;
	return true;
}

static void
restart_at_exit(int code, Datum argument)
{
	sigset_t stops;
	bool crashed;

	if (getpid() != postmaster_pid)
		return;
	crashed = has_crashed(code);
	if (!crashed && pg_atomic_read_u32(&pgr_restart->mode) == PGR_RESTART_NONE)
		return;
	/*
	 * What arrives before this is seen in operator_stop; for what arrives
	 * later pgr_restart_exec() looks once more.
	 */
	sigemptyset(&stops);
	sigaddset(&stops, SIGTERM);
	sigaddset(&stops, SIGINT);
	sigaddset(&stops, SIGQUIT);
	sigprocmask(SIG_BLOCK, &stops, NULL);
	if (pg_atomic_read_u32(&pgr_restart->operator_stop) != 0)
	{
		ereport(LOG, (errmsg("pg_replica leaves the server stopped: process %d sent signal %u", (int) stop_sender,
							 pg_atomic_read_u32(&pgr_restart->operator_stop))));
		return;
	}
	if (crashed)
		ereport(LOG, (errmsg("pg_replica starts the server again after a crash")));
	judge_start(crashed);
	if (pgr_restart_before_exec != NULL)
		pgr_restart_before_exec();
	pgr_restart_exec();
}

/*
 * Files may be gone from disk that this server has loaded.  Then it recovers
 * inside the postmaster, which needs none of them, at the price of its vote for
 * that time.
 */
void
pgr_restart_note_crash(void)
{
	char path[MAXPGPATH];

	restart_after_crash = pgr_loaded_file_is_gone(path, sizeof(path));
	if (restart_after_crash)
		ereport(LOG,
				(errmsg("pg_replica lets the server recover without starting it again, because file \"%s\" is gone",
						path)));
}

void
pgr_restart_note_ready(void)
{
	pg_atomic_write_u64(&pgr_restart->ready_ms, pgr_now_ms());
}

void
pgr_restart_note_began(void)
{
	pg_atomic_write_u32(&pgr_restart->began, 1);
}

void
pgr_restart_failure_set(XLogRecPtr position, const char *text)
{
	PgrRestartShared *restart = pgr_restart;

	SpinLockAcquire(&restart->mutex);
	restart->failure_position = position;
	strlcpy(restart->failure, text, PGR_FAILURE_SIZE);
	SpinLockRelease(&restart->mutex);
}

XLogRecPtr
pgr_restart_failure_get(char *text, size_t size)
{
	PgrRestartShared *restart = pgr_restart;
	XLogRecPtr position;

	SpinLockAcquire(&restart->mutex);
	position = restart->failure_position;
	strlcpy(text, restart->failure, size);
	SpinLockRelease(&restart->mutex);
	return position;
}

int64
pgr_restart_failure_pause_ms(void)
{
	int64 pause = 10000;

	for (int i = 0; i < pgr_failed_starts && pause < PGR_FAILURE_PAUSE_MAX_MS; i++)
		pause *= 2;
	return Min(pause, PGR_FAILURE_PAUSE_MAX_MS);
}

void
pgr_restart_failure_tend(bool recovering, XLogRecPtr replayed)
{
	char text[PGR_FAILURE_SIZE];
	XLogRecPtr position = pgr_restart_failure_get(text, sizeof(text));
	int64 ready = (int64) pg_atomic_read_u64(&pgr_restart->ready_ms);

	if (text[0] == '\0' || pg_atomic_read_u64(&pgr_restart->failed_ms) != 0)
		return;
	if (!recovering || replayed > position || (ready != 0 && pgr_now_ms() - ready >= pgr_restart_failure_pause_ms()))
		pgr_restart_failure_set(InvalidXLogRecPtr, "");
}

void
pgr_restart_init(void)
{
	PgrRestartShared *restart = pgr_restart = pgr_shared_part(sizeof(PgrRestartShared));

	pg_atomic_init_u32(&restart->mode, PGR_RESTART_NONE);
	pg_atomic_init_u32(&restart->requester_pid, 0);
	pg_atomic_init_u32(&restart->accepted, 0);
	pg_atomic_init_u32(&restart->operator_stop, 0);
	pg_atomic_init_u32(&restart->reads_files, 0);
	pg_atomic_init_u64(&restart->files_kept, 0);
	pg_atomic_init_u64(&restart->requested_ms, 0);
	pg_atomic_init_u64(&restart->ready_ms, 0);
	SpinLockInit(&restart->mutex);
	pg_atomic_init_u32(&restart->startup_pid, 0);
	pg_atomic_init_u64(&restart->failed_ms, 0);
	pg_atomic_init_u32(&restart->failure_waited, 0);
	pgr_restart_failure_set(InvalidXLogRecPtr, "");
	pg_atomic_init_u32(&restart->began, 0);
	SetConfigOption("restart_after_crash", "off", PGC_POSTMASTER, PGC_S_ARGV);

	postmaster_pid = getpid();
	pgr_settings_note_planned();
	pgr_restart_exec_prepare();
	pgr_kept_settings_follow_reloads();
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

	/* There the server is down already: the work begins with a new order. */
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

bool
pgr_restart_is_under_way(void)
{
	return pg_atomic_read_u32(&pgr_restart->mode) != PGR_RESTART_NONE &&
		   pg_atomic_read_u32(&pgr_restart->operator_stop) == 0;
}

bool
pgr_restart_server_is_stopping(void)
{
	uint32 stop = pg_atomic_read_u32(&pgr_restart->operator_stop);

	/* SIGTERM lets the clients go on for as long as they like. */
	return stop == SIGINT || stop == SIGQUIT || pg_atomic_read_u32(&pgr_restart->accepted) != 0;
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
