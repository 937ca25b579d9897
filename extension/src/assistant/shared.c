/*
 * assistant/shared.c
 *		How the node worker gives the assistant its tasks, and gets the answers.
 */
#include "postgres.h"

#include "storage/latch.h"
#include "storage/proc.h"

#include "assistant/assistant.h"
#include "base/process.h"
#include "state/shared_memory.h"
#include "state/wake.h"

PgrAssistantShared *pgr_assistant = NULL;
long pgr_assistant_pause_ms;
void (*pgr_assistant_reloaded)(void) = NULL;

void
pgr_assistant_init(void)
{
	pgr_assistant = pgr_shared_part(sizeof(PgrAssistantShared));
	SpinLockInit(&pgr_assistant->mutex);
	pg_atomic_init_u32(&pgr_assistant->secrets, 1);
	pgr_process_register_worker("pg_replica urgent assistant", "pgr_assistant_urgent_main", 1);
	pgr_process_register_worker("pg_replica assistant", "pgr_assistant_main", 1);
}

/* NULL: that assistant does not run. */
static PGPROC *
proc_of(pg_atomic_uint32 *proc_index)
{
	uint32 index = pg_atomic_read_u32(proc_index);

	return index != 0 && ProcGlobal != NULL ? &ProcGlobal->allProcs[index - 1] : NULL;
}

void
pgr_assistant_wake(void)
{
	PGPROC *both[] = {proc_of(&pgr_assistant->urgent_proc_index), proc_of(&pgr_assistant->proc_index)};

	for (int i = 0; i < lengthof(both); i++)
		if (both[i] != NULL)
			SetLatch(&both[i]->procLatch);
}

bool
pgr_assistant_is_the_urgent_one(pid_t pid)
{
	const PGPROC *urgent = proc_of(&pgr_assistant->urgent_proc_index);

	return urgent != NULL && urgent->pid == pid;
}

void
pgr_assistant_checkpoint(void)
{
	SpinLockAcquire(&pgr_assistant->mutex);
	pgr_assistant->checkpoint.asked++;
	SpinLockRelease(&pgr_assistant->mutex);
	pgr_assistant_wake();
}

void
pgr_assistant_try_login(const char *node, bool port_only, bool after_restart)
{
	/* On a quiet database, a stream that has stalled shows only when it has something to confirm. */
	if (after_restart)
		pg_atomic_fetch_or_u32(&pgr_assistant->flush_asked, PGR_FLUSH_NEW_RECORD);
	SpinLockAcquire(&pgr_assistant->mutex);
	strlcpy(pgr_assistant->login_node, node, sizeof(pgr_assistant->login_node));
	pgr_assistant->login_port_only = port_only;
	pgr_assistant->login_after_restart = after_restart;
	pgr_assistant->login.asked++;
	SpinLockRelease(&pgr_assistant->mutex);
	pgr_assistant_wake();
}

void
pgr_assistant_flush(void)
{
	pg_atomic_fetch_or_u32(&pgr_assistant->flush_asked, PGR_FLUSH_WRITTEN);
	pgr_assistant_wake();
}

void
pgr_assistant_slots(const PgrSlotWish *wishes, int n, uint32 majority)
{
	SpinLockAcquire(&pgr_assistant->mutex);
	pgr_assistant->n_wishes = Min(n, PGR_SLOT_WISHES);
	memcpy(pgr_assistant->wishes, wishes, pgr_assistant->n_wishes * sizeof(PgrSlotWish));
	pgr_assistant->majority = majority;
	pgr_assistant->slots.asked++;
	SpinLockRelease(&pgr_assistant->mutex);
	pgr_assistant_wake();
}

void
pgr_assistant_copy_slots(const PgrSlotWish *wishes, int n)
{
	SpinLockAcquire(&pgr_assistant->mutex);
	pgr_assistant->n_copies = Min(n, PGR_COPIED_SLOTS);
	memcpy(pgr_assistant->copies, wishes, pgr_assistant->n_copies * sizeof(PgrSlotWish));
	pgr_assistant->copies_asked = true;
	SpinLockRelease(&pgr_assistant->mutex);
	pgr_assistant_wake();
}

/* Nobody waits for this file of the state directory. */
void
pgr_assistant_store(const char *name, const void *content, uint32 length)
{
	if (length > PGR_LATER_FILE_SIZE)
	{
		ereport(LOG, (errmsg("pg_replica does not write the state file \"%s\": %u bytes are too many", name, length)));
		return;
	}
	SpinLockAcquire(&pgr_assistant->mutex);
	strlcpy(pgr_assistant->file_name, name, sizeof(pgr_assistant->file_name));
	memcpy(pgr_assistant->file_content, content, length);
	pgr_assistant->file_length = length;
	SpinLockRelease(&pgr_assistant->mutex);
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
	bool found;

	SpinLockAcquire(&pgr_assistant->mutex);
	found = collect(&pgr_assistant->checkpoint, PGR_TASK_CHECKPOINT, out) ||
			collect(&pgr_assistant->slots, PGR_TASK_SLOTS, out) || collect(&pgr_assistant->sync, PGR_TASK_SYNC, out);
	/* The answer to an earlier request may be about another node. */
	if (!found && pgr_assistant->login.answered == pgr_assistant->login.asked)
		found = collect(&pgr_assistant->login, PGR_TASK_LOGIN, out);
	SpinLockRelease(&pgr_assistant->mutex);
	return found;
}

void
pgr_assistant_answer(PgrTaskCell *cell, uint64 request, bool ok, const char *detail)
{
	SpinLockAcquire(&pgr_assistant->mutex);
	cell->answered = request;
	cell->ok = ok;
	strlcpy(cell->detail, detail, sizeof(cell->detail));
	SpinLockRelease(&pgr_assistant->mutex);
	pgr_worker_wake();
}
