/*
 * promote_test.c
 *		A promotion is asked for without a wait that the watchdog takes for a
 *		stuck loop, and happens with the number that was reserved or not at all.
 *
 * A plain program: it has node/actions.c and pg_replica.c inside, is told what the core
 * would say, and plays a standby on timeline 2.  See run.sh beside it.
 */
#include "../src/node/actions.c"
#include "../src/pg_replica.c"

#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "replication/walreceiver.h"
#include "storage/ipc.h"

#include "check.h"
#include "base/files.h"
#include "wal/fork_segment.h"

#define CHECK(condition) CHECK_OR_SAY(condition, "%s", "")

/* Stand-ins for the rest of the host and for the server. */
static PgrWorkerShared worker;
PgrFenceShared *pgr_fence = &(PgrFenceShared){0};
PgrRestartShared *pgr_restart = &(PgrRestartShared){0};
bool pgr_is_before_start = false;
bool IsUnderPostmaster = false;
pid_t PostmasterPid;
WalRcvData *WalRcv = NULL;

void *
pgr_shared_part(size_t size)
{
	return calloc(1, size);
}
int
s_lock(volatile slock_t *lock, const char *file, int line, const char *func)
{
	abort();
}
bool
RecoveryInProgress(void)
{
	return true;
}
bool
PromoteIsTriggered(void)
{
	return false;
}
XLogRecPtr
GetWalRcvFlushRecPtr(XLogRecPtr *start, TimeLineID *timeline)
{
	return InvalidXLogRecPtr;
}
void
WalRcvForceReply(void)
{
}
int
pgr_segments_complete(void)
{
	return 0;
}
int
pgr_conninfo_limit_ms(void)
{
	return 5000;
}
void
pgr_hold_end(void)
{
}
void
pgr_replay_tend(bool gate_open, bool streams)
{
}
void
pgr_finding_set(PgrFinding which, const char *text)
{
}
void
pgr_recovery_allow_timeline(uint32 timeline)
{
}
void
pgr_fence_reset(void)
{
}
void
pgr_sync_reset(void)
{
}
int
pgr_node_number(const char *name)
{
	return 1;
}
void
pgr_other_init(void)
{
}
void
pgr_outsiders_init(void)
{
}
void
pgr_archiver_make_way(void)
{
}
void
pgr_before_start_recovery(int code, Datum argument)
{
}
void
on_shmem_exit(pg_on_exit_callback function, Datum argument)
{
}
void
pgr_opening_hold_logins(bool hold)
{
}

void
pgr_other_follow(bool follows)
{
}
bool
pgr_restored_note_promotion(TimeLineID timeline)
{
	abort();
}
bool
pgr_is_other_cluster(const char *name)
{
	return strcmp(name, PGR_OTHER_CLUSTER) == 0;
}

/* Its history, which has left this server's at timeline 2. */
int
pgr_other_line(TimeLineID line[PGR_OTHER_STEPS])
{
	line[0] = 2;
	line[1] = 14;
	return 2;
}

XLogRecPtr
GetXLogReplayRecPtr(TimeLineID *timeline)
{
	*timeline = 2;
	return 1000;
}

/* run.sh puts this in the place of libc's. */
static int syncs = 0;
static int unannounced = 0;
static int too_early = 0;

int
__wrap_fsync(int fd)
{
	syncs++;
	if (pg_atomic_read_u32(&worker.storing) == 0)
		unannounced++;
	if (pgr_file_exists(PROMOTE_SIGNAL_FILE))
		too_early++;
	return 0;
}

static int orders = 0;

/* The postmaster looks for the file at every signal. */
static void
on_signal(int signal_number)
{
	if (pgr_file_exists(PROMOTE_SIGNAL_FILE))
		orders++;
}

static void
ask_for_promotion(TimeLineID timeline, int new_placeholders)
{
	static PgrLoop loop;
	PgrPromoteAction action = {.timeline = timeline};

	orders = syncs = unannounced = too_early = 0;
	promote(&loop, &action);
	CHECK_OR_SAY(loop.n_answers == 0, ": %s", loop.answers[0].detail);
	CHECK(orders == 1);
	/* Each placeholder and its directory; nothing else needs to outlive this server. */
	CHECK_OR_SAY(syncs == 2 * new_placeholders, ": %d", syncs);
	CHECK_OR_SAY(unannounced == 0, ": %d waits that the watchdog is not told of", unannounced);
	CHECK_OR_SAY(too_early == 0, ": an earlier order is there while placeholders are missing");
	CHECK(pg_atomic_read_u32(&worker.storing) == 0);
}

static void
follow_another(void)
{
	static PgrLoop loop;
	PgrFollowAction action = {.upstream = "n2", .timeline = 6};

	follow(&loop, &action);
	CHECK(pgr_gate_is_open());
	CHECK(!pgr_file_exists(PROMOTE_SIGNAL_FILE));
}

static void
write_history(const char *path)
{
	static const char text[] = "2\t0/5000000\tno recovery target specified\n";

	CHECK(pgr_file_write(path, text, strlen(text)));
}

/* The startup process would wait for timeline 9, of which it has heard, for ever. */
static void
follow_other_cluster(void)
{
	static PgrLoop loop = {.seen.timeline = 2};
	PgrFollowAction action = {.upstream = PGR_OTHER_CLUSTER, .timeline = 14};

	write_history(XLOGDIR "/00000009.history");
	write_history(XLOGDIR "/0000000E.history");
	syncs = unannounced = 0;
	follow(&loop, &action);
	CHECK(loop.restart == PGR_RESTART_FAST);
	CHECK(!pgr_file_exists(XLOGDIR "/00000009.history"));
	CHECK(pgr_file_exists(XLOGDIR "/0000000E.history"));
	loop.restart = PGR_RESTART_NONE;
	follow(&loop, &action);
	CHECK(loop.restart == PGR_RESTART_NONE);
	CHECK(pgr_gate_is_open());
	CHECK(syncs == 1 && unannounced == 0);
	syncs = 0;
	CHECK(unlink(XLOGDIR "/0000000E.history") == 0);
}

/* The startup process would name timeline 3 as the parent of the new one, and that began behind the end of WAL. */
static void
ask_while_waiting_for_lost_timeline(void)
{
	static PgrLoop loop = {.seen.timeline = 2};
	PgrPromoteAction action = {.timeline = 7};

	write_history(XLOGDIR "/00000003.history");
	orders = 0;
	promote(&loop, &action);
	CHECK(loop.restart == PGR_RESTART_NONE && loop.n_answers == 1);
	CHECK(pgr_file_exists(XLOGDIR "/00000003.history"));
	/* WAL that may still be replayed would be lost with the history. */
	loop.seen.end_of_wal_proven = true;
	promote(&loop, &action);
	CHECK(loop.restart == PGR_RESTART_FAST && loop.n_answers == 1);
	CHECK(orders == 0);
	CHECK(!pgr_file_exists(XLOGDIR "/00000003.history"));
}

int
main(int argc, char **argv)
{
	pgr_worker = &worker;
	if (argc != 2 || chdir(argv[1]) != 0 || mkdir("promoted", S_IRWXU) != 0 || chdir("promoted") != 0 ||
		mkdir(XLOGDIR, S_IRWXU) != 0)
		return 2;
	PostmasterPid = getpid();
	(void) signal(SIGUSR1, on_signal);
	pgr_gate_init();

	ask_for_promotion(5, 2);
	ask_for_promotion(7, 2);
	follow_another();
	follow_other_cluster();
	ask_while_waiting_for_lost_timeline();

	/* A crash restart inside the postmaster takes the placeholders away. */
	ask_for_promotion(7, 1);
	shmem_startup();
	CHECK(!pgr_file_exists(PROMOTE_SIGNAL_FILE));
	CHECK(!pgr_file_exists(XLOGDIR "/00000003.history"));

	return verdict("promote_test");
}
