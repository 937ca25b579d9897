/*
 * golden_files_test.c
 *		The host's small files, as releases 1.3.0 and 1.4.0 wrote them, mean what they meant.
 *
 * A plain program that needs no server; see run.sh and golden.h beside it.  It has the sources inside whose readers
 * are static.
 */
#include "../src/state/own_directory.c"
#include "../src/state/restored.c"
#include "../src/peers/address_file.c"
#include "../src/assistant/slots/copied_slots.c"
#include "../src/restart/single_user.c"

#include <fcntl.h>

#include "rejoin/work.h"
#include "state/consent.h"
#include "state/former_limits.h"
#include "state/machine_crash.h"
#include "state/node_table.h"
#include "wal/standby_signal.h"

#define GOLDEN_RELEASE "1.3.0"
#include "../fuzz/silence.h"
#include "check.h"
#include "put_golden.h"

#define INODE 4711
#define CHECK(condition) CHECK_OR_SAY(condition, "%s", "")

/* Stand-ins for the rest of the host and for the server. */
char *DataDir = "/var/lib/my data";
int PostPortNumber = 5433;
bool IsUnderPostmaster = false;
char *pgr_node_name = "n1";
char *pgr_nodes = "n1=10.0.0.1";
char *pgr_state_dir = "state";
PgrConfig pgr_config = {.n_nodes = 1, .nodes = {{"n1", "10.0.0.1", 5433, 7433}}};
PgrAssistantShared *pgr_assistant = &(PgrAssistantShared){0};

static ControlFileData played_control = {.state = DB_SHUTDOWNED, .crc = 0x1234abcd};
static char why[512];

bool
pgr_control_read(const char *path, ControlFileData *out)
{
	*out = played_control;
	return true;
}

bool
pgr_settings_needed(PgrNeed *needs)
{
	const PgrNeed played[PGR_NEEDS] = {{"max_connections", played_control.MaxConnections},
									   {"max_worker_processes", 10},
									   {"max_wal_senders", 10},
									   {"max_prepared_transactions", 10},
									   {"max_locks_per_transaction", 10}};

	memcpy(needs, played, sizeof(played));
	return true;
}

int
s_lock(volatile slock_t *lock, const char *file, int line, const char *func)
{
	abort();
}

void *
pgr_shared_part(size_t size)
{
	return calloc(1, size);
}

/* The goldens name this inode.  And postmaster.opts looks newer than all other files. */
int
stat(const char *path, struct stat *status)
{
	bool is_start = strcmp(path, "postmaster.opts") == 0;
	int result = fstatat(AT_FDCWD, is_start ? "." : path, status, 0);

	status->st_ino = INODE;
	status->st_mtime += is_start ? 100 : 0;
	return result;
}

/* The kernel's boot identifier comes from a file of the test. */
int
open(const char *path, int flags, ...)
{
	return openat(AT_FDCWD, strcmp(path, "/proc/sys/kernel/random/boot_id") == 0 ? "boot_id" : path, flags, 0600);
}

static PgrDataVerdict
judged(void)
{
	PgrDataFacts facts = {0};

	(void) pgr_own_directory_gather(&facts);
	/* The job file is that of another test. */
	facts.has_job = facts.noted_path_in_use = false;
	return pgr_data_verdict(&facts);
}

static void
test_data_directory(void)
{
	Note note = {0};

	CHECK(pgr_identity_write((const uint8 *) "own", 3, why, sizeof(why)));
	CHECK(pgr_state_directory_next_start(why, sizeof(why)) == 1);
	pgr_own_directory_note(true);
	put_golden("state/data_directory");
	CHECK(read_note(&note) && strcmp(note.node, "n1") == 0 && strcmp(note.path, DataDir) == 0);
	CHECK(note.port == PostPortNumber && note.inode == INODE);
	CHECK(judged().is_as_stopped);
	played_control.crc++;
	CHECK(!judged().is_as_stopped && judged().kind == PGR_DATA_OWN);
}

static void
test_job_with_every_line(void)
{
	static const PgrJob job = {.node = "n1",
							   .source = "n2",
							   .standby = "n3",
							   .why = "asked",
							   .work = PGR_WORK_CLONE,
							   .step = PGR_STEP_STAGED,
							   .method = PGR_METHOD_IN_PLACE,
							   .timeline = 2,
							   .fork = UINT64CONST(0x1500F8D38)};
	PgrJob read;
	bool found;

	CHECK(pgr_job_file_write(&job, why, sizeof(why)));
	put_golden("state/work");
	CHECK(pgr_job_file_read(&read, &found, why, sizeof(why)) && memcmp(&read, &job, sizeof(job)) == 0);
}

static void
test_restored_and_placeholder(void)
{
	const char *path = XLOGDIR "/0000000E.history";
	char text[256];
	TimeLineID parent;
	XLogRecPtr fork;

	CHECK(!goes_on() && pgr_file_write("pg_replica.restored", "", 0) && goes_on());
	CHECK(pgr_restored_note_promotion(14));
	put_golden("pg_replica.restored");
	pgr_history_placeholder_text(text, sizeof(text), 14);
	CHECK(mkdir(XLOGDIR, S_IRWXU) == 0 && pgr_file_write(path, text, strlen(text)));
	put_golden(path);
	CHECK(pgr_history_read(14, &parent, &fork) == PGR_HISTORY_PLACEHOLDER && goes_on());
	CHECK(pgr_file_write(path, "2\t0/5000000\n", 12) && !goes_on());
}

static void
test_guarded(void)
{
	CHECK(pgr_file_write(STANDBY_SIGNAL_FILE, "", 0));
	pgr_standby_signal_guards(14);
	put_golden("pg_replica.guarded");
	played_control.checkPointCopy.ThisTimeLineID = 14;
	CHECK(pgr_standby_signal_was_evaded());
	played_control.checkPointCopy.ThisTimeLineID = 15;
	CHECK(!pgr_standby_signal_was_evaded());
}

static void
test_consent_and_label(void)
{
	CHECK(pgr_consent_write(7, true));
	put_golden("pg_replica.consent");
	CHECK(pgr_consent_given(7, 0) && !pgr_consent_given(8, 0) && pgr_consent_keeps_data());
	CHECK(pgr_consent_remove() && !pgr_consent_keeps_data());
	CHECK(symlink("pg_replica.consent", "pg_replica.consent") == 0 && pgr_consent_keeps_data());
	CHECK(pgr_file_write(BACKUP_LABEL_FILE, "label", 5) && pgr_label_accept());
	put_golden(PGR_LABEL_FILE);
	CHECK(pgr_label_is_accepted(BACKUP_LABEL_FILE));
}

/* As many slots as a node copies, with the longest names. */
static void
test_copied_slots(void)
{
	PgrSlotNames names = {0};

	for (; names.n < 20; names.n++)
		snprintf(names.names[names.n], PGR_NAME_SIZE, "%063d", names.n);
	CHECK(write_down(&names));
	put_golden("state/copied_slots");
	share_copied(&(PgrSlotNames){0});
	pgr_slots_recall_copied();
	CHECK(memcmp(&pgr_assistant->copied, &names, sizeof(names)) == 0);
}

static void
test_nodes_and_addresses(void)
{
	static const PgrNode others[] = {{"n2", "db2.example", 5434, 7434}, {"n3", "fd00::3", 5435, 7435}};
	static PgrResolved found[PGR_MAX_NODES];
	char text[PGR_ADDRESS_TEXT_SIZE];
	char *line;

	pgr_nodes_init();
	pgr_nodes_set(others, 2);
	pgr_nodes_keep();
	put_golden("state/nodes");
	pgr_nodes_set(others, 0);
	pgr_nodes_recall();
	for (int i = 0; i < 2; i++)
	{
		const PgrNode *node = &pgr_config.nodes[i + 1];

		CHECK(strcmp(node->name, others[i].name) == 0 && strcmp(node->host, others[i].host) == 0);
		CHECK(node->port == others[i].port && node->raft_port == others[i].raft_port);
	}

	known[1].n = pgr_socket_numeric("10.0.0.2", &known[1].addresses[0]);
	CHECK(save());
	put_golden("state/addresses");
	line = pgr_file_read("state/addresses", 4096, NULL);
	recall_line(line, found);
	free(line);
	CHECK(pgr_address_text(&found[1].addresses[0], text, sizeof(text)) && strcmp(text, "10.0.0.2") == 0);
}

static void
test_boot(void)
{
	CHECK(pgr_file_write("boot_id", "11111111-2222-4333-8444-555555555555\n", 37));
	pgr_machine_note_boot();
	put_golden("pg_replica.boot");
	CHECK(!pgr_machine_crashed());
	CHECK(pgr_file_write("boot_id", "11111111-2222-4333-8444-555555555556\n", 37) && pgr_machine_crashed());
}

/* These files are empty, so the name is all that has to stay. */
static void
test_markers(void)
{
	CHECK(pgr_file_write("state/stopped_paused", "", 0) && pgr_file_exists(PAUSED_FILE));
	CHECK(pgr_file_write("pg_replica.identity", "", 0));
	CHECK(pgr_own_directory_is_copy() && !pgr_identity_is_of_rebuilt_standby());
}

static void
test_generation(void)
{
	played_control.system_identifier = UINT64CONST(7000000000000000001);
	CHECK(pgr_identity_write((const uint8 *) "own", 3, why, sizeof(why)));
	write_generation(12);
	pgr_own_directory_note(true);
	put_golden("pg_replica.generation");
	put_golden("state/data_directory");
	CHECK(read_generation() == 12 && judged().is_as_stopped);
	write_generation(11);
	CHECK(!judged().is_as_stopped && judged().kind == PGR_DATA_COPY && judged().loses_identity);
}

static void
test_rebuilt_standby(void)
{
	CHECK(pgr_identity_mark_copy(true));
	put_golden("pg_replica.identity");
	CHECK(pgr_identity_is_of_rebuilt_standby() && !pgr_identity_names_a_node());
}

static void
change_connections(int value, TimeLineID timeline)
{
	pgr_former_limits_remember((int[]){value, 10, 10, 10, 10}, timeline);
	played_control.MaxConnections = value;
}

static int
connections_after_failed_replay(TimeLineID timeline)
{
	PgrNeed needs[PGR_NEEDS];

	CHECK(pgr_settings_needed(needs));
	pgr_former_limits_restore(needs, timeline);
	return needs[0].least;
}

static void
test_limits(void)
{
	change_connections(100, 7);
	CHECK(!pgr_file_exists("state/limits") && connections_after_failed_replay(7) == 100);
	change_connections(50, 7);
	change_connections(20, 7);
	CHECK(connections_after_failed_replay(7) == 100);
	put_golden("state/limits");
	CHECK(connections_after_failed_replay(7) == 100 && connections_after_failed_replay(8) == 20);
	change_connections(15, 8);
	CHECK(connections_after_failed_replay(8) == 20);
	CHECK(pgr_file_write("state/limits", "max_connections 900", 19) && connections_after_failed_replay(8) == 15);
}

int
main(int argc, char **argv)
{
	if (argc != 3 || chdir(argv[1]) != 0 || mkdir("golden-files", S_IRWXU) != 0 || chdir("golden-files") != 0 ||
		!pgr_state_directory_open(pgr_state_dir, why, sizeof(why)))
		return 2;
	golden_folder = argv[2];
	test_data_directory();
	test_job_with_every_line();
	test_restored_and_placeholder();
	test_guarded();
	test_consent_and_label();
	test_copied_slots();
	test_nodes_and_addresses();
	test_boot();
	test_markers();
	golden_release = "1.4.0";
	test_generation();
	test_rebuilt_standby();
	test_limits();
	return verdict("golden_files_test");
}
