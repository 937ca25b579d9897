/*
 * base/program.c
 *		Runs pg_rewind, pg_basebackup or the server's single-user mode, from the
 *		directory of the running server's own program.
 */
#include "postgres.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "miscadmin.h"

#include "base/clock.h"
#include "base/process.h"
#include "base/program.h"
#include "base/text.h"

#ifndef STALL_LIMIT_MS
#define STALL_LIMIT_MS (10 * 60 * 1000)
#endif
#define POLL_MS 200

/*
 * pg_basebackup and pg_rewind end by SIGTERM at once, the single-user server when its recovery comes
 * to an end.  A program that takes longer is frozen, or has much to recover.  SIGKILL does its data no
 * more harm than SIGTERM.
 */
#define TERM_LIMIT_MS 10000

static void
program_path(const char *name, char *path, size_t size)
{
	const char *slash = strrchr(my_exec_path, '/');

	snprintf(path, size, "%.*s%s", name[0] == '/' || slash == NULL ? 0 : (int) (slash + 1 - my_exec_path), my_exec_path,
			 name);
}

static void
run_program(const PgrProgram *tool, int output)
{
	char path[MAXPGPATH];
	char **argv;
	int n = 0;
	int input = open("/dev/null", O_RDONLY);

	/* A helper that is told to end takes its process group along.  This covers one that dies in another way. */
	pgr_child_begins(getppid(), SIGTERM);
	(void) dup2(input, STDIN_FILENO);
	(void) dup2(output, STDOUT_FILENO);
	(void) dup2(output, STDERR_FILENO);
	/* No server may start here while this program lives. */
	if (tool->lock_fd != NULL && *tool->lock_fd >= 0)
		(void) fcntl(*tool->lock_fd, F_SETFD, 0);
	/* Progress and errors are read by a program. */
	(void) setenv("LC_ALL", "C", 1);

	program_path(tool->name, path, sizeof(path));
	while (tool->arguments[n] != NULL)
		n++;
	argv = calloc(n + 2, sizeof(char *));
	if (argv != NULL)
	{
		argv[0] = path;
		memcpy(argv + 1, tool->arguments, n * sizeof(char *));
		(void) execv(path, argv);
	}
	dprintf(STDERR_FILENO, "could not execute \"%s\": %s\n", path, strerror(errno));
	_exit(127);
}

static void
take_line(PgrProgram *tool, const char *line)
{
	if (line[0] == '\0' || (tool->progress != NULL && tool->progress(line)))
		return;
	/* The program's own words, in English; behind them come the server's. */
	if (strstr(line, ": error: connection to server ") != NULL)
		tool->got_no_connection = true;
	/* The first line of an error says more than what follows it. */
	if (strstr(tool->last_line, "error: ") == NULL && strstr(tool->last_line, "FATAL: ") == NULL)
		strlcpy(tool->last_line, line, sizeof(tool->last_line));
	if (tool->line != NULL)
		tool->line(line, tool->argument);
	if (!tool->silent)
		ereport(LOG, (errmsg("%s", line)));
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

/* Reads lines until the program closes its output; false: it was ended. */
static bool
read_output(PgrProgram *tool, int fd, pid_t pid)
{
	char line[1024];
	size_t length = 0;
	int64 heard = pgr_now_ms();
	int64 used = 0;

	for (;;)
	{
		struct pollfd poller = {fd, POLLIN, 0};
		char buffer[1024];
		const char *reason = tool->reason_to_end != NULL ? tool->reason_to_end() : NULL;
		ssize_t got;

		if (pgr_now_ms() - heard > STALL_LIMIT_MS && used_ms(pid) > used)
		{
			heard = pgr_now_ms();
			used = used_ms(pid);
		}
		if (reason == NULL && !tool->may_rest && pgr_now_ms() - heard > STALL_LIMIT_MS)
			reason = "ended because it did nothing for 10 minutes";
		if (reason != NULL)
		{
			strlcpy(tool->last_line, reason, sizeof(tool->last_line));
			(void) kill(pid, SIGTERM);
			return false;
		}
		if (poll(&poller, 1, POLL_MS) <= 0)
			continue;
		got = read(fd, buffer, sizeof(buffer));
		if (got < 0 && errno == EINTR)
			continue;
		if (got <= 0)
			break;
		heard = pgr_now_ms();
		for (ssize_t i = 0; i < got; i++)
		{
			if (buffer[i] != '\n' && buffer[i] != '\r')
			{
				if (length < sizeof(line) - 1)
					line[length++] = buffer[i];
				continue;
			}
			line[length] = '\0';
			take_line(tool, line);
			length = 0;
		}
	}
	line[length] = '\0';
	take_line(tool, line);
	return true;
}

/* Returns the status of the program.  If it was "asked" to end and does not, it is killed. */
static int
wait_for_end(const PgrProgram *tool, pid_t pid, bool asked)
{
	int64 since = pgr_now_ms();
	int status = 0;
	pid_t ended;

	while ((ended = waitpid(pid, &status, asked ? WNOHANG : 0)) <= 0)
	{
		if (ended < 0 && errno != EINTR)
			break;
		if (asked && pgr_now_ms() - since > TERM_LIMIT_MS)
		{
			ereport(LOG, (errmsg("pg_replica kills %s, which did not end within %d s when it was told to", tool->name,
								 TERM_LIMIT_MS / 1000)));
			(void) kill(pid, SIGKILL);
			asked = false;
		}
		else if (asked)
			(void) poll(NULL, 0, POLL_MS);
	}
	return status;
}

bool
pgr_program_run(PgrProgram *tool)
{
	int pipes[2];
	pid_t pid;
	int status;
	bool heard_out;

	tool->last_line[0] = '\0';
	tool->got_no_connection = false;
	if (pipe2(pipes, O_CLOEXEC) != 0)
		return pgr_fail(tool->last_line, sizeof(tool->last_line), "could not make a pipe: %s", strerror(errno));
	fflush(NULL);
	pid = fork();
	if (pid == 0)
		run_program(tool, pipes[1]);
	close(pipes[1]);
	if (pid < 0)
	{
		snprintf(tool->last_line, sizeof(tool->last_line), "could not fork: %s", strerror(errno));
		close(pipes[0]);
		return false;
	}
	heard_out = read_output(tool, pipes[0], pid);
	close(pipes[0]);
	status = wait_for_end(tool, pid, !heard_out);
	return heard_out && WIFEXITED(status) && WEXITSTATUS(status) == 0;
}
