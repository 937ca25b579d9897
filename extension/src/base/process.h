/*
 * base/process.h
 *		Processes of pg_replica beside Postgres's own.
 */
#ifndef PGR_CHILD_H
#define PGR_CHILD_H

#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

/*
 * True in a process that was forked before the server's start, and in all of
 * its children: there is no Postgres around it.
 */
extern bool pgr_is_before_start;

/* While it is true, pgr_process_register_worker() does nothing. */
extern bool pgr_process_wants_no_workers;

/* Fills in the fields that all workers of this library have in common. */
struct BackgroundWorker;
extern void pgr_process_describe_worker(struct BackgroundWorker *worker, const char *name, const char *function);

/* In _PG_init: a background worker that runs this function of our library. */
extern void pgr_process_register_worker(const char *name, const char *function, int restart_time);

/* A child that its parent forks again whenever it has ended. */
typedef struct PgrChild
{
	void (*run)(void);
	pid_t pid; /* 0: it does not run; -1: the last fork failed */
	int64 forked_ms;
} PgrChild;

/* True once, when the child has ended; "status" may be NULL.  Does not wait. */
extern bool pgr_process_has_ended(PgrChild *child, int *status);

/* Forks the child unless it runs, at most once in PGR_REFORK_MS.  True in the new process. */
#define PGR_REFORK_MS 1000
extern bool pgr_process_fork_again(PgrChild *child);

/*
 * Calls a signal's former handler.  Those of Postgres take three arguments since
 * 19, and read "info".  It is NULL here when no signal is being delivered.
 */
static inline void
pgr_process_call_handler(const struct sigaction *former, int number, siginfo_t *info)
{
	siginfo_t from_nobody = {.si_signo = number};

	if (former->sa_flags & SA_SIGINFO)
		former->sa_sigaction(number, info != NULL ? info : &from_nobody, NULL);
	else
		(*former->sa_handler)(number);
}

/* In a new child: resets all signals, and has the child get "death_signal" when its parent ends.  0: it lives on. */
static inline void
pgr_child_begins(pid_t parent, int death_signal)
{
	sigset_t none;

	(void) prctl(PR_SET_PDEATHSIG, death_signal);
	for (int i = 1; i < 32; i++)
		(void) signal(i, SIG_DFL);
	if (death_signal != 0 && getppid() != parent)
		_exit(1);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
}

#endif /* PGR_CHILD_H */
