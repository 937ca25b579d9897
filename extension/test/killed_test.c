/*
 * killed_test.c
 *		A rewind and a clone that are killed before any single change of a file,
 *		and once more while they go on, end with the source's data and the node's
 *		own files (P8, A9).  So they do if that change fails instead.
 *
 * A plain program: it runs the real helper, with its compiled Java, from its job file to the end, plays
 * pg_rewind and pg_basebackup, and needs no server.  The heap is so small that Java collects in the
 * middle of the work.  See run.sh beside it.
 */
#include "postgres.h"

#include <sys/wait.h>

#include "common/relpath.h"

#include "killed_stubs.h"
#include "node_files.h"
#include "rejoin/job.h"
#include "state/state_directory.h"

PgrConfig pgr_config = {.restore_command = "./fetch.sh %f %p"};

#define KILLED 99
#define COLLECTED 98
#define IN_SPACE "/" TABLESPACE_VERSION_DIRECTORY "/5/1"
#define OTHER_DATABASE "/" TABLESPACE_VERSION_DIRECTORY "/6"
#define COPY "/" PGR_CLONE_DIRECTORY ".n1"

/* After this many more changes of files the process ends, as if it was killed; -1: never. */
static int changes_left = -1;

/* That change fails, and the process goes on. */
static bool change_fails = false;

/* True while the test plays a program, which does not look at what fails. */
static bool plays = false;

extern int32 pgr_java_collections;

static bool
is_due(void)
{
	if (changes_left < 0 || (change_fails && plays) || changes_left-- > 0)
		return false;
	if (!change_fails)
		_exit(KILLED);
	errno = EIO;
	return true;
}

/* Only the change that failed is a reason for the helper to give up, and it is started again then. */
static void
gives_up(void)
{
	if (change_fails && changes_left < 0)
		_exit(KILLED);
	printf("an attempt failed: %s\n", pgr_work->failure);
	exit(1);
}

/* The pause after a failed attempt. */
void
pg_usleep(long microseconds)
{
	gives_up();
}

/* FATAL. */
bool
errstart_cold(int level, const char *domain)
{
	gives_up();
	return false;
}

void __wrap__exit(int status) pg_attribute_noreturn();
void __real__exit(int status) pg_attribute_noreturn();

/* A helper may finish its work although a change has failed.  The runtime collects once when it starts. */
void
__wrap__exit(int status)
{
	if (status == 0 && change_fails && changes_left < 0)
		status = KILLED;
	__real__exit(status == 0 && pgr_java_collections > 1 ? COLLECTED : status);
}

#define CHANGES(result, function, parameters, arguments)    \
	result __real_##function parameters;                    \
	result __wrap_##function parameters;                    \
	result __wrap_##function parameters                     \
	{                                                       \
		return is_due() ? -1 : __real_##function arguments; \
	}
/* The writes of a killed process stay, so syncing would only take time. */
#define SYNCS(function)            \
	int __wrap_##function(int fd); \
	int __wrap_##function(int fd)  \
	{                              \
		return 0;                  \
	}

/* clang-format off */
CHANGES(int, rename, (const char *from, const char *to), (from, to))
CHANGES(int, renameat, (int in, const char *from, int into, const char *to), (in, from, into, to))
CHANGES(int, renameat2, (int in, const char *from, int into, const char *to, unsigned how), (in, from, into, to, how))
CHANGES(int, unlink, (const char *path), (path))
CHANGES(int, unlinkat, (int in, const char *path, int flags), (in, path, flags))
CHANGES(int, rmdir, (const char *path), (path))
CHANGES(int, mkdir, (const char *path, mode_t mode), (path, mode))
CHANGES(int, symlink, (const char *to, const char *path), (to, path))
CHANGES(int, link, (const char *to, const char *path), (to, path))
CHANGES(int, chmod, (const char *path, mode_t mode), (path, mode))
CHANGES(ssize_t, write, (int fd, const void *bytes, size_t length), (fd, bytes, length))
SYNCS(fsync)
SYNCS(fdatasync)
/* clang-format on */

/* The directory that has the data directory, the state directory and the other disks. */
static char home[MAXPGPATH];

static char *
at_home(const char *name)
{
	static char path[MAXPGPATH];

	snprintf(path, sizeof(path), "%s/%s", home, name);
	return path;
}

static void
make_link(const char *path, const char *place)
{
	if (symlink(at_home(place), path) != 0)
		abort();
}

/* The source has tablespace 1, as this node has, and 2, which is new.  It has dropped 3. */
bool
pgr_query_ask(PgrQuery *query, const char *sql, PgrRow row, void *argument)
{
	if (strstr(sql, "pg_control_checkpoint") != NULL)
		row((char *[]){"2"}, argument);
	if (strstr(sql, "from pg_tablespace") == NULL)
		return true;
	row((char *[]){"1", "f", at_home("kept")}, argument);
	row((char *[]){"2", "f", at_home("new")}, argument);
	return true;
}

static void
play_pg_rewind(void)
{
	(void) unlink(PGR_REWIND_DIRECTORY "/pg_wal/000000010000000000000002");
	make_copy(PGR_REWIND_DIRECTORY);
	put(PGR_REWIND_DIRECTORY "/pg_tblspc/1" IN_SPACE, "new");
	make_link(PGR_REWIND_DIRECTORY "/pg_tblspc/2", "new");
	put(PGR_REWIND_DIRECTORY "/pg_tblspc/2" IN_SPACE, "new");
	(void) pgr_file_tree_remove(PGR_REWIND_DIRECTORY "/pg_tblspc/3/" TABLESPACE_VERSION_DIRECTORY);
	(void) unlink(PGR_REWIND_DIRECTORY "/pg_tblspc/3");
}

static void
play_pg_basebackup(void)
{
	char wal[PATH_MAX];

	if (mkdir("pg_wal/" PGR_CLONE_DIRECTORY, S_IRWXU) != 0 || realpath("pg_wal/" PGR_CLONE_DIRECTORY, wal) == NULL ||
		mkdir(PGR_CLONE_DIRECTORY, S_IRWXU) != 0 || symlink(wal, PGR_CLONE_DIRECTORY "/pg_wal") != 0 ||
		mkdir(PGR_CLONE_DIRECTORY "/pg_tblspc", S_IRWXU) != 0)
		abort();
	make_copy(PGR_CLONE_DIRECTORY);
	make_link(PGR_CLONE_DIRECTORY "/pg_tblspc/1", "kept" COPY);
	make_link(PGR_CLONE_DIRECTORY "/pg_tblspc/2", "new" COPY);
	put(PGR_CLONE_DIRECTORY "/pg_tblspc/1" IN_SPACE, "new");
	put(PGR_CLONE_DIRECTORY "/pg_tblspc/2" IN_SPACE, "new");
}

static const char *line;

const char *
pgr_service_file_begin(char **words)
{
	return NULL;
}

void
pgr_service_file_end(void)
{
}

bool
pgr_program_start(PgrProgram *program, char **words, int lock_fd, int limit_ms)
{
	plays = true;
	if (strcmp(words[0], "pg_rewind") == 0)
		play_pg_rewind();
	else
		play_pg_basebackup();
	plays = false;
	line = "pg_rewind: need to copy 1 MB";
	return true;
}

const char *
pgr_program_line(PgrProgram *program)
{
	const char *next = line;

	line = NULL;
	return next;
}

bool
pgr_program_finish(PgrProgram *program, bool now)
{
	return true;
}

static void
write_job(const PgrJob *job)
{
	char problem[512];

	if (!pgr_job_file_write(job, problem, sizeof(problem)))
		abort();
}

static void
begin(PgrWork work, bool wal_elsewhere)
{
	PgrJob job = {.node = "n1", .work = work, .source = "n2", .identity_length = 3, .identity = "new"};
	const char *const disks[] = {"kept", "new", "dropped", "wal"};

	(void) pgr_file_tree_remove(at_home("state/rewound"));
	for (size_t i = 0; i < lengthof(disks); i++)
		if (!pgr_file_tree_remove(at_home(disks[i])) || mkdir(at_home(disks[i]), S_IRWXU) != 0)
			abort();
	if (!pgr_file_tree_remove(DataDir) || mkdir(DataDir, S_IRWXU) != 0 || chdir(DataDir) != 0 ||
		mkdir("pg_tblspc", S_IRWXU) != 0)
		abort();
	if (wal_elsewhere)
		make_link("pg_wal", "wal");
	make_node();
	make_link("pg_tblspc/1", "kept");
	make_link("pg_tblspc/3", "dropped");
	put("pg_tblspc/1" IN_SPACE, "old");
	put("pg_tblspc/3" IN_SPACE, "old");
	put("pg_tblspc/3" OTHER_DATABASE "/1", "old");
	put("pg_tblspc/3" OTHER_DATABASE "/1.1", "old");
	put("pg_tblspc/3" OTHER_DATABASE "/1_fsm", "old");
	put("pg_tblspc/3" OTHER_DATABASE "/1_vm", "old");
	put("../kept/of another server", "own");
	job.timeline = 1;
	job.fork = 2 * SEGMENT_SIZE;
	write_job(&job);
}

static bool
has(const char *path, const char *content)
{
	char *text = pgr_file_read(path, 1000, NULL);
	bool same = text != NULL && strcmp(text, content) == 0;

	free(text);
	return same;
}

static bool java_has_collected = false;

/* False: the work was complete before that change. */
static bool
is_killed(int change)
{
	int status;
	pid_t child;

	fflush(stdout);
	child = fork();
	if (child == 0)
	{
		changes_left = change;
		change_fails = change_fails && change >= 0;
		pgr_job_main();
	}
	(void) waitpid(child, &status, 0);
	CHECK_OR_SAY(WIFEXITED(status) && (WEXITSTATUS(status) == 0 || WEXITSTATUS(status) >= COLLECTED), ": %d", status);
	java_has_collected = java_has_collected || WEXITSTATUS(status) == COLLECTED;
	/* A postmaster has to come as far as to go on with the work, and Red Hat's units have to start it. */
	CHECK_OR_SAY(pgr_file_exists("PG_VERSION") && pgr_file_exists("global/pg_control"), " after a kill");
	CHECK_OR_SAY(pgr_file_exists("base"), " after a kill");
	/* As long as the data has its old identity, it is as it was (A9). */
	if (has(PGR_IDENTITY_FILE, "own"))
		CHECK_OR_SAY(has("base/1/1", "old") && has("global/1", "old") && has("pg_tblspc/1" IN_SPACE, "old") &&
						 has("pg_wal/000000010000000000000002", "old"),
					 " after a kill");
	return WIFEXITED(status) && WEXITSTATUS(status) == KILLED;
}

/* As the core decides: data that is half rewound is cloned, and so is what could not be rewound twice. */
static void
clone_instead(bool even_if_untouched)
{
	PgrJob job;
	bool found;
	char problem[512];

	CHECK_OR_SAY(pgr_job_file_read(&job, &found, problem, sizeof(problem)), ": %s", problem);
	if (!found || (job.step != PGR_STEP_REWINDING && (!even_if_untouched || job.step > PGR_STEP_STAGED)))
		return;
	job.work = PGR_WORK_CLONE;
	job.step = Min(job.step, PGR_STEP_STAGED);
	write_job(&job);
}

static void
has_ended_well(const char *story)
{
	uint8 identity[PGR_IDENTITY_MAX];

	CHECK_OR_SAY(!pgr_file_exists("../state/" PGR_STORE_WORK), " after %s", story);
	CHECK_OR_SAY(pgr_identity_read(identity, sizeof(identity)) == 3, " after %s", story);
	put(PGR_IDENTITY_FILE, "own");
	is_as_it_should_be(story);
	HAS("pg_tblspc/1" IN_SPACE, "new");
	HAS("pg_tblspc/2" IN_SPACE, "new");
	HAS("../kept" IN_SPACE, "new");
	HAS("../new" IN_SPACE, "new");
	HAS("../dropped" IN_SPACE, "nothing");
	CHECK_OR_SAY(!pgr_file_exists("../dropped" OTHER_DATABASE), " after %s", story);
	HAS("../kept/of another server", "own");
	CHECK_OR_SAY(!pgr_file_exists("pg_tblspc/3") && !pgr_file_exists("../kept" COPY) && !pgr_file_exists("../new" COPY),
				 " after %s", story);
	CHECK_OR_SAY(!pgr_file_exists(PGR_REWIND_DIRECTORY) && !pgr_file_exists(PGR_CLONE_DIRECTORY), " after %s", story);
}

/* The second kill comes at another one of the first changes each time. */
static void
kill_at_each_change(const char *story, PgrWork work, bool wal_elsewhere, bool rewind_fails, bool fails)
{
	bool killed = true;
	int change;

	for (change = 0; killed && failures == 0; change++)
	{
		begin(work, wal_elsewhere);
		change_fails = fails;
		killed = is_killed(change);
		change_fails = false;
		clone_instead(rewind_fails);
		(void) is_killed(change * 7 % 150);
		clone_instead(false);
		(void) is_killed(-1);
		has_ended_well(story);
	}
	CHECK_OR_SAY(failures == 0 && change > 100, ": %s was killed before change %d", story, change - 1);
}

int
main(int argc, char **argv)
{
	static PgrWorkShared work;
	char data[MAXPGPATH];
	char problem[512];

	pgr_work = &work;
	snprintf(home, sizeof(home), "%s/killed", argv[1]);
	strlcpy(data, at_home("data"), sizeof(data));
	DataDir = data;
	if (mkdir(home, S_IRWXU) != 0 || !pgr_state_directory_open(at_home("state"), problem, sizeof(problem)))
		abort();
	kill_at_each_change("a rewind", PGR_WORK_REWIND, true, false, false);
	kill_at_each_change("a clone", PGR_WORK_CLONE, false, false, false);
	kill_at_each_change("a rewind that becomes a clone", PGR_WORK_REWIND, false, true, false);
	kill_at_each_change("a rewind on a failing disk", PGR_WORK_REWIND, false, false, true);
	kill_at_each_change("a clone on a failing disk", PGR_WORK_CLONE, true, false, true);
	CHECK_OR_SAY(java_has_collected, " in any attempt");
	return verdict("killed_test");
}
