/*
 * sync_test.c
 *		What is the core told of those who read synchronous_standby_names?
 *		(decision 0013)
 *
 * A plain program.  See run.sh and sync_server.h beside it.
 */
#include "sync_server.h"

static void
test_first_change(void)
{
	server_starts();
	LOOKS_LIKE("not written");
	pgr_sync_want(ONE, false);
	LOOKS_LIKE("not written");
	assistant_wrote(1);
	LOOKS_LIKE("1: 0 0");
	postmaster_reads(1, ONE);
	LOOKS_LIKE("1: 1 0");
	checkpointer_reads(1, ONE);
	LOOKS_LIKE("1: 1 1");
	CHECK(signals == 0);
	pgr_sync_read_again();
	CHECK(signals == 1);
	for (int i = 0; i < 3; i++)
		postmaster_reads(1, ONE);
	LOOKS_LIKE("1: 2 1"); /* more than two are no news */
	CHECK(strcmp(pgr_sync_wanted(), ONE) == 0);
}

static void
test_another_text(void)
{
	server_with_one();
	LOOKS_LIKE("1: 2 2");
	pgr_sync_want(ONE, false);
	LOOKS_LIKE("1: 2 2");
	pgr_sync_want(OTHER, false);
	LOOKS_LIKE("not written");
	assistant_wrote(2);
	LOOKS_LIKE("2: 0 0");
	postmaster_reads(2, OTHER);
	LOOKS_LIKE("2: 1 0");

	/* it may have been lost: once more, but not while it is being written */
	pgr_sync_want(OTHER, true);
	LOOKS_LIKE("not written");
	CHECK(pgr_sync->asked == 3);
	pgr_sync_want(OTHER, true);
	CHECK(pgr_sync->asked == 3);
	pgr_sync->failed = 3;
	pgr_sync_want(OTHER, false);
	CHECK(pgr_sync->asked == 4);
}

static void
test_walsenders(void)
{
	server_with_one();
	walsender_enters(0, "n2_i5_t3", 1, ONE);
	walsender_is(0, WALSNDSTATE_STARTUP, 0);
	LOOKS_LIKE("1: 2 2");
	walsender_is(0, WALSNDSTATE_CATCHUP, 0);
	LOOKS_LIKE("1: 2 2, n2_i5_t3 catches up has read");
	walsender_is(0, WALSNDSTATE_STREAMING, 1);
	LOOKS_LIKE("1: 2 2, n2_i5_t3 counts has read");

	/* a stranger, such as a backup, concerns nobody as long as it does not count */
	walsender_enters(1, "pg_receivewal", 0, "");
	walsender_is(1, WALSNDSTATE_STREAMING, 0);
	LOOKS_LIKE("1: 2 2, n2_i5_t3 counts has read");
	walsender_is(1, WALSNDSTATE_STREAMING, 1);
	LOOKS_LIKE("1: 2 2, n2_i5_t3 counts has read, pg_receivewal counts");
	walsender_leaves(1);

	pgr_sync_want(OTHER, false);
	assistant_wrote(2);
	postmaster_reads(2, OTHER);
	LOOKS_LIKE("2: 1 0, n2_i5_t3 counts");
	walsender_reads(0, 2, OTHER);
	LOOKS_LIKE("2: 1 0, n2_i5_t3 counts has read");
}

/* The postmaster reads the file while we look at a walsender: too late for this look. */
static void
test_walsenders_are_looked_at_last(void)
{
	server_with_one();
	pgr_sync_want(OTHER, false);
	assistant_wrote(2);
	postmaster_reads(2, OTHER);
	walsender_enters(0, "n2_i5_t3", 1, ONE);
	walsender_is(0, WALSNDSTATE_CATCHUP, 0);
	postmaster_is_quick = true;
	LOOKS_LIKE("2: 1 0, n2_i5_t3 catches up");
	postmaster_is_quick = false;
}

static void
test_a_place_is_used_again(void)
{
	server_with_one();
	walsender_enters(0, "n2_i5_t3", 1, ONE);
	walsender_is(0, WALSNDSTATE_STREAMING, 1);
	walsender_leaves(0);
	CHECK(pg_atomic_read_u64(&readers[0].stamp) == 0);
	LOOKS_LIKE("1: 2 2");

	/* forked before the file was read, with the same pid */
	walsender_enters(0, "n2_i5_t3", 0, "");
	walsender_is(0, WALSNDSTATE_STREAMING, 1);
	LOOKS_LIKE("1: 2 2, n2_i5_t3 counts");
	walsender_reads(0, 1, ONE);
	LOOKS_LIKE("1: 2 2, n2_i5_t3 counts has read");

	/* more walsenders than places cannot be; one without a place has no name, and has not read it */
	for (int i = 1; i < max_wal_senders; i++)
		walsender_enters(i, "n3_i7_t3", 1, ONE);
	walsender_leaves(0);
	walsender_enters(3, "somebody", 1, ONE);
	walsender_is(0, WALSNDSTATE_STREAMING, 1);
	LOOKS_LIKE("1: 2 2,  counts");
}

static void
test_another_hand(void)
{
	server_with_one();
	/* ALTER SYSTEM puts its own behind ours */
	IsUnderPostmaster = false;
	read_in_order(1, "", true);
	checkpointer_reads(1, "");
	LOOKS_LIKE("1: 0 other 0");
	postmaster_reads(1, ONE);
	LOOKS_LIKE("1: 1 0");
}

/* Whether this process takes the text when its file has it. */
static bool
is_taken(const char *text)
{
	char *value = strdup(text);
	bool taken;

	CHECK(check_names(&value, NULL, PGC_S_FILE));
	taken = strcmp(value, text) == 0;
	CHECK(taken || strcmp(value, SyncRepStandbyNames) == 0);
	free(value);
	return taken;
}

static void
test_another_hand_releases_nobody(void)
{
	server_starts();
	CHECK(is_taken("by hand")); /* as long as the cluster has decided nothing */

	server_with_one();
	CHECK(is_taken(ONE));
	CHECK(pg_atomic_read_u32(&pgr_sync->overwritten) == 0);
	IsUnderPostmaster = true;
	CHECK(!is_taken(""));
	CHECK(!is_taken("by hand"));
	CHECK(pg_atomic_read_u32(&pgr_sync->overwritten) == 0);
	IsUnderPostmaster = false;
	CHECK(!is_taken(""));
	CHECK(pg_atomic_read_u32(&pgr_sync->overwritten) == 1);

	/* others do not act on the setting, and may have no value to go on with */
	IsUnderPostmaster = true;
	MyBackendType = B_BACKEND;
	mine = NULL;
	CHECK(is_taken("by hand"));

	/* what the cluster decides next is taken, also nobody */
	IsUnderPostmaster = false;
	pgr_sync_want(OTHER, false);
	CHECK(is_taken(OTHER));
	pgr_sync_want("", false);
	CHECK(is_taken(""));
}

static void
test_starts(void)
{
	/* never ours and none wanted: an operator's own stays */
	server_starts();
	SyncRepStandbyNames = "by hand";
	pgr_sync_want("", false);
	LOOKS_LIKE("0: 0 0");
	pgr_sync_want(ONE, false);
	LOOKS_LIKE("not written");

	/* in the file already: read again, not written again */
	server_starts();
	SyncRepStandbyNames = ONE;
	pgr_sync_generation = 6;
	pgr_sync_want(ONE, false);
	LOOKS_LIKE("6: 0 0");
	CHECK(signals == 1);
	postmaster_reads(6, ONE);
	checkpointer_reads(6, ONE);
	LOOKS_LIKE("6: 1 1");

	/* the postmaster goes on, all others are new */
	IsUnderPostmaster = false;
	pgr_sync_reset();
	LOOKS_LIKE("not written");
	pgr_sync_want(ONE, false);
	LOOKS_LIKE("6: 0 0");
}

/* After a synchronous mode, an operator's own setting stays as on a server that never had one. */
static void
test_by_hand_without_a_mode(void)
{
	server_with_one();
	CHECK(!pgr_sync_is_by_hand(ONE) && !pgr_sync_lets_pass());
	pgr_sync_want("", false);
	assistant_wrote(2);
	for (int i = 0; i < 2; i++)
	{
		postmaster_reads(2, "");
		checkpointer_reads(2, "");
	}
	LOOKS_LIKE("2: 2 2");
	CHECK(!pgr_sync_is_by_hand("") && pgr_sync_lets_pass());

	postmaster_reads(2, "offsite");
	walsender_enters(0, "offsite", 2, "offsite");
	walsender_is(0, WALSNDSTATE_STREAMING, 1);
	checkpointer_reads(2, "offsite");
	LOOKS_LIKE("2: 2 2");
	CHECK(pgr_sync_is_by_hand("offsite") && !pgr_sync_lets_pass());
	postmaster_reads(2, ONE);
	LOOKS_LIKE("2: 0 other 2");

	server_starts();
	SyncRepStandbyNames = "offsite";
	pgr_sync_generation = 6;
	pgr_sync_want("", false);
	LOOKS_LIKE("6: 0 0");
	CHECK(signals == 1);
	postmaster_reads(6, "offsite");
	LOOKS_LIKE("6: 1 0");
}

static void
test_standbys(void)
{
	char why[128];

	/* nodes, is this one a witness, standbys, wrong */
	static const int cases[][4] = {{3, 0, 0, 0}, {3, 0, 1, 0}, {3, 0, 2, 0}, {3, 0, 3, 1}, {3, 1, 1, 0}, {3, 1, 2, 1},
								   {5, 0, 0, 0}, {5, 0, 1, 1}, {5, 0, 2, 0}, {5, 0, 4, 0}, {5, 0, 5, 1}, {5, 1, 4, 1},
								   {4, 0, 1, 0}, {7, 0, 2, 1}, {7, 0, 3, 0}, {0, 0, 3, 0}};

	for (int i = 0; i < lengthof(cases); i++)
		CHECK(pgr_sync_standbys_are_wrong(cases[i][0], cases[i][1] != 0, cases[i][2], why, sizeof(why)) ==
			  (cases[i][3] != 0));
}

int
main(void)
{
	signal(SIGHUP, on_hangup);
	PostmasterPid = getpid();
	WalSndCtl = calloc(1, sizeof(WalSndCtlData) + max_wal_senders * sizeof(WalSnd));

	test_first_change();
	test_another_text();
	test_walsenders();
	test_walsenders_are_looked_at_last();
	test_a_place_is_used_again();
	test_another_hand();
	test_another_hand_releases_nobody();
	test_starts();
	test_by_hand_without_a_mode();
	test_standbys();
	return verdict("sync_test");
}
