/*
 * tool_test.c
 *		Programs that are run for a rewind or a clone end when they are told to or do nothing, and
 *		those that do not are made to.
 *
 * A plain program: it links base/program.c, runs shell scripts, and needs no server.  See run.sh beside it.
 */
#include "postgres.h"

#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/program.h"
#include "check.h"

#define SOON_MS 3000
/* The time that base/program.c gives a program, and that plus the time that it may take to notice. */
#define AT_LEAST_MS 10000
#define AT_MOST_MS 15000

/* No limit, unless a test sets one: a busy machine may not let a program do anything for a while. */
int stall_limit_ms = INT_MAX;

char my_exec_path[MAXPGPATH] = "/bin/postgres";
pid_t PostmasterPid;

static PgrProgram program;
static char said[100];
static int64 took_ms;
static bool has_group;
static const char *directory;

/* The script is told to end when it says "now". */
static bool
run(char *script, int limit_ms)
{
	int64 began = pgr_now_ms();
	const char *line;
	bool good;

	said[0] = '\0';
	if (!pgr_program_start(&program, (char *[]){"sh", "-c", script, NULL}, -1, limit_ms))
		abort();
	program.has_group = has_group;
	program.directory = directory;
	while ((line = pgr_program_line(&program)) != NULL && strcmp(line, "now") != 0)
		snprintf(said + strlen(said), sizeof(said) - strlen(said), "[%s]", line);
	good = pgr_program_finish(&program, line != NULL);
	took_ms = pgr_now_ms() - began;
	return good;
}

static void
ends_by_itself(void)
{
	CHECK_OR_SAY(run("printf '10/20 kB\\r\\n\\n'; printf done >&2", PGR_MUST_WORK), " with status 0");
	CHECK_OR_SAY(took_ms < SOON_MS && strcmp(said, "[10/20 kB][done]") == 0, ": %s", said);
	CHECK_OR_SAY(!run("exit 1", PGR_MUST_WORK), " with status 1");
}

static void
ends_when_it_is_told(void)
{
	CHECK_OR_SAY(!run("echo now; exec sleep 100", PGR_MUST_WORK) && took_ms < SOON_MS, ": %d ms", (int) took_ms);
	CHECK_OR_SAY(!run("exec yes", 300) && program.is_stuck && took_ms < SOON_MS, ": %d ms", (int) took_ms);
}

static void
is_ended_only_when_it_does_nothing(void)
{
	stall_limit_ms = 3000;
	CHECK_OR_SAY(run("end=$(($(date +%s) + 8)); while [ $(date +%s) -lt $end ]; do sleep 0.05; done", PGR_MUST_WORK),
				 " while it works");
	stall_limit_ms = 300;
	CHECK_OR_SAY(!run("exec sleep 100", PGR_MUST_WORK) && program.is_stuck, " while it sleeps");
	CHECK_OR_SAY(!run("exec sleep 100 >&- 2>&-", PGR_MUST_WORK) && program.is_stuck, " without its output");
	stall_limit_ms = INT_MAX;
}

/* The processes of the script inherit a pipe, which is closed when the last one has ended. */
static bool
is_ended_whole(char *script, int limit_ms)
{
	int pipes[2];

	if (pipe(pipes) != 0 || run(script, limit_ms) || !program.is_stuck)
		return false;
	close(pipes[1]);
	return poll(&(struct pollfd){pipes[0], POLLIN, 0}, 1, SOON_MS) == 1;
}

static void
counts_with_what_it_starts(void)
{
	has_group = setpgid(0, 0) == 0;
	CHECK_OR_SAY(is_ended_whole("(trap '' TERM INT; sleep 30) | cat", 300), " at its time limit");
	CHECK_OR_SAY(is_ended_whole("exec >&- 2>&-; sleep 30; true", 300), " without its output");
	CHECK_OR_SAY(is_ended_whole("(sleep 30 &); sleep 30", 300), " with an orphan");
	/* QEMU's emulator lacks this call, without which an orphan in another process group cannot be found. */
	if (prctl(PR_SET_CHILD_SUBREAPER, 0L) != 0)
		puts("NOT TESTED: the end of a program in another process group, without PR_SET_CHILD_SUBREAPER");
	else
		CHECK_OR_SAY(is_ended_whole("timeout 30 sh -c \"trap '' TERM INT; sleep 30\"; true", 300), " in another group");
	CHECK_OR_SAY(run("sleep 30 & echo done", SOON_MS) && strcmp(said, "[done]") == 0, " before its daemon");
	stall_limit_ms = 1000;
	CHECK_OR_SAY(run("(for i in $(seq 150); do sleep 0.02; done); true", PGR_MUST_WORK), " while its child works");
	stall_limit_ms = 300;
	CHECK_OR_SAY(is_ended_whole("sleep 30 | cat", PGR_MUST_WORK), " while its children sleep");
}

/* As when a backup server sends the files, while the command only waits for its answer. */
static void
goes_on_while_its_directory_grows(const char *path)
{
	pid_t sender = fork();

	if (sender == 0)
		_exit(execlp("sh", "sh", "-c", "for i in $(seq 1000); do echo >>\"$0/sent\"; sleep 0.02; done", path, NULL));
	directory = path;
	stall_limit_ms = 1000;
	CHECK_OR_SAY(run("exec sleep 3", PGR_MUST_WORK), " while files arrive");
	CHECK_OR_SAY(sender > 0 && kill(sender, SIGKILL) == 0, " for the sender");
	stall_limit_ms = 300;
	CHECK_OR_SAY(!run("exec sleep 100", PGR_MUST_WORK) && program.is_stuck, " when no more arrive");
	stall_limit_ms = INT_MAX;
}

static void
is_killed_otherwise(void)
{
	CHECK_OR_SAY(!run("trap '' TERM INT; echo now; kill -STOP $$; exec sleep 20", PGR_MUST_WORK),
				 " when it was killed");
	CHECK_OR_SAY(took_ms >= AT_LEAST_MS && took_ms < AT_MOST_MS, ": %d ms", (int) took_ms);
}

int
main(int argc, char **argv)
{
	ends_by_itself();
	ends_when_it_is_told();
	is_ended_only_when_it_does_nothing();
	goes_on_while_its_directory_grows(argv[1]);
	is_killed_otherwise();
	counts_with_what_it_starts();
	return verdict("tool_test");
}
