/*
 * restart/archiver.c
 *		A restart lets archive_command end.
 *
 * An immediate shutdown kills the command, and most commands refuse for ever to
 * replace the half file that it leaves.  Postgres alone would have gone on running.
 */
#include "postgres.h"
#include "base/compat.h"

#include <signal.h>

#include "access/xlog.h"
#include "miscadmin.h"
#include "storage/proc.h"
#include "utils/wait_event.h"

#include "base/clock.h"
#include "restart/restart.h"

pid_t
pgr_archiver_waiting_for(uint32 wait_event)
{
	for (int i = 0; i < NUM_AUXILIARY_PROCS; i++)
	{
		const volatile PGPROC *proc = &ProcGlobal->allProcs[MaxBackends + i];

		if (proc->wait_event_info == wait_event)
			return proc->pid;
	}
	return 0;
}

void
pgr_archiver_make_way(void)
{
	pid_t command = (pid_t) pg_atomic_read_u32(&pgr_restart->assistant_archives);

	if (command > 1)
		(void) kill(-command, SIGKILL);
}

bool
pgr_archiver_has_halted(void)
{
	static int64 asked_ms = 0;
	bool runs = XLogArchivingAlways() || (XLogArchivingActive() && !RecoveryInProgress());
	pid_t idle = pgr_archiver_waiting_for(WAIT_EVENT_ARCHIVER_MAIN);
	pid_t archiver = idle != 0 ? idle : pgr_archiver_waiting_for(WAIT_EVENT_ARCHIVE_COMMAND);

	if (asked_ms == 0)
		asked_ms = pgr_now_ms();
	/* At SIGTERM the archiver lets its command end, and begins no other.  The assistant does the same for this flag. */
	if (archiver != 0)
		(void) kill(archiver, SIGTERM);
	pg_atomic_exchange_u32(&pgr_restart->archiving_halts, 1);
	return pgr_now_ms() - asked_ms >= PGR_FAST_LIMIT_MS || ((!runs || idle != 0 || XLogArchiveCommand[0] == '\0') &&
															pg_atomic_read_u32(&pgr_restart->assistant_archives) == 0);
}
