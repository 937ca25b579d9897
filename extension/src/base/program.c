/*
 * base/program.c
 *		Runs pg_rewind, pg_basebackup or the server's single-user mode, from the
 *		directory of the running server's own program.
 */
#include "postgres.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "miscadmin.h"

#include "base/clock.h"
#include "base/files.h"
#include "base/process.h"
#include "base/program.h"
#include "base/text.h"

#ifndef STALL_LIMIT_MS
#define STALL_LIMIT_MS (10 * 60 * 1000)
#endif
#define POLL_MS 200
#define TREE_MAX 4096
/* Fields of /proc/PID/stat, as proc(5) numbers them. */
#define STAT_PARENT 4
#define STAT_IGNORED_SIGNALS 33

/*
 * pg_basebackup and pg_rewind end by SIGTERM at once, the single-user server when its recovery comes
 * to an end.  A program that takes longer is frozen, or has much to recover.  SIGKILL does its data no
 * more harm than SIGTERM.
 */
#define TERM_LIMIT_MS 10000

static void
become(char **words, int lock_fd, int output)
{
	const char *slash = strrchr(my_exec_path, '/');
	int input = open("/dev/null", O_RDONLY);

	/* A helper that is told to end takes its process group along.  This covers one that dies in another way. */
	pgr_child_begins(getppid(), SIGTERM);
	(void) dup2(input, STDIN_FILENO);
	(void) dup2(output, STDOUT_FILENO);
	(void) dup2(output, STDERR_FILENO);
	/* No server may start here while this program lives. */
	if (lock_fd >= 0)
		(void) fcntl(lock_fd, F_SETFD, 0);
	/* Progress and errors are read by a program. */
	(void) setenv("LC_ALL", "C", 1);
	words[0] = pgr_sprintf("%.*s%s", words[0][0] == '/' || slash == NULL ? 0 : (int) (slash + 1 - my_exec_path),
						   my_exec_path, words[0]);
	(void) execv(words[0], words);
	dprintf(STDERR_FILENO, "could not execute \"%s\": %s\n", words[0], strerror(errno));
	_exit(127);
}

bool
pgr_program_start(PgrProgram *program, char **words, int lock_fd, int limit_ms)
{
	int pipes[2];

	if (pipe2(pipes, O_CLOEXEC) != 0)
		return false;
	fflush(NULL);
	*program = (PgrProgram){.pid = fork(), .output = pipes[0], .limit_ms = limit_ms, .begun_ms = pgr_now_ms()};
	program->worked_ms = program->begun_ms;
	if (program->pid == 0)
		become(words, lock_fd, pipes[1]);
	close(pipes[1]);
	if (program->pid < 0)
		close(pipes[0]);
	return program->pid > 0;
}

/*
 * The CPU time that the program has used.  A program that says nothing may read through
 * much WAL, or sync many files, and one that waits for a dead server uses none.
 */
static int64
used_ms(pid_t pid)
{
	clockid_t clock;
	struct timespec used;

	if (clock_getcpuclockid(pid, &clock) != 0 || clock_gettime(clock, &used) != 0)
		return 0;
	return (int64) used.tv_sec * 1000 + used.tv_nsec / 1000000;
}

/* 0 if the process is gone. */
static int64
stat_field(pid_t pid, int wanted)
{
	char text[1024];
	bool exists = pgr_file_read_start(pgr_sprintf("/proc/%d/stat", (int) pid), text, sizeof(text));
	/* The second field is a name in parentheses, which may have spaces. */
	const char *field = exists ? strrchr(text, ')') : NULL;

	for (int number = 2; field != NULL && number < wanted; number++)
		field = strchr(field + 1, ' ');
	return field != NULL ? atoll(field) : 0;
}

pid_t
pgr_program_child_of(pid_t parent)
{
	pgr_file_foreach (entry, "/proc", NULL)
		if (stat_field(atoi(entry.name), STAT_PARENT) == parent)
			return atoi(entry.name);
	return 0;
}

static bool
is_among(pid_t pid, const pid_t *tree, int count)
{
	while (count > 0 && tree[count - 1] != pid)
		count--;
	return count > 0;
}

/* Lists a tree, and signals each process as it is found.  Orphans are found by their process group or session. */
static int
find_tree(pid_t root, int signal_number, pid_t *tree)
{
	int count = 0;

	if (root != getpid() && kill(root, signal_number) == 0)
		tree[count++] = root;
	for (int before = -1; count > before;)
	{
		before = count;
		pgr_file_foreach (entry, "/proc", NULL)
		{
			pid_t pid = atoi(entry.name);
			pid_t parent = stat_field(pid, STAT_PARENT);
			bool is_below = parent == root || is_among(parent, tree, count);
			bool is_new = pid > 0 && pid != getpid() && count < TREE_MAX && !is_among(pid, tree, count);

			if (is_new && (is_below || getpgid(pid) == root || getsid(pid) == root))
			{
				(void) kill(pid, signal_number);
				tree[count++] = pid;
			}
		}
	}
	return count;
}

/* All are stopped first, so that none starts a process that would be missed. */
void
pgr_program_end_tree(pid_t root, int signal_number, bool spares_parents)
{
	pid_t tree[TREE_MAX];

	for (int i = find_tree(root, SIGSTOP, tree) - 1; i >= 0; i--)
	{
		/* The checkpointer's commands inherit that SIGTERM is ignored, and a shell cannot trap such a signal. */
		bool ignores_term = (stat_field(tree[i], STAT_IGNORED_SIGNALS) & 1 << (SIGTERM - 1)) != 0;

		if (!spares_parents || pgr_program_child_of(tree[i]) == 0)
			(void) kill(tree[i], signal_number == SIGTERM && ignores_term ? SIGINT : signal_number);
		(void) kill(tree[i], SIGCONT);
	}
}

static bool
is_stuck(PgrProgram *program)
{
	if (program->gives_up != NULL && *program->gives_up)
		program->is_stuck = true;
	else if (program->limit_ms != PGR_MUST_WORK)
		program->is_stuck = pgr_now_ms() - program->begun_ms > program->limit_ms;
	else if (!program->is_stuck && pgr_now_ms() - program->worked_ms > STALL_LIMIT_MS)
	{
		int64 used = used_ms(program->pid);
		pid_t tree[TREE_MAX];
		uint64 bytes = program->directory == NULL ? 0 : pgr_file_tree_size(program->directory);

		for (int i = program->has_group ? find_tree(getpid(), 0, tree) : 0; i > 0; i--)
			used += used_ms(tree[i - 1]);
		program->is_stuck = used == program->used_ms && bytes == program->bytes;
		program->bytes = bytes;
		program->worked_ms = pgr_now_ms();
		program->used_ms = used;
	}
	return program->is_stuck;
}

/* The process keeps its ID until pgr_program_finish() collects it. */
static bool
has_ended(const PgrProgram *program)
{
	siginfo_t end = {0};

	return waitid(P_PID, program->pid, &end, WEXITED | WNOHANG | WNOWAIT) != 0 || end.si_pid != 0;
}

/* Below a postmaster with PID 1, each round kills only the innermost processes. */
void
pgr_program_kill(const PgrProgram *program)
{
	for (int64 since = pgr_now_ms(); !has_ended(program) && pgr_now_ms() - since <= TERM_LIMIT_MS;)
	{
		pgr_program_end_tree(program->pid, SIGKILL, PostmasterPid == 1);
		(void) poll(NULL, 0, 10);
	}
}

static bool
await_output(PgrProgram *program)
{
	struct pollfd poller = {program->output, POLLIN, 0};

	while (!is_stuck(program))
	{
		/* A daemon that it has started, as ssh does, may keep the pipe open beyond the time limit. */
		bool is_over = program->limit_ms != PGR_MUST_WORK && has_ended(program);

		if (poll(&poller, 1, is_over ? 0 : POLL_MS) > 0)
		{
			program->worked_ms = pgr_now_ms();
			return true;
		}
		if (is_over)
			break;
	}
	return false;
}

/* These programs say little, so it is read byte by byte. */
const char *
pgr_program_line(PgrProgram *program)
{
	size_t length = 0;
	char byte;

	while (await_output(program) && read(program->output, &byte, 1) == 1)
	{
		bool ends_line = byte == '\n' || byte == '\r';

		if (ends_line && length > 0)
			break;
		if (!ends_line && length < sizeof(program->line) - 1)
			program->line[length++] = byte;
	}
	program->line[length] = '\0';
	return length > 0 ? program->line : NULL;
}

static void
end_program(const PgrProgram *program)
{
	pid_t root = program->has_group ? getpid() : program->pid;
	int64 since = pgr_now_ms();

	/* So that a process whose parent ends first is still found. */
	(void) prctl(PR_SET_CHILD_SUBREAPER, (long) program->has_group);
	pgr_program_end_tree(root, SIGTERM, false);
	while (!has_ended(program) && pgr_now_ms() - since <= TERM_LIMIT_MS)
		(void) poll(NULL, 0, POLL_MS);
	if (!has_ended(program))
		ereport(LOG, (errmsg("pg_replica kills process %d, which did not end within %d s when it was told to",
							 (int) program->pid, TERM_LIMIT_MS / 1000)));
	pgr_program_end_tree(root, SIGKILL, false);
	(void) prctl(PR_SET_CHILD_SUBREAPER, 0L);
}

bool
pgr_program_finish(PgrProgram *program, bool now)
{
	int status = 0;

	close(program->output);
	/* It may have closed its output long before its end. */
	for (int pause_ms = 1; !now && !has_ended(program) && !is_stuck(program); pause_ms = Min(pause_ms + 1, POLL_MS))
		(void) poll(NULL, 0, pause_ms);
	if (now || program->is_stuck)
		end_program(program);
	while (waitpid(program->pid, &status, 0) < 0 && errno == EINTR)
		continue;
	return !now && !program->is_stuck && WIFEXITED(status) && WEXITSTATUS(status) == 0;
}
