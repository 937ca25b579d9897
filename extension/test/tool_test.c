/*
 * tool_test.c
 *		Programs that are run for a rewind or a clone end when they are told to,
 *		those that do not are made to, and why a source refused them, or what it
 *		left out, is known.
 *
 * A plain program: it links base/program.c and rejoin/tools.c, runs shell scripts in the place of
 * pg_basebackup, and needs no server.  See run.sh beside it.
 */
#include "postgres.h"

#include <signal.h>
#include <sys/stat.h>
#include <sys/time.h>

#include "common/relpath.h"
#include "storage/spin.h"

#include "base/clock.h"
#include "check.h"
#include "rejoin/work.h"

#define ORDER_AFTER_MS 300
#define SOON_MS 3000
/* The time that base/program.c gives a program, and that plus the time that it may take to notice. */
#define AT_LEAST_MS 10000
#define AT_MOST_MS 15000

/* No limit, unless a test sets one: a busy machine may not let a program do anything for a while. */
int stall_limit_ms = INT_MAX;

/* Stand-ins for the rest of the host and for the server. */
static PgrWorkShared work;
int pgr_data_lock_fd = -1;
char my_exec_path[MAXPGPATH];

int
s_lock(volatile slock_t *lock, const char *file, int line, const char *func)
{
	abort();
}

static volatile sig_atomic_t is_told;

static void
give_order(int signal_number)
{
	is_told = true;
}

static const char *
reason_to_end(void)
{
	return is_told ? "told to end" : NULL;
}

/* Runs this text as pg_basebackup.  How long that took, in ms. */
static int64
run(const char *script, bool order, bool *good, PgrProgram *tool)
{
	char path[MAXPGPATH];
	char *none[] = {NULL};
	int64 began;
	FILE *file;
	struct itimerval soon = {{0, 0}, {0, order ? ORDER_AFTER_MS * 1000 : 0}};

	strlcpy(path, my_exec_path, sizeof(path));
	strlcpy(strrchr(path, '/'), "/pg_basebackup", 20);
	file = fopen(path, "w");
	if (file == NULL)
		abort();
	fprintf(file, "#!/bin/sh\n%s\n", script);
	fclose(file);
	(void) chmod(path, S_IRWXU);
	memset(tool, 0, sizeof(*tool));
	tool->name = "pg_basebackup";
	tool->arguments = none;
	tool->reason_to_end = reason_to_end;
	is_told = false;
	(void) setitimer(ITIMER_REAL, &soon, NULL);
	began = pgr_now_ms();
	*good = pgr_tools_run(tool);
	return pgr_now_ms() - began;
}

static void
ends_by_itself(void)
{
	PgrProgram tool;
	bool good;

	CHECK_OR_SAY(run("echo '  10/20 kB (50%) copied'; echo done", false, &good, &tool) < SOON_MS, " in time");
	CHECK_OR_SAY(good, " with status 0");
	CHECK_OR_SAY(strcmp(tool.last_line, "done") == 0, ": \"%s\"", tool.last_line);
	CHECK_OR_SAY(pg_atomic_read_u64(&work.done_bytes) == 10 * 1024, " as told");
	(void) run("echo 'error: no'; exit 1", false, &good, &tool);
	CHECK_OR_SAY(!good, " with status 1");
}

static void
ends_when_it_is_told(void)
{
	PgrProgram tool;
	bool good;
	int64 took = run("exec sleep 100", true, &good, &tool);

	CHECK_OR_SAY(took >= ORDER_AFTER_MS && took < SOON_MS, ": %d ms", (int) took);
	CHECK_OR_SAY(!good && strstr(tool.last_line, "told to end") != NULL, ": \"%s\"", tool.last_line);
}

/* The program's own words are in English; the server's message behind them may contain anything. */
static void
tells_whether_it_got_a_connection(void)
{
	PgrProgram tool;
	bool good;

	(void) run("echo 'pg_rewind: error: connection to server at \"h\", port 1 failed: FATAL:  schon zu viele "
			   "Verbindungen'; exit 1",
			   false, &good, &tool);
	CHECK_OR_SAY(tool.got_no_connection, " after \"%s\"", tool.last_line);
	(void) run("echo 'WARNING:  connection to server is slow'; echo 'pg_rewind: error: disk full'; exit 1", false,
			   &good, &tool);
	CHECK_OR_SAY(!tool.got_no_connection, " after \"%s\"", tool.last_line);
}

/* "Special file" in whatever language, and not what is left out of each copy, or only looks odd. */
static void
tells_what_a_copy_lacks(void)
{
	static const struct
	{
		const char *line, *path;
	} cases[] = {
		{"WARNING:  skipping special file \"./base/16384\"", "base/16384"},
		{"WARNUNG:  überspringe besondere Datei »./base/5/16385«", "base/5/16385"},
		{"WARNING:  スペシャルファイル\"./pg_xact\"をスキップしています", "pg_xact"},
		{"WARNING:  skipping special file \"/a b/" TABLESPACE_VERSION_DIRECTORY "/5\"",
		 TABLESPACE_VERSION_DIRECTORY "/5"},
		{"WARNING:  skipping special file \"./extension/data\"", NULL},
		{"WARNING:  skipping special file \"./pg_stat\"", NULL},
		{"WARNING:  could not verify checksum in file \"./base/5/1\", block 7: read buffer size 4096", NULL},
		{"WARNING:  further checksum verification failures in file \"./base/5/1\" will not be reported", NULL},
		{"pg_basebackup: error: could not read file \"./base/5/1\"", NULL},
	};

	for (size_t i = 0; i < lengthof(cases); i++)
	{
		char path[MAXPGPATH] = "";
		bool lacks = pgr_is_left_out(cases[i].line, path, sizeof(path));

		CHECK_OR_SAY(lacks == (cases[i].path != NULL) && (!lacks || strcmp(path, cases[i].path) == 0),
					 " after %s: \"%s\"", cases[i].line, path);
	}
}

static void
is_ended_only_when_it_does_nothing(void)
{
	PgrProgram tool;
	bool good;

	stall_limit_ms = 3000;
	(void) run("end=$(($(date +%s) + 8)); while [ $(date +%s) -lt $end ]; do :; done", false, &good, &tool);
	CHECK_OR_SAY(good, ": \"%s\"", tool.last_line);
	stall_limit_ms = 1000;
	(void) run("exec sleep 100", false, &good, &tool);
	CHECK_OR_SAY(!good && strstr(tool.last_line, "did nothing") != NULL, ": \"%s\"", tool.last_line);
	stall_limit_ms = INT_MAX;
}

/* A stopped program takes no signal but SIGKILL. */
static void
is_killed_otherwise(void)
{
	PgrProgram tool;
	bool good;
	int64 took = run("kill -STOP $$", true, &good, &tool);

	CHECK_OR_SAY(took >= AT_LEAST_MS && took < AT_MOST_MS, ": %d ms", (int) took);
	CHECK_OR_SAY(!good, " when it was killed");
}

int
main(int argc, char **argv)
{
	snprintf(my_exec_path, sizeof(my_exec_path), "%s/postgres", argv[1]);
	pgr_work = &work;
	(void) signal(SIGALRM, give_order);
	ends_by_itself();
	ends_when_it_is_told();
	tells_whether_it_got_a_connection();
	tells_what_a_copy_lacks();
	is_ended_only_when_it_does_nothing();
	is_killed_otherwise();
	return verdict("tool_test");
}
