/*
 * rejoin/progress.c
 *		What the cluster and the server log are told of the work before a start.
 */
#include "postgres.h"

#include "rejoin/order.h"
#include "rejoin/work.h"

bool
pgr_progress_failed(const char *format, ...)
{
	PgrWorkShared *work = pgr_work;
	char text[1024];
	char shown[PGR_WHY_SIZE];
	va_list arguments;

	va_start(arguments, format);
	(void) vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	ereport(LOG, (errmsg("pg_replica: %s", text)));
	strlcpy(shown, text, sizeof(shown));
	/* The cluster's messages are UTF-8, and what was cut off may not be. */
	for (char *at = shown; *at != '\0'; at++)
		if (*at < ' ' || *at > '~')
			*at = '?';
	SpinLockAcquire(&work->mutex);
	strlcpy(work->failure, shown, sizeof(work->failure));
	SpinLockRelease(&work->mutex);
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
	PgrWorkShared *work = pgr_work;
	char failure[PGR_WHY_SIZE];

	SpinLockAcquire(&work->mutex);
	strlcpy(failure, work->failure, sizeof(failure));
	SpinLockRelease(&work->mutex);
	snprintf(text, sizeof(text), "waiting for the next attempt%s%s", failure[0] != '\0' ? ": " : "", failure);
	return text;
}

const char *
pgr_progress_phase_name(PgrWorkPhase phase)
{
	switch (phase)
	{
		case PGR_PHASE_NONE:
			return "preparing";
		case PGR_PHASE_WAITING:
			return waiting_text();
		case PGR_PHASE_SAVING:
			return "looking for the fork";
		case PGR_PHASE_REWINDING:
			return "rewinding";
		case PGR_PHASE_COPYING:
			return "copying";
		case PGR_PHASE_SWAPPING:
			return "swapping";
		case PGR_PHASE_FINISHING:
			return "finishing";
	}
	return "";
}

void
pgr_progress_phase(PgrWorkPhase phase)
{
	PgrWorkShared *work = pgr_work;

	pg_atomic_write_u64(&work->done_bytes, 0);
	pg_atomic_write_u64(&work->total_bytes, 0);
	pg_atomic_write_u32(&work->phase, phase);
}
