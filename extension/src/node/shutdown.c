/*
 * node/shutdown.c
 *		A primary hands over during its shutdown (decision 40).
 *
 * Postgres writes the shutdown checkpoint only when all background workers have ended.  So the node worker stays while
 * the sessions end and the successor takes over, and the checkpoint comes afterwards.  Where the core wants the
 * successor to have that checkpoint, too, the worker leaves at once.
 *
 * The voting loop then goes on in a fork of the node worker, the "last voter".  Postgres does not know that process;
 * the postmaster waits for it at its very end (restart/restart.c).
 */
#include "postgres.h"
#include "base/compat.h"

#include <signal.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "miscadmin.h"
#include "replication/walsender.h"
#include "replication/walsender_private.h"
#include "storage/ipc.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "storage/standby.h"
#include "utils/wait_event.h"

#include "base/clock.h"
#include "base/control_file.h"
#include "base/files.h"
#include "base/text.h"
#include "fence/sync_readers.h"
#include "node/shutdown.h"
#include "rejoin/late_checkpoint.h"
#include "restart/restart.h"
#include "state/wake.h"
#include "wal/archive_status.h"
#include "wal/wal_position.h"

/* Writes pause while the shutdown waits for a WAL sender, such as one whose subscriber confirms nothing. */
#define SENDER_PATIENCE_MS 200

/* After an archive command has ended, the archiver notes that and leaves. */
#define ARCHIVER_LEAVES_MS 1000

bool pgr_is_last_voter = false;

static struct
{
	bool begun;
	bool whole;			 /* the successor is to get the shutdown checkpoint */
	bool worker_is_told; /* so all other processes are told to end, too */
	bool is_sealed;
	bool over;
	PgrHandedOver at; /* without "whole"; zeros until the successor has confirmed it */
	WalSnd *sender;	  /* to the successor; NULL: there is none */
	pid_t sender_pid;
	int64 told_ms;		/* since when the core knows whether the successor has all WAL */
	int64 stopping_ms;	/* since when the WAL senders are waited for */
	int64 archiving_ms; /* when an archive command was last seen to run */
	int last_turns;		/* of the voting loop, after the server has ended */
} down;

typedef struct Sender
{
	pid_t pid; /* 0: it has ended, and "flushed" is its last word */
	bool stops;
	XLogRecPtr sent;
	XLogRecPtr flushed;
} Sender;

static Sender
look_at(WalSnd *sender)
{
	Sender seen;

	SpinLockAcquire(&sender->mutex);
	seen = (Sender){sender->pid, sender->state == WALSNDSTATE_STOPPING, sender->sentPtr, sender->flush};
	SpinLockRelease(&sender->mutex);
	return seen;
}

void
pgr_shutdown_begin(const char *receiver, bool whole)
{
	down.begun = true;
	down.whole = whole;
	for (int i = 0; i < max_wal_senders; i++)
	{
		Sender seen = look_at(&WalSndCtl->walsnds[i]);
		const PgrSyncReader *reader = seen.pid == 0 ? NULL : pgr_sync_reader_of(seen.pid);

		/* The sender of a connection that was lost may still be there. */
		if (reader != NULL && strcmp(reader->name, receiver) == 0 &&
			(down.sender == NULL || seen.flushed > look_at(down.sender).flushed))
		{
			down.sender = &WalSndCtl->walsnds[i];
			down.sender_pid = seen.pid;
		}
	}
}

bool
pgr_shutdown_has_begun(void)
{
	return down.begun;
}

bool
pgr_shutdown_hands_over(void)
{
	return down.begun && !down.over;
}

bool
pgr_shutdown_is_awaited(void)
{
	return pgr_shutdown_hands_over() && down.told_ms == 0;
}

void
pgr_shutdown_handed_over(bool is_replaced)
{
	if (!pgr_shutdown_hands_over())
		return;
	down.over = true;
	/* If nobody has taken over, the cluster may need this node, and without a replay. */
	if (!is_replaced)
		down.at = (PgrHandedOver){0};
	if (down.at.end != InvalidXLogRecPtr)
		pgr_late_checkpoint_expect(&down.at);
}

XLogRecPtr
pgr_shutdown_wal_limit(void)
{
	return down.at.end != InvalidXLogRecPtr ? down.at.end : PG_UINT64_MAX;
}

typedef enum Senders
{
	ALL,
	OTHERS, /* than the successor's */
	LATE	/* others that have WAL left to send, or may write some, as a logical one does when it prunes a catalog */
} Senders;

/* Returns whether there is any.  The readers of those that get SIGTERM go on at the next primary. */
static bool
signal_senders(Senders which, int signal_number)
{
	bool found = false;

	for (int i = 0; i < max_wal_senders; i++)
	{
		Sender seen = look_at(&WalSndCtl->walsnds[i]);
		bool is_late = !seen.stops || (!down.whole && seen.sent < pgr_wal_written());

		if (seen.pid == 0 || (which != ALL && seen.pid == down.sender_pid) || (which == LATE && !is_late))
			continue;
		found = true;
		(void) kill(seen.pid, signal_number);
	}
	return found;
}

static bool
checkpoint_is_written(void)
{
	ControlFileData control;

	return pgr_control_read(XLOG_CONTROL_FILE, &control) && control.state == DB_SHUTDOWNED;
}

/* A checkpoint that comes now lies past the fork, and a standby outside of the cluster could not go on from there. */
void
pgr_shutdown_sealed(void)
{
	down.is_sealed = down.begun;
	if (down.begun && !checkpoint_is_written())
		(void) signal_senders(ALL, SIGTERM);
}

XLogRecPtr
pgr_shutdown_received(void)
{
	Sender seen = pgr_shutdown_is_awaited() && down.sender != NULL ? look_at(down.sender) : (Sender){0};

	return seen.flushed;
}

/* Whoever can read a table can write WAL, so the launchers count, too.  The last places are the WAL senders'. */
static bool
writers_remain(void)
{
	for (int i = 0; i < MaxBackends - max_wal_senders; i++)
	{
		PGPROC *proc = &ProcGlobal->allProcs[i];
		pid_t pid = proc->procLatch.owner_pid;

		if (pid != 0 && BackendPidGetProc(pid) == proc)
			return true;
	}
	return false;
}

/*
 * Does what the checkpointer would do before its checkpoint, until the successor has all WAL.  A running checkpoint may
 * add its records at any time.  So the other readers are ended first, and none of them has more than the successor.
 */
static bool
gets_final_wal(Sender successor)
{
	ControlFileData control;
	PgrHandedOver at;

	if (!down.worker_is_told || writers_remain())
		return false;
	/* The assistant and the WAL writer have left. */
	XLogFlush(pgr_wal_written());
	if (!successor.stops)
		WalSndInitStopping();
	if (signal_senders(LATE, 0) || successor.flushed < pgr_wal_written() || signal_senders(OTHERS, SIGTERM) ||
		!pgr_control_read(XLOG_CONTROL_FILE, &control))
		return false;
	at.checkpoint = control.checkPoint;
	at.end = GetFlushRecPtr(&at.timeline);
	if (successor.flushed < pgr_wal_written())
		return false;
	down.at = at;
	return true;
}

bool
pgr_shutdown_has_news(bool *confirmed)
{
	Sender seen = {0};

	if (!pgr_shutdown_is_awaited())
		return false;
	if (down.sender != NULL)
		seen = look_at(down.sender);
	/* In this order: a sender ends only after the checkpoint, and no WAL follows that. */
	*confirmed = down.whole ? checkpoint_is_written() && seen.flushed >= GetFlushRecPtr(NULL) : gets_final_wal(seen);
	if (*confirmed || down.sender == NULL || seen.pid != down.sender_pid)
		down.told_ms = pgr_now_ms();
	else if (seen.stops && down.stopping_ms == 0)
		down.stopping_ms = pgr_now_ms();
	else if (seen.stops && pgr_now_ms() - down.stopping_ms >= SENDER_PATIENCE_MS)
		(void) signal_senders(LATE, SIGTERM);
	return down.told_ms != 0;
}

/*
 * The shutdown would fill the segment in which the successor took over, and offer it to the archiver.  A standby that
 * reads the archive would replay that past the fork.  So this process fills it first, and does not offer it.
 */
static void
keep_fork_from_archive(void)
{
	pid_t idle_archiver = pgr_archiver_waiting_for(WAIT_EVENT_ARCHIVER_MAIN);
	int mode = XLogArchiveMode;
	char name[MAXFNAMELEN];

	XLogArchiveMode = ARCHIVE_MODE_OFF;
	(void) LogStandbySnapshot(); /* an empty segment would stay open */
	(void) RequestXLogSwitch(false);
	XLogArchiveMode = mode;
	XLogFileName(name, down.at.timeline, down.at.end / wal_segment_size, wal_segment_size);
	/* archive_timeout may have been quicker. */
	if (!pgr_file_exists(pgr_archive_status_path(name, PGR_DONE)))
		(void) pgr_archive_status_set(name, PGR_INHERITED);
	/* A running checkpoint begins one more segment.  No restore reads that, but it would only take room. */
	if (idle_archiver != 0 && pgr_archive_status_first(PGR_READY) == 0)
		(void) kill(idle_archiver, SIGTERM);
}

static void
fork_last_voter(void)
{
	static const int ignored[] = {SIGTERM, SIGINT, SIGQUIT, SIGHUP, SIGUSR1, SIGUSR2, SIGALRM};
	sigset_t all, before;
	pid_t pid;

	/* The postmaster signals the worker's group, too.  Since 17 Postgres's handlers end a fork that they run in. */
	sigfillset(&all);
	(void) sigprocmask(SIG_BLOCK, &all, &before);
	fflush(NULL);
	pid = fork();
	if (pid < 0)
		ereport(LOG, (errmsg("pg_replica could not fork to finish the switchover: %m"),
					  errdetail("The other nodes elect the next primary.")));
	else if (pid > 0)
		pg_atomic_write_u32(&pgr_restart->last_voter, pid);
	if (pid != 0)
		proc_exit(1);

	/* The worker's place in shared memory is not this process's.  It learns of a stop from pgr_restart. */
	pgr_is_last_voter = true;
	on_exit_reset();
	MyProcPid = getpid();
	MyProc = NULL;
	pgstat_reset_wait_event_storage();
	for (size_t i = 0; i < lengthof(ignored); i++)
		(void) signal(ignored[i], SIG_IGN);
	(void) sigprocmask(SIG_SETMASK, &before, NULL);
}

/* If the successor has died, the next election should find this server started again. */
static bool
may_be_taken_over_soon(void)
{
	return down.told_ms == 0 ||
		   (down.at.end != InvalidXLogRecPtr && (down.is_sealed || pgr_now_ms() - down.told_ms < pgr_election_timeout));
}

void
pgr_shutdown_worker_is_told(void)
{
	down.worker_is_told = true;
	if (!down.whole && !down.over && may_be_taken_over_soon())
		return;
	if (down.over && down.at.end != InvalidXLogRecPtr && XLogArchivingActive())
		keep_fork_from_archive();
	fork_last_voter();
}

/*
 * The cluster misses a standby while a restart lasts.  So that waits for no reader, and after a while only for the
 * file that is being archived; the server archives the others as a standby.
 */
static void
hasten_restart(void)
{
	int64 now = pgr_now_ms();
	pid_t archiver = pgr_archiver_waiting_for(WAIT_EVENT_ARCHIVE_COMMAND);

	(void) signal_senders(ALL, SIGTERM);
	if (archiver != 0)
		down.archiving_ms = now;
	if (now - (int64) pg_atomic_read_u64(&pgr_restart->requested_ms) < PGR_FAST_LIMIT_MS)
		return;
	/* At SIGTERM the archiver lets its command end, and begins no other. */
	if (archiver != 0)
		(void) kill(archiver, SIGTERM);
	else if (now - down.archiving_ms >= ARCHIVER_LEAVES_MS)
		(void) pgr_restart_request(PGR_RESTART_IMMEDIATE);
}

bool
pgr_shutdown_goes_on(void)
{
	if (pg_atomic_read_u32(&pgr_restart->operator_stop) == SIGQUIT ||
		pg_atomic_read_u32(&pgr_restart->mode) == PGR_RESTART_IMMEDIATE)
		return false;
	if (!down.over)
		return true;
	/* The next primary archives what this server's archiver has left, and one more turn tells it what that is. */
	if (pg_atomic_read_u32(&pgr_restart->has_ended) != 0)
	{
		pgr_worker_wake();
		return XLogArchivingActive() && down.last_turns++ == 0;
	}
	if (pgr_restart_is_under_way())
		hasten_restart();
	return pgr_restart_is_under_way() || XLogArchivingActive();
}

void
pgr_shutdown_end_last_voter(void)
{
	pg_atomic_write_u32(&pgr_restart->last_voter_left, 1);
	/* A postmaster with process ID 1 inherits this process, and takes most other statuses for a crash. */
	_exit(0);
}
