/*
 * assistant/assistant.c
 *		The worker for what may take long.
 */
#include "postgres.h"
#include "base/compat.h"

#include <signal.h>
#include <sys/wait.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "postmaster/bgwriter.h"
#include "postmaster/interrupt.h"
#include "storage/dsm.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "storage/pg_shmem.h"
#include "storage/proc.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"

#include "assistant/archive_backlog.h"
#include "assistant/assistant.h"
#include "assistant/wal_room.h"
#include "base/clock.h"
#include "base/files.h"
#include "base/guard.h"
#include "base/process.h"
#include "peers/addresses.h"
#include "peers/other_cluster.h"
#include "restart/files_for_restart.h"
#include "restart/libraries_for_restart.h"
#include "restart/restart.h"
#include "restart/settings_for_restart.h"
#include "settings/settings.h"
#include "state/machine_crash.h"
#include "state/shared_memory.h"
#include "state/wake.h"
#include "wal/standby_signal.h"
#include "wal/wal_position.h"

/* It is woken for its tasks, and by children that end; these are for what nobody tells it. */
#define TURN_MS 5000
#define TURN_WITH_COMMAND_MS 1000
#define TURN_UNTIL_READY_MS 200
#define REFORK_MS 1000
#define CHECKPOINT_AGAIN_MS 60000
#define CHECKPOINT_TURN_MS 20

typedef struct Chore
{
	void (*loop)(void);
	pid_t pid;
	int64 forked_ms;
} Chore;

static Chore chores[] = {{pgr_resolver_loop, 0, 0}, {pgr_probe_loop, 0, 0}, {pgr_other_loop, 0, 0}};

void
pgr_assistant_checkpoint(void)
{
	PgrAssistantShared *shared = pgr_assistant;

	SpinLockAcquire(&shared->mutex);
	shared->checkpoint.asked++;
	SpinLockRelease(&shared->mutex);
	pgr_assistant_wake();
}

void
pgr_assistant_flush(void)
{
	pg_atomic_write_u32(&pgr_assistant->flush_asked, 1);
	pgr_assistant_wake();
}

void
pgr_assistant_slots(const PgrSlotWish *wishes, int n, uint32 majority)
{
	PgrAssistantShared *shared = pgr_assistant;

	SpinLockAcquire(&shared->mutex);
	shared->n_wishes = Min(n, PGR_SLOT_WISHES);
	memcpy(shared->wishes, wishes, shared->n_wishes * sizeof(PgrSlotWish));
	shared->majority = majority;
	shared->slots.asked++;
	SpinLockRelease(&shared->mutex);
	pgr_assistant_wake();
}

void
pgr_assistant_copy_slots(const PgrSlotWish *wishes, int n)
{
	PgrAssistantShared *shared = pgr_assistant;

	SpinLockAcquire(&shared->mutex);
	shared->n_copies = Min(n, PGR_COPIED_SLOTS);
	memcpy(shared->copies, wishes, shared->n_copies * sizeof(PgrSlotWish));
	shared->copies_asked = true;
	SpinLockRelease(&shared->mutex);
	pgr_assistant_wake();
}

static bool
collect(PgrTaskCell *cell, PgrTask task, PgrTaskResult *out)
{
	if (cell->answered == cell->collected)
		return false;
	cell->collected = cell->answered;
	out->task = task;
	out->ok = cell->ok;
	memcpy(out->detail, cell->detail, sizeof(out->detail));
	return true;
}

bool
pgr_assistant_result(PgrTaskResult *out)
{
	PgrAssistantShared *shared = pgr_assistant;
	bool found;

	SpinLockAcquire(&shared->mutex);
	found = collect(&shared->checkpoint, PGR_TASK_CHECKPOINT, out) || collect(&shared->slots, PGR_TASK_SLOTS, out) ||
			collect(&shared->sync, PGR_TASK_SYNC, out);
	SpinLockRelease(&shared->mutex);
	return found;
}

/* A child without anything of Postgres but our own mapping. */
static void
fork_chore(Chore *chore)
{
	pid_t parent = MyProcPid;

	chore->forked_ms = pgr_now_ms();
	chore->pid = fork();
	if (chore->pid != 0)
		return;
	pgr_child_begins(parent, SIGKILL);
	dsm_detach_all();
	PGSharedMemoryDetach();
	/* Nobody waits for the end of this one, which on a slow disk comes after the postmaster's. */
	(void) close(pgr_data_lock_fd);
	chore->loop();
}

/* False: one does not run, and is to be forked again soon. */
static bool
tend_chores(void)
{
	bool all_run = true;

	for (size_t i = 0; i < lengthof(chores); i++)
	{
		Chore *chore = &chores[i];

		if (chore->pid > 0 && waitpid(chore->pid, NULL, WNOHANG) == chore->pid)
			chore->pid = 0;
		if (chore->loop == pgr_other_loop && pgr_other_cluster[0] == '\0')
			continue;
		if (chore->pid <= 0 && (chore->forked_ms == 0 || pgr_now_ms() - chore->forked_ms >= REFORK_MS))
			fork_chore(chore);
		all_run = all_run && chore->pid > 0;
	}
	return all_run;
}

/*
 * A checkpoint is not waited for here: it may take long, and the settings file
 * must not wait with it.  It is done when pg_control names one that began
 * after it was asked for.
 */
static struct
{
	bool under_way;
	XLogRecPtr begins_after;
	int64 asked_ms;
} checkpoint;

static void
request_checkpoint(void *argument)
{
	RequestCheckpoint(CHECKPOINT_IMMEDIATE | CHECKPOINT_FORCE);
}

static bool
checkpoint_is_done(void)
{
	XLogRecPtr redo;
	TimeLineID timeline;

	GetOldestRestartPoint(&redo, &timeline);
	return redo >= checkpoint.begins_after;
}

static void
answer(PgrTaskCell *cell, uint64 request, bool ok, const char *detail)
{
	SpinLockAcquire(&pgr_assistant->mutex);
	cell->answered = request;
	cell->ok = ok;
	strlcpy(cell->detail, detail, sizeof(cell->detail));
	SpinLockRelease(&pgr_assistant->mutex);
	pgr_worker_wake();
}

void
pgr_assistant_sync_failed(const char *detail)
{
	PgrAssistantShared *shared = pgr_assistant;

	SpinLockAcquire(&shared->mutex);
	shared->sync.asked++;
	SpinLockRelease(&shared->mutex);
	answer(&shared->sync, shared->sync.asked, false, detail);
}

/* A file of the state directory that nobody waits for; one too large is the core's mistake. */
void
pgr_assistant_store(const char *name, const void *content, uint32 length)
{
	PgrAssistantShared *shared = pgr_assistant;

	Assert(length > 0 && length <= PGR_LATER_FILE_SIZE);
	SpinLockAcquire(&shared->mutex);
	strlcpy(shared->file_name, name, sizeof(shared->file_name));
	memcpy(shared->file_content, content, Min(length, PGR_LATER_FILE_SIZE));
	shared->file_length = Min(length, PGR_LATER_FILE_SIZE);
	SpinLockRelease(&shared->mutex);
	pgr_assistant_wake();
}

static void
store_file(void)
{
	PgrAssistantShared *shared = pgr_assistant;
	char name[PGR_NAME_SIZE];
	uint8 content[PGR_LATER_FILE_SIZE];
	char path[MAXPGPATH];
	uint32 length;

	SpinLockAcquire(&shared->mutex);
	length = shared->file_length;
	strlcpy(name, shared->file_name, sizeof(name));
	memcpy(content, shared->file_content, sizeof(content));
	shared->file_length = 0;
	SpinLockRelease(&shared->mutex);
	if (length == 0)
		return;
	snprintf(path, sizeof(path), "%s/%s", pgr_state_dir, name);
	if (!pgr_file_write(path, content, length))
		ereport(LOG, (errcode_for_file_access(), errmsg("pg_replica could not write \"%s\": %m", path)));
}

static void
tend_slots(void)
{
	PgrAssistantShared *shared = pgr_assistant;
	static PgrSlotWish wishes[PGR_SLOT_WISHES];
	char detail[PGR_TASK_DETAIL_SIZE];
	uint64 slots;
	int n;
	bool ok;

	SpinLockAcquire(&shared->mutex);
	slots = shared->slots.asked != shared->slots.answered ? shared->slots.asked : 0;
	n = shared->n_wishes;
	memcpy(wishes, shared->wishes, sizeof(wishes));
	SpinLockRelease(&shared->mutex);
	if (slots != 0)
	{
		/* Before recovery begins, the slots on disk are not read yet. */
		ok = !RecoveryInProgress() || !XLogRecPtrIsInvalid(GetXLogReplayRecPtr(NULL));
		if (ok)
			ok = pgr_slots_arrange(wishes, n, detail, sizeof(detail));
		else
			strlcpy(detail, "the server is only starting", sizeof(detail));
		answer(&shared->slots, slots, ok, detail);
	}
}

static void
flush_wal(void *argument)
{
	if (!RecoveryInProgress())
		XLogFlush(pgr_wal_written());
}

/* The WAL writer would take up to twice its wal_writer_delay. */
static void
tend_flush(void)
{
	char error[PGR_TASK_DETAIL_SIZE];

	if (pg_atomic_exchange_u32(&pgr_assistant->flush_asked, 0) == 0)
		return;
	if (!pgr_guarded(flush_wal, NULL, error, sizeof(error)))
		ereport(LOG, (errmsg("pg_replica could not flush the WAL: %s", error)));
	pgr_worker_wake();
}

/* One that failed is asked for again; the next one that succeeds will do. */
static void
tend_checkpoint(void)
{
	PgrTaskCell *cell = &pgr_assistant->checkpoint;
	char detail[PGR_TASK_DETAIL_SIZE];
	uint64 asked;

	SpinLockAcquire(&pgr_assistant->mutex);
	asked = cell->asked != cell->answered ? cell->asked : 0;
	SpinLockRelease(&pgr_assistant->mutex);
	if (asked == 0)
		return;
	if (RecoveryInProgress())
	{
		answer(cell, asked, false, "the server is a standby");
		return;
	}
	if (!checkpoint.under_way)
		checkpoint.begins_after = GetFlushRecPtr(NULL);
	if (!checkpoint.under_way || pgr_now_ms() - checkpoint.asked_ms >= CHECKPOINT_AGAIN_MS)
	{
		checkpoint.asked_ms = pgr_now_ms();
		checkpoint.under_way = pgr_guarded(request_checkpoint, NULL, detail, sizeof(detail));
		if (!checkpoint.under_way)
		{
			answer(cell, asked, false, detail);
			return;
		}
	}
	if (!checkpoint_is_done())
		return;
	checkpoint.under_way = false;
	answer(cell, asked, true, "");
}

static void
forget_assistant(int code, Datum argument)
{
	pg_atomic_write_u32(&pgr_assistant->proc_index, 0);
}

/* SIGCHLD: a chore, or a command that was waited for. */
static void
on_child_end(SIGNAL_ARGS)
{
	int saved = errno;

	SetLatch(MyLatch);
	errno = saved;
}

static long
pause_ms(bool ready, bool chores_run)
{
	if (checkpoint.under_way)
		return CHECKPOINT_TURN_MS;
	if (!ready)
		return TURN_UNTIL_READY_MS;
	if (!chores_run)
		return REFORK_MS;
	return pgr_health_check_command[0] != '\0' || pgr_role_change_command[0] != '\0' ? TURN_WITH_COMMAND_MS : TURN_MS;
}

void (*pgr_assistant_reloaded)(void) = NULL;

void
pgr_assistant_main(Datum argument)
{
	bool ready = false;
	bool chores_run;
	long next_check;

	pqsignal(SIGTERM, SignalHandlerForShutdownRequest);
	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	pqsignal(SIGCHLD, on_child_end);
	BackgroundWorkerUnblockSignals();

	pgr_restart_note_began();
	pgr_files_keep(false);
	pgr_next_start_look();
	pgr_slots_recall_copied();
	pgr_settings_tell();
	before_shmem_exit(forget_assistant, 0);
	pg_atomic_write_u32(&pgr_assistant->proc_index, MyProc - ProcGlobal->allProcs + 1);
	for (;;)
	{
		CHECK_FOR_INTERRUPTS();
		/* Status 0 would mean: never again. */
		if (ShutdownRequestPending)
			proc_exit(1);
		if (ConfigReloadPending)
		{
			ConfigReloadPending = false;
			ProcessConfigFile(PGC_SIGHUP);
			pgr_settings_reloaded();
			pgr_role_password_reloaded();
			pgr_settings_tell();
			pgr_check_reloaded();
			if (pgr_assistant_reloaded != NULL)
				pgr_assistant_reloaded();
			/* before the files change again */
			pgr_files_keep(true);
			pgr_next_start_look();
		}
		if (!ready && (!RecoveryInProgress() || HotStandbyActive()))
		{
			ready = true;
			pgr_machine_note_boot();
			pgr_restart_note_ready();
			pgr_libraries_keep();
			/* slots are known by now */
			pgr_next_start_look();
		}
		/* what a failover waits for comes first */
		tend_flush();
		pgr_sync_write();
		tend_slots();
		pgr_slots_tend_copies();
		tend_checkpoint();
		pgr_standby_signal_tend();
		pgr_other_named(pgr_other_cluster);
		chores_run = tend_chores();
		store_file();
		pgr_assistant_tend_wal_questions();
		pgr_health_tend();
		pgr_role_tend();
		pgr_role_password_tend();
		pgr_left_sessions_tend();
		next_check = ready ? pgr_check_tend() : TURN_MS;
		pgr_archive_backlog_tend();
		pgr_replay_resume();
		pgr_next_start_tend();
		pgr_restart_failure_tend(RecoveryInProgress(), GetXLogReplayRecPtr(NULL));
		next_check = Min(next_check, pgr_wal_room_tend());
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH,
						 Min(pause_ms(ready, chores_run), next_check), PG_WAIT_EXTENSION);
		ResetLatch(MyLatch);
	}
}
