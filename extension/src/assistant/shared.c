/*
 * assistant/shared.c
 *		What the assistant shares with the other processes of this server, and
 *		how they wake it.
 */
#include "postgres.h"

#include "storage/latch.h"
#include "storage/proc.h"

#include "assistant/assistant.h"
#include "base/process.h"
#include "state/shared_memory.h"

PgrAssistantShared *pgr_assistant = NULL;

void
pgr_assistant_init(void)
{
	PgrAssistantShared *shared = pgr_assistant = pgr_shared_part(sizeof(PgrAssistantShared));

	SpinLockInit(&shared->mutex);
	pg_atomic_init_u32(&shared->flush_asked, 0);
	pg_atomic_init_u32(&shared->proc_index, 0);
	pg_atomic_init_u64(&shared->probe_begun_ms, 0);
	pg_atomic_init_u64(&shared->probe_done_ms, 0);
	pg_atomic_init_u32(&shared->probe_errno, 0);
	pg_atomic_init_u32(&shared->no_sessions, 0);
	pg_atomic_init_u64(&shared->health_passed_ms, 0);
	pg_atomic_init_u64(&shared->health_failing_ms, 0);
	pg_atomic_init_u32(&shared->role_told, PGR_ROLE_UNKNOWN);
	pg_atomic_init_u32(&shared->role_status, 0);
	pg_atomic_init_u32(&shared->secrets, 1);
	pg_atomic_init_u32(&shared->password_of, 0);

	pgr_process_register_worker("pg_replica assistant", "pgr_assistant_main", 1);
}

void
pgr_assistant_reset(void)
{
	/* The process that was ended may have held it. */
	SpinLockInit(&pgr_assistant->mutex);
}

void
pgr_assistant_wake(void)
{
	uint32 index = pg_atomic_read_u32(&pgr_assistant->proc_index);

	if (index != 0 && ProcGlobal != NULL)
		SetLatch(&ProcGlobal->allProcs[index - 1].procLatch);
}
