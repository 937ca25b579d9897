/*
 * paused_test.c
 *		Standbys that stop for the same setting of their primary do not all
 *		restart at once (P11).
 *
 * A plain program: it has assistant/paused_replay.c inside, and plays the
 * server and the clock.  See run.sh beside it.
 */
#include "../src/assistant/paused_replay.c"

#include <time.h>

#include "check.h"

/* The assistant looks at this interval, too. */
#define LOOKS_EVERY_MS 5000

static int64 now_ms = 1000;
static bool paused;
static bool restarted;

int __wrap_clock_gettime(clockid_t id, struct timespec *out);

int
__wrap_clock_gettime(clockid_t id, struct timespec *out)
{
	out->tv_sec = now_ms / 1000;
	out->tv_nsec = now_ms % 1000 * 1000000;
	return 0;
}

bool
RecoveryInProgress(void)
{
	return true;
}

RecoveryPauseState
GetRecoveryPauseState(void)
{
	return paused ? RECOVERY_PAUSED : RECOVERY_NOT_PAUSED;
}

bool
pgr_restart_is_under_way(void)
{
	return restarted;
}

bool
pgr_restart_request(PgrRestartMode mode)
{
	return restarted = true;
}

bool
pgr_settings_needed(PgrNeed *needs)
{
	for (int i = 0; i < PGR_NEEDS; i++)
		needs[i] = (PgrNeed){.setting = "max_connections", .least = 200};
	return true;
}

const char *
GetConfigOption(const char *name, bool missing_ok, bool restrict_privileged)
{
	return "100";
}

char *pgr_node_name;

bool
pgr_table_find(const char *name, PgrTable *table)
{
	static char *columns[] = {"node", "state"};
	static char *n1[] = {"n1", "connecting"};
	static char *n2[] = {"n2", "primary"};
	static char *n3[] = {"n3", "connecting"};
	static char **rows[] = {n1, n2, n3};

	*table = (PgrTable){.n_columns = 2, .columns = columns, .n_rows = 3, .rows = rows};
	return true;
}

/* How long after its replay has stopped the node restarts, if its first look comes after first_look_ms. */
static int64
restarts_after_ms(char *node, int64 first_look_ms)
{
	int64 since = now_ms;

	pgr_node_name = node;
	paused = restarted = false;
	pgr_replay_resume();
	paused = true;
	for (now_ms += first_look_ms; !restarted && now_ms - since < 60000; now_ms += LOOKS_EVERY_MS)
		pgr_replay_resume();
	return now_ms - LOOKS_EVERY_MS - since;
}

int
main(void)
{
	int64 first = restarts_after_ms("n1", LOOKS_EVERY_MS);
	int64 second = restarts_after_ms("n3", 0);

	CHECK_OR_SAY(first <= LOOKS_EVERY_MS, ": %d ms", (int) first);
	CHECK_OR_SAY(second - first >= 5000 && second <= 15000, ": %d and %d ms", (int) first, (int) second);
	return verdict("paused_test");
}
