/*
 * failure_test.c
 *		The pause after a failure follows from its kind, whatever its message says.
 *
 * A plain program that needs no server; see run.sh beside it.
 */
#include "postgres.h"

#include "check.h"
#include "restart/restart.h"

int
s_lock(volatile slock_t *lock, const char *file, int line, const char *func)
{
	abort();
}

static void
expect_pause(PgrFailureKind kind, const char *text, int earlier_failures, int seconds)
{
	pgr_restart_failure_set(kind, InvalidXLogRecPtr, text);
	CHECK_OR_SAY(pgr_restart_pause_ms(earlier_failures) == seconds * 1000, ": %s, %d s", text, seconds);
}

int
main(void)
{
	static PgrRestartShared shared;

	pgr_restart = &shared;
	expect_pause(PGR_FAILURE_START, "no room", -1, 10);
	expect_pause(PGR_FAILURE_REPLAY, "no room", 1, 20);
	expect_pause(PGR_FAILURE_REPLAY, "its promotion failed", 3, 30);
	expect_pause(PGR_FAILURE_PROMOTION, "no room", 3, 80);
	expect_pause(PGR_FAILURE_PROMOTION, "no room", 1000, 640);
	return verdict("failure_test");
}
