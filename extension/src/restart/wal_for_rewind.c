/*
 * restart/wal_for_rewind.c
 *		A primary that shuts down keeps the WAL since its last checkpoint.
 *
 * Another node may take over before the shutdown has ended.  pg_rewind then reads the WAL from the last checkpoint
 * before the fork, and a checkpoint that ends meanwhile removes what wal_keep_size does not cover.  A slot would come
 * too late, since a running checkpoint may have read the slots at its beginning.  So would a reload, which an
 * immediate checkpoint does not look for.  Hence a signal raises wal_keep_size in the checkpointer.
 *
 * The same signal keeps what a former primary has still to archive, which max_slot_wal_keep_size would take from its
 *slot.
 */
#include "postgres.h"
#include "base/compat.h"

#include <signal.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "miscadmin.h"
#include "storage/proc.h"
#include "utils/guc_tables.h"

#include "base/control_file.h"
#include "base/process.h"
#include "restart/restart.h"

#define KEEP_SIGNAL (SIGRTMIN + 8)

/* For WAL that sessions write before they end. */
#define MARGIN_MB 128

static struct config_generic *keep_size = NULL;

static void
on_keep_signal(int signal_number, siginfo_t *info, void *context)
{
	if (MyBackendType != B_CHECKPOINTER || info->si_code != SI_QUEUE)
		return;
	/* A negative number stands for the configured value. */
	if (info->si_value.sival_int < 0)
	{
		wal_keep_size_mb = -1 - info->si_value.sival_int;
		keep_size->source = keep_size->reset_source;
		return;
	}
	wal_keep_size_mb = Max(wal_keep_size_mb, info->si_value.sival_int);
	/* A reload that waits for the running checkpoint would take that back before the shutdown checkpoint. */
	keep_size->source = PGC_S_OVERRIDE;
}

void
pgr_wal_for_rewind_init(void)
{
	struct sigaction action = {.sa_sigaction = on_keep_signal, .sa_flags = SA_SIGINFO | SA_RESTART};

	keep_size = pgr_find_setting("wal_keep_size");
	if (sigaction(KEEP_SIGNAL, &action, NULL) != 0)
		ereport(FATAL, (errmsg("pg_replica could not install a signal handler: %m")));
}

void
pgr_wal_for_rewind_keep(void)
{
	pid_t checkpointer;
	ControlFileData control;
	uint64 bytes;
	int needed_mb;

	if (pgr_is_before_start || RecoveryInProgress() || !pgr_control_read(XLOG_CONTROL_FILE, &control))
		return;
	/* The setting is rounded down to segments, and the shutdown may switch to the next one for the archive. */
	bytes = GetXLogInsertRecPtr() - control.checkPointCopy.redo + 2 * (uint64) wal_segment_size;
	needed_mb = (int) (bytes >> 20) + MARGIN_MB;
	checkpointer = PgrCheckpointerPid();
	if (checkpointer != 0 && needed_mb > wal_keep_size_mb)
		(void) sigqueue(checkpointer, KEEP_SIGNAL, (union sigval){.sival_int = needed_mb});
}

void
pgr_wal_keep_all(bool is_wanted)
{
	static bool is_kept = false;
	pid_t checkpointer = PgrCheckpointerPid();

	if ((is_wanted || is_kept) && checkpointer != 0 &&
		sigqueue(checkpointer, KEEP_SIGNAL, (union sigval){.sival_int = is_wanted ? INT_MAX : -1 - wal_keep_size_mb}) ==
			0)
		is_kept = is_wanted;
}
