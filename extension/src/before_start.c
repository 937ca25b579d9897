/*
 * before_start.c
 *		What happens before the server starts: it is made a standby's start, and
 *		ordered work is done.
 *
 * The postmaster itself only waits.  A helper in its own process group does
 * the work, a voter child keeps this node's vote alive, a third child looks
 * up names for it.
 */
#include "postgres.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "miscadmin.h"
#include "postmaster/postmaster.h"
#include "storage/ipc.h"
#include "storage/proc.h"

#include "assistant/assistant.h"
#include "base/clock.h"
#include "base/control_file.h"
#include "base/files.h"
#include "base/process.h"
#include "before_start.h"
#include "node/worker.h"
#include "peers/addresses.h"
#include "rejoin/former_primary.h"
#include "rejoin/job.h"
#include "rejoin/work.h"
#include "restart/loaded_files.h"
#include "restart/restart.h"
#include "restart/settings_for_restart.h"
#include "settings/settings.h"
#include "state/node_table.h"
#include "state/state_directory.h"
#include "wal/fork_segment.h"
#include "wal/minimal_level.h"
#include "wal/promotion_end.h"
#include "wal/standby_signal.h"
#include "wal/timeline_history.h"

#define WAIT_MS 200
#define REFORK_MS 1000
#define VOTER_END_MS 2000
#define EXTEND_MS 20000

/* Recovery may take minutes each time, and whoever repairs the cause waits for the next attempt. */
#define FAILED_STARTS_MAX 3
#define FIRST_PAUSE_S 10
#define PAUSE_LIMIT_S 640

typedef struct Child
{
	void (*run)(void);
	pid_t pid;
	int64 forked_ms;
} Child;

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

static Child children[CHILDREN] = {{run_helper}, {run_voter}, {run_resolver}};

/* What a process forked by _PG_init must not have from the postmaster. */
static void
become_child(pid_t parent, int death_signal)
{
	pgr_is_before_start = true;
	/* Of a server that has ended it points to nothing. */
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
	(void) setpgid(0, 0);
	pgr_job_main();
}

static void
run_voter(void)
{
	close(pgr_data_lock_fd);
	pgr_worker_voter_child_main();
}

static void
run_resolver(void)
{
	close(pgr_data_lock_fd);
	pgr_role_tell_before_start();
	pgr_resolver_loop();
}

static void
fork_child(Child *child)
{
	pid_t parent = getpid();

	fflush(NULL);
	child->forked_ms = pgr_now_ms();
	child->pid = fork();
	if (child->pid == 0)
	{
		/* The helper takes its programs along when it is told to end. */
		become_child(parent, child->run == run_helper ? SIGTERM : SIGKILL);
		child->run();
		_exit(1);
	}
	if (child->pid < 0)
		ereport(FATAL, (errmsg("pg_replica could not fork: %m")));
}

static void
signal_child(const Child *child, int signal_number)
{
	if (child->pid <= 0)
		return;
	/* The group exists as soon as the helper has made it, or it is alone. */
	if (child->run == run_helper)
		(void) kill(-child->pid, signal_number);
	(void) kill(child->pid, signal_number);
}

/* All must be gone before this process becomes a server, or ends. */
static void
end_children(void)
{
	int64 begun = pgr_now_ms();
	bool left = true;

	signal_child(&children[HELPER], SIGKILL);
	signal_child(&children[RESOLVER], SIGKILL);
	signal_child(&children[VOTER], SIGTERM);
	while (left)
	{
		left = false;
		for (int i = 0; i < CHILDREN; i++)
		{
			if (children[i].pid > 0 && waitpid(children[i].pid, NULL, WNOHANG) == children[i].pid)
				children[i].pid = 0;
			left = left || children[i].pid > 0;
		}
		if (pgr_now_ms() - begun > VOTER_END_MS)
			signal_child(&children[VOTER], SIGKILL);
		if (left)
			pg_usleep(5000);
	}
	pg_atomic_write_u32(&pgr_work->voter_pid, 0);
}

/* systemd waits for a start no longer than it is told to. */
static void
extend_systemd_timeout(void)
{
	static int64 told_ms = 0;
	const char *path = getenv("NOTIFY_SOCKET");
	struct sockaddr_un address;
	static const char text[] =
		"EXTEND_TIMEOUT_USEC=120000000\nSTATUS=pg_replica: not open yet, the server log says why";
	int fd;

	if (path == NULL || strlen(path) >= sizeof(address.sun_path) || strlen(path) < 2 ||
		pgr_now_ms() - told_ms < EXTEND_MS)
		return;
	told_ms = pgr_now_ms();
	memset(&address, 0, sizeof(address));
	address.sun_family = AF_UNIX;
	memcpy(address.sun_path, path, strlen(path));
	if (address.sun_path[0] == '@')
		address.sun_path[0] = '\0';
	fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return;
	(void) sendto(fd, text, sizeof(text) - 1, MSG_NOSIGNAL | MSG_DONTWAIT, (struct sockaddr *) &address,
				  offsetof(struct sockaddr_un, sun_path) + strlen(path));
	close(fd);
}

/* The helper has ended: 0 says that the work is done.  Those before "first" are not wanted. */
static bool
tend_children(int first)
{
	for (int i = first; i < CHILDREN; i++)
	{
		Child *child = &children[i];
		int status;

		if (child->pid > 0 && waitpid(child->pid, &status, WNOHANG) == child->pid)
		{
			/* What its programs left behind must not write on. */
			if (i == HELPER)
				(void) kill(-child->pid, SIGKILL);
			child->pid = 0;
			if (i == HELPER && WIFEXITED(status) && WEXITSTATUS(status) == 0)
				return true;
		}
		if (i == VOTER && !pgr_config.valid)
			continue;
		if (child->pid == 0 && (child->forked_ms == 0 || pgr_now_ms() - child->forked_ms > REFORK_MS))
			fork_child(child);
	}
	pg_atomic_write_u32(&pgr_work->voter_pid, children[VOTER].pid);
	extend_systemd_timeout();
	return false;
}

/*
 * Signals are blocked here, and stay so for the caller: none is lost.  (Since
 * 16 the postmaster has let them in.)  The operator's stop is answered at once;
 * the job file stays for the next start.
 */
static void
wait_with_children(int first, int64 until, bool (*is_over)(void))
{
	sigset_t awaited;
	struct timespec step = {0, WAIT_MS * 1000000L};

	sigemptyset(&awaited);
	sigaddset(&awaited, SIGTERM);
	sigaddset(&awaited, SIGINT);
	sigaddset(&awaited, SIGQUIT);
	sigaddset(&awaited, SIGCHLD);
	(void) sigprocmask(SIG_BLOCK, &awaited, NULL);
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
}

static bool
is_startable(void)
{
	char path[MAXPGPATH];

	return !pgr_loaded_file_is_gone(path, sizeof(path));
}

/*
 * As long as a file is gone from disk without which the server would not start,
 * it is waited for, and the node votes.
 */
static void
await_files(void)
{
	char path[MAXPGPATH];
	char why[PGR_FAILURE_SIZE];

	if (!pgr_loaded_file_is_gone(path, sizeof(path)))
		return;
	snprintf(why, sizeof(why), "the server waits for file \"%.300s\", which it needs to start", path);
	pgr_restart_failure_set(InvalidXLogRecPtr, why);
	ereport(
		LOG,
		(errmsg("pg_replica votes, and starts the server again when file \"%s\" is there", path),
		 errhint(
			 "Install its package again, or stop the server and take the library out of shared_preload_libraries.")));
	pgr_addresses_recall();
	wait_with_children(VOTER, PG_INT64_MAX, is_startable);
	pgr_restart_failure_set(InvalidXLogRecPtr, "");
}

static void
start_anew(void)
{
	/* A clone has written them for later starts, and this one goes on with what is in force here. */
	(void) pgr_wal_sizes_fit(XLOG_CONTROL_FILE);
	ereport(LOG, (errmsg("pg_replica has finished its work and starts the server")));
	pgr_restart_exec();
	ereport(FATAL, (errmsg("pg_replica leaves the server stopped"),
					errhint("Start it by hand; the work before the start is done.")));
}

static void
do_work(const PgrJob *job)
{
	ereport(LOG, (errmsg("pg_replica %s this node from node \"%s\" before the server starts",
						 job->work == PGR_WORK_REWIND ? "rewinds" : "clones",
						 job->standby[0] != '\0' ? job->standby : job->source),
				  job->why[0] != '\0' ? errdetail("%s", job->why) : 0));
	pg_atomic_write_u32(&pgr_work->work, job->work);
	pgr_order_note_pending(job->work);
	/* The helper asks another server at once. */
	pgr_addresses_recall();
	wait_with_children(HELPER, PG_INT64_MAX, NULL);
	start_anew();
}

/*
 * A server that ended as a primary: replay of what the cluster went on without
 * could only be undone by a rewind.
 */
static void
learn_fork(void)
{
	PgrWorkShared *work = pgr_work;
	TimeLineID ended_on = pgr_config.valid && pgr_config.n_nodes > 1 ? pgr_ended_as_primary() : 0;
	sigset_t before;

	if (ended_on == 0)
		return;
	pg_atomic_write_u64(&work->waits_since_ms, (uint64) pgr_now_ms());
	pg_atomic_write_u32(&work->ended_on, ended_on);
	pgr_addresses_recall();
	(void) sigprocmask(SIG_SETMASK, NULL, &before);
	wait_with_children(HELPER, PG_INT64_MAX, NULL);
	if (pg_atomic_read_u32(&work->work) != PGR_WORK_NONE)
		start_anew();
	(void) sigprocmask(SIG_SETMASK, &before, NULL);
	pg_atomic_write_u32(&work->ended_on, 0);
}

/* A node is never born a primary: only an election makes it one. */
static void
assert_standby(void)
{
	ControlFileData control;
	int removed, completed;

	if (!pgr_standby_signal_ensure(pgr_file_exists(PGR_IDENTITY_FILE)))
		ereport(FATAL,
				(errcode_for_file_access(), errmsg("pg_replica could not create file \"%s\": %m", STANDBY_SIGNAL_FILE),
				 errdetail("Without it the server would start as a primary that nobody elected.")));
	if (!pgr_file_exists(BACKUP_LABEL_FILE) && pgr_control_read(XLOG_CONTROL_FILE, &control) &&
		pgr_unreachable_histories_remove(&control) > 0)
		ereport(
			LOG,
			(errmsg("pg_replica removed the histories of newer timelines, which this node's data cannot reach"),
			 errdetail("Its WAL goes on behind the point where they began. The primary has it rewound if necessary.")));
	removed = pgr_history_remove_placeholders();
	if (removed > 0)
		ereport(LOG, (errmsg("pg_replica removed %d placeholders of timelines that were never used", removed)));
	completed = pgr_segments_complete();
	if (completed > 0)
		ereport(LOG, (errmsg("pg_replica completed %d WAL segments from those of older timelines", completed)));
}

/* Damaged data, or a full disk, costs the node its server, not its vote. */
static void
pause_after_failures(void)
{
	int pause = FIRST_PAUSE_S;
	sigset_t before;

	if (pgr_failed_starts < FAILED_STARTS_MAX || !pgr_start_pauses)
		return;
	for (int i = FAILED_STARTS_MAX; i < pgr_failed_starts && pause < PAUSE_LIMIT_S; i++)
		pause *= 2;
	ereport(LOG,
			(errmsg("pg_replica starts the server again in %d s, and votes until then: %d starts in a row have failed",
					pause, pgr_failed_starts),
			 errhint("The messages above say why. Only if this data is damaged and another node is primary: stop the "
					 "server, put the data directory aside, run initdb, copy the *.conf files of the old data "
					 "directory to the new one, and start the server; the node is cloned from there.")));
	pgr_addresses_recall();
	(void) sigprocmask(SIG_SETMASK, NULL, &before);
	wait_with_children(VOTER, pgr_now_ms() + pause * INT64CONST(1000), NULL);
	(void) sigprocmask(SIG_SETMASK, &before, NULL);
}

void
pgr_before_start_run(void)
{
	PgrJob job;
	bool found = false;
	char problem[512];

	pgr_restart_before_exec = await_files;
	pgr_data_lock();
	/* "pg_ctl restart" repeats what a restart in place has added. */
	if (pgr_restart_has_added() && getenv(PGR_LOCK_VARIABLE) == NULL)
		pgr_restart_exec_anew();
	/* a directory that a mistaken setting names is not made */
	if (!pgr_config.valid && !pgr_file_exists(pgr_state_dir))
		ereport(LOG, (errmsg("pg_replica has no state directory \"%s\"", pgr_state_dir)));
	else if (!pgr_state_directory_open(pgr_state_dir, problem, sizeof(problem)))
	{
		if (!pgr_file_exists(PGR_FIRST_DATABASE))
			ereport(FATAL, (errmsg("pg_replica cannot go on with the work on this data directory: %s", problem),
							errhint("Make the state directory accessible again.")));
		ereport(LOG, (errmsg("pg_replica cannot use its state directory: %s", problem)));
	}
	else if (!pgr_job_file_read(&job, &found, problem, sizeof(problem)))
		ereport(FATAL, (errmsg("pg_replica cannot tell whether work on this data directory is unfinished: %s", problem),
						errhint("Mend or remove the file; without it a rewind or clone is not finished, and the server "
								"must not use data that is half replaced.")));
	pgr_nodes_recall();
	if (found)
	{
		if (strcmp(job.node, pgr_node_name) != 0)
			ereport(FATAL, (errmsg("the state directory \"%s\" belongs to node \"%s\", and this is node \"%s\"",
								   pgr_state_dir, job.node, pgr_node_name),
							errhint("Give each node a state directory of its own.")));
		do_work(&job);
	}
	if (pgr_promotion_end_forget())
		pgr_restart_exec();
	learn_fork();
	if (pgr_minimal_level_leave())
		pgr_restart_exec();
	pause_after_failures();
	pgr_label_look();
	assert_standby();

	/*
	 * What keeps a server from starting that ran before, such as a renewed
	 * certificate that is not to be read, is for an operator to mend, and the
	 * node votes until then.
	 */
	if (getenv(PGR_LOCK_VARIABLE) != NULL)
		pgr_restart_note_began();
}
