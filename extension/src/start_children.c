/*
 * start_children.c
 *		The children that the postmaster has while there is no server.
 *
 * The postmaster itself only waits.  A helper in its own session does the work
 * on the data directory, a voter child keeps this node's vote alive, and a third
 * child looks up names for the voter.
 */
#include "postgres.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "miscadmin.h"
#include "postmaster/postmaster.h"
#include "storage/ipc.h"
#include "storage/proc.h"

#include "assistant/commands/role_command.h"
#include "base/clock.h"
#include "base/process.h"
#include "base/program.h"
#include "node/worker.h"
#include "peers/addresses.h"
#include "rejoin/job.h"
#include "rejoin/work.h"
#include "restart/restart.h"
#include "settings/settings.h"
#include "start_children.h"

#define WAIT_MS 200
#define VOTER_END_MS 2000
#define END_LOOK_MS 5

static void run_helper(void);
static void run_voter(void);
static void run_resolver(void);

enum
{
	HELPER,
	VOTER,
	RESOLVER,
	CHILDREN
};

static PgrChild children[CHILDREN] = {{run_helper}, {run_voter}, {run_resolver}};

/* Drops what a child must not inherit from the postmaster. */
static void
become_child(pid_t parent, int death_signal)
{
	pgr_is_before_start = true;
	/* After a shutdown ProcGlobal still points into the server's shared memory, which is gone. */
	ProcGlobal = NULL;
	on_exit_reset();
	MyProcPid = getpid();
	InitProcessGlobals();
	pgr_child_begins(parent, death_signal);
	(void) signal(SIGPIPE, SIG_IGN);
}

static void
run_helper(void)
{
	(void) setsid();
	pgr_job_main();
}

static void
run_voter(void)
{
	close(pgr_data_lock_fd);
	pgr_worker_voter_child_main();
}

#define ROLE_TOLD_WITHIN_MS 1000

/* The resolver's child closes this pipe when it has begun pg_replica.role_change_command. */
static int role_told[2] = {-1, -1};

static void
run_resolver(void)
{
	close(pgr_data_lock_fd);
	pgr_role_tell_before_start();
	close(role_told[1]);
	pgr_resolver_loop();
}

static void
fork_child(PgrChild *child)
{
	pid_t parent = getpid();
	bool tells = child->run == run_resolver && pgr_role_change_command[0] != '\0' && pipe2(role_told, O_CLOEXEC) == 0;

	if (pgr_process_fork_again(child))
	{
		/* The helper gets SIGTERM when the postmaster dies, so that it can end its programs first. */
		become_child(parent, child->run == run_helper ? SIGTERM : SIGKILL);
		child->run();
		_exit(1);
	}
	if (tells)
	{
		/* The start may go on within milliseconds, and would end the child before it has told anything. */
		struct pollfd told = {.fd = role_told[0], .events = POLLIN};

		close(role_told[1]);
		(void) poll(&told, 1, ROLE_TOLD_WITHIN_MS);
		close(role_told[0]);
		role_told[0] = role_told[1] = -1;
	}
	if (child->pid < 0)
		ereport(FATAL, (errmsg("pg_replica could not fork: %m")));
}

static void
signal_child(const PgrChild *child, int signal_number)
{
	if (child->pid > 0)
		(void) kill(child->pid, signal_number);
}

/* All children must be gone before this process becomes a server, or ends. */
static void
end_children(void)
{
	int64 begun = pgr_now_ms();
	bool left = true;

	if (children[HELPER].pid > 0)
		pgr_program_end_tree(children[HELPER].pid, SIGKILL, false);
	signal_child(&children[RESOLVER], SIGKILL);
	signal_child(&children[VOTER], SIGTERM);
	while (left)
	{
		left = false;
		for (int i = 0; i < CHILDREN; i++)
		{
			(void) pgr_process_has_ended(&children[i], NULL);
			left = left || children[i].pid > 0;
		}
		if (pgr_now_ms() - begun > VOTER_END_MS)
			signal_child(&children[VOTER], SIGKILL);
		if (left)
			pg_usleep(END_LOOK_MS * 1000L);
	}
}

/* Keeps the children from "first" on running.  True when the helper has ended with 0: its work is done. */
static bool
tend_children(int first)
{
	for (int i = first; i < CHILDREN; i++)
	{
		PgrChild *child = &children[i];
		pid_t pid = child->pid;
		int status;

		if (pgr_process_has_ended(child, &status) && i == HELPER)
		{
			/* No program that the helper has left behind may go on writing. */
			pgr_program_end_tree(pid, SIGKILL, false);
			if (WIFEXITED(status) && WEXITSTATUS(status) == 0)
				return true;
		}
		if (i == VOTER && !pgr_config.valid)
			continue;
		fork_child(child);
	}
	pgr_systemd_extend_timeout();
	return false;
}

/* An operator's stop is answered at once.  The job file stays for the next start. */
static void
wait_with_children(int first, int64 until, bool (*is_over)(void))
{
	sigset_t awaited, before;
	struct timespec step = {0, WAIT_MS * 1000000L};

	sigemptyset(&awaited);
	sigaddset(&awaited, SIGTERM);
	sigaddset(&awaited, SIGINT);
	sigaddset(&awaited, SIGQUIT);
	sigaddset(&awaited, SIGCHLD);
	(void) sigprocmask(SIG_BLOCK, &awaited, &before);
	pgr_addresses_recall();
	for (int i = 0; i < CHILDREN; i++)
		children[i].forked_ms = 0;
	while (!tend_children(first) && pgr_now_ms() < until && (is_over == NULL || !is_over()))
	{
		int arrived = sigtimedwait(&awaited, NULL, &step);

		if (arrived == SIGTERM || arrived == SIGINT || arrived == SIGQUIT)
			pg_atomic_write_u32(&pgr_restart->operator_stop, arrived);
		if (pg_atomic_read_u32(&pgr_restart->operator_stop) != 0)
		{
			end_children();
			ereport(FATAL,
					(errcode(ERRCODE_ADMIN_SHUTDOWN), errmsg("the server was stopped before it was open for clients"),
					 first == HELPER ? errdetail("The work on its data goes on at the next start.") : 0));
		}
	}
	end_children();
	(void) sigprocmask(SIG_SETMASK, &before, NULL);
}

void
pgr_children_work(void)
{
	wait_with_children(HELPER, PG_INT64_MAX, NULL);
}

void
pgr_children_vote(int64 until_ms, bool (*is_over)(void))
{
	wait_with_children(VOTER, until_ms, is_over);
}
