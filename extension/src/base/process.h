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

/* What all workers that run a function of our library have in common. */
struct BackgroundWorker;
extern void pgr_process_describe_worker(struct BackgroundWorker *worker, const char *name, const char *function);

/* In _PG_init: a background worker that runs this function of our library. */
extern void pgr_process_register_worker(const char *name, const char *function, int restart_time);

/* Nothing of its parent's signals is left, and it ends with its parent, by this one. */
static inline void
pgr_child_begins(pid_t parent, int death_signal)
{
	sigset_t none;

	(void) prctl(PR_SET_PDEATHSIG, death_signal);
	for (int i = 1; i < 32; i++)
		(void) signal(i, SIG_DFL);
	if (getppid() != parent)
		_exit(1);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
}

#endif /* PGR_CHILD_H */
