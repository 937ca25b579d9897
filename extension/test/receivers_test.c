/*
 * receivers_test.c
 *		However many others receive WAL from a primary, it sees its standbys.
 *
 * A plain program: it has node/observe.c inside, plays the walsenders to it, and
 * needs no server.  See run.sh beside it.
 */
#include "../src/node/observe.c"

#include "check.h"

#define OTHERS (2 * PGR_OBSERVED_RECEIVERS)

/* Stand-ins for the rest of the host and for the server. */
WalSndCtlData *WalSndCtl;
int max_wal_senders = OTHERS + 3;
static PgrSyncReader readers[OTHERS + 3];

int
s_lock(volatile slock_t *lock, const char *file, int line, const char *func)
{
	abort();
}
PgrSyncReader *
pgr_sync_reader_of(pid_t pid)
{
	return &readers[pid - 1];
}

static void
receives(int number, const char *name, WalSndState state)
{
	WalSnd *sender = &WalSndCtl->walsnds[number];

	sender->pid = number + 1;
	sender->state = state;
	sender->flush = 1000 + number;
	strlcpy(readers[number].name, name, PGR_NAME_SIZE);
}

int
main(void)
{
	static PgrObservation seen;

	WalSndCtl = calloc(1, offsetof(WalSndCtlData, walsnds) + max_wal_senders * sizeof(WalSnd));
	for (int i = 0; i < OTHERS; i++)
		receives(i, i % 2 == 0 ? "subscription" : "pg_receivewal", WALSNDSTATE_STREAMING);
	receives(OTHERS, "n3_i7_t2", WALSNDSTATE_STREAMING);
	receives(OTHERS + 1, "n2_i5_t2", WALSNDSTATE_CATCHUP);
	receives(OTHERS + 2, "n4_i9_t2", WALSNDSTATE_STARTUP);

	look_at_receivers(&seen);
	CHECK_OR_SAY(seen.n_receivers == 2, ": %u", seen.n_receivers);
	CHECK_OR_SAY(strcmp(seen.receivers[0].application_name, "n2_i5_t2") == 0, ": %s",
				 seen.receivers[0].application_name);
	CHECK_OR_SAY(seen.receivers[1].flushed_lsn == 1000 + OTHERS, " for %s", seen.receivers[1].application_name);
	return verdict("receivers_test");
}
