/*
 * rejoin/progress.c
 *		Tells the cluster and the server log how the work before a start goes.
 */
#include "postgres.h"

#include "rejoin/order.h"
#include "rejoin/work.h"

bool
pgr_progress_failed(const char *format, ...)
{
	char text[1024];
	va_list arguments;

	va_start(arguments, format);
	(void) vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	ereport(LOG, (errmsg("pg_replica: %s", text)));
	SpinLockAcquire(&pgr_work->mutex);
	strlcpy(pgr_work->failure, text, sizeof(pgr_work->failure));
	SpinLockRelease(&pgr_work->mutex);
	return false;
}

bool
pgr_progress_failed_to(const char *what, const char *path)
{
	return pgr_progress_failed("could not %s \"%s\": %s", what, path, strerror(errno));
}

static const char *
waiting_text(void)
{
	static char text[PGR_WHY_SIZE + 64];
	char failure[PGR_WHY_SIZE];

	SpinLockAcquire(&pgr_work->mutex);
	strlcpy(failure, pgr_work->failure, sizeof(failure));
	SpinLockRelease(&pgr_work->mutex);
	snprintf(text, sizeof(text), "waiting for the next attempt%s%s", failure[0] != '\0' ? ": " : "", failure);
	return text;
}

const char *
pgr_progress_phase_name(PgrWorkPhase phase)
{
	static const char *const names[] = {
		[PGR_PHASE_NONE] = "preparing",		 [PGR_PHASE_SAVING] = "looking for the fork",
		[PGR_PHASE_REWINDING] = "rewinding", [PGR_PHASE_COPYING] = "copying",
		[PGR_PHASE_SWAPPING] = "swapping",	 [PGR_PHASE_FINISHING] = "finishing"};

	return phase == PGR_PHASE_WAITING ? waiting_text() : names[phase];
}

void
pgr_progress_phase(PgrWorkPhase phase)
{
	pg_atomic_write_u64(&pgr_work->done_bytes, 0);
	pg_atomic_write_u64(&pgr_work->total_bytes, 0);
	pg_atomic_write_u32(&pgr_work->phase, phase);
}
