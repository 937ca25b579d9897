/*
 * golden_notes_test.c
 *		What release 2.1.0 notes of a handover, the archive, slots and the other site means what it meant.  So does the
 *		secret that it makes.
 *
 * A plain program that needs no server; see run.sh and golden.h beside it.  It has the sources inside whose readers
 * are static, and plays the server's WAL and slots.
 */
#include "../src/rejoin/late_checkpoint.c"
#undef NOTE_FILE
#undef NOTE_FORMAT
#include "../src/assistant/archive/archive_frontier.c"
#include "../src/install/trust.c"
#include "../src/remote/other_cluster.c"

/* The server's function for this has other arguments in each version. */
#undef PgrCreatePhysicalSlot
#define PgrCreatePhysicalSlot(name) (MyReplicationSlot = add_slot((name), InvalidOid))
static ReplicationSlot *add_slot(const char *name, Oid database);
#include "../src/assistant/slots/logical_slots.c"

#define GOLDEN_RELEASE "2.1.0"
#include "../fuzz/silence.h"
#include "check.h"
#include "put_golden.h"

#define SLOTS 4
#define DATABASE 5
#define LOCAL_RULE "local all all trust"
#define HOST_RULE "host all all 127.0.0.1/32 trust"
#define CHECK(condition) CHECK_OR_SAY(condition, "%s", "")

/* Stand-ins for the rest of the host and for the server. */
char *DataDir = ".";
int wal_segment_size = 16 * 1024 * 1024;
int max_replication_slots = SLOTS;
ReplicationSlotCtlData *ReplicationSlotCtl;
ReplicationSlot *MyReplicationSlot;
char *pgr_state_dir = "state";
char *pgr_other_cluster;
long pgr_assistant_pause_ms;
PgrPublished *pgr_published;
volatile bool *pgr_slots_are_settled = &(bool){false};
volatile bool *pgr_standby_slots_are_settled = &(bool){false};

static const PgrHandedOver handed_over = {
	.timeline = 12, .end = UINT64CONST(0x1A500F8D38), .checkpoint = UINT64CONST(0x1A5000C0E8)};
static ControlFileData played_control;
static TimeLineID cut_timeline;
static XLogRecPtr cut_at;
static const char *played_identity = "own";
static bool plays_standby;

int
errdetail(const char *fmt, ...)
{
	return 0;
}

int
errcode(int sqlerrcode)
{
	return 0;
}

bool
pgr_control_read(const char *path, ControlFileData *out)
{
	*out = played_control;
	return true;
}

void
update_controlfile(const char *directory, ControlFileData *control, bool do_sync)
{
	played_control = *control;
}

void
LocalProcessControlFile(bool reset)
{
}

PgrHistory
pgr_history_read(TimeLineID timeline, TimeLineID *parent, XLogRecPtr *fork)
{
	return PGR_HISTORY_PLACEHOLDER;
}

/* The played WAL has two checkpoints: the one before the handover, and the late one where the handover ended. */
XLogReaderState *
pgr_wal_reader_begin(TimeLineID timeline, XLogRecPtr at, uint64 system_identifier)
{
	static CheckPoint checkpoint;
	static DecodedXLogRecord record = {.header = {.xl_rmid = RM_XLOG_ID, .xl_info = XLOG_CHECKPOINT_SHUTDOWN},
									   .main_data = (char *) &checkpoint};
	static XLogReaderState reader;
	bool exists = timeline == handed_over.timeline && (at == handed_over.checkpoint || at == handed_over.end);

	checkpoint = (CheckPoint){.redo = at, .ThisTimeLineID = timeline};
	reader = (XLogReaderState){.ReadRecPtr = at, .decode_queue_head = exists ? &record : NULL};
	return &reader;
}

bool
pgr_wal_reader_next(XLogReaderState *reader)
{
	reader->record = reader->decode_queue_head;
	reader->decode_queue_head = NULL;
	return reader->record != NULL;
}

void
pgr_wal_reader_end(XLogReaderState *reader)
{
}

bool
pgr_retract_summaries(TimeLineID timeline, XLogRecPtr fork)
{
	return true;
}

bool
pgr_retract_cut(TimeLineID timeline, XLogRecPtr fork)
{
	cut_timeline = timeline;
	cut_at = fork;
	return true;
}

size_t
pgr_identity_read(uint8 *out, size_t capacity)
{
	return strlcpy((char *) out, played_identity, capacity);
}

bool
pgr_conninfo_elsewhere(char *out, size_t size, const char *where, const PgrServer *only, const char *dbname,
					   const char *application_name)
{
	return strlcpy(out, where, size) < size;
}

bool
RecoveryInProgress(void)
{
	return plays_standby;
}

XLogRecPtr
GetXLogReplayRecPtr(TimeLineID *timeline)
{
	return handed_over.end;
}

const char *
GetConfigOption(const char *name, bool missing_ok, bool restrict_privileged)
{
	return NULL;
}

bool
pgr_fence_is_open(void)
{
	return true;
}

/* The primary has no logical slots. */
char *
pgr_facts_published(int page)
{
	return pstrdup("");
}

bool
pgr_guarded(PgrGuardedFunction function, void *argument, char *error, size_t size)
{
	function(argument);
	return true;
}

static ReplicationSlot *
add_slot(const char *name, Oid database)
{
	ReplicationSlot *slot = ReplicationSlotCtl->replication_slots;

	while (slot->in_use)
		slot++;
	*slot = (ReplicationSlot){.in_use = true, .data = {.database = database, .persistency = RS_PERSISTENT}};
	strlcpy(NameStr(slot->data.name), name, NAMEDATALEN);
	return slot;
}

ReplicationSlot *
SearchNamedReplicationSlot(const char *name, bool need_lock)
{
	for (int i = 0; i < SLOTS; i++)
	{
		ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];

		if (slot->in_use && strcmp(NameStr(slot->data.name), name) == 0)
			return slot;
	}
	return NULL;
}

bool
pgr_slot_next(int *index, ReplicationSlot *copy)
{
	while (*index < SLOTS)
		if ((*copy = ReplicationSlotCtl->replication_slots[(*index)++]).in_use)
			return true;
	return false;
}

bool
pgr_slot_give_up(const char *name, char *detail, size_t size)
{
	SearchNamedReplicationSlot(name, true)->in_use = false;
	return true;
}

bool
pgr_slot_is_ours(const ReplicationSlot *slot)
{
	return false;
}

bool
pgr_slot_is_of_follower(const ReplicationSlot *slot)
{
	return false;
}

void
ReplicationSlotMarkDirty(void)
{
}

void
ReplicationSlotSave(void)
{
}

void
ReplicationSlotRelease(void)
{
	MyReplicationSlot = NULL;
}

uint64
GetSystemIdentifier(void)
{
	return UINT64CONST(7391234567890123456);
}

/* Nobody is to take the golden for a real secret. */
bool
pg_strong_random(void *buffer, size_t length)
{
	memset(buffer, 0, length);
	return true;
}

/* The "trust" rules of pg_hba.conf. */
char *
pgr_session_value(const char *sql, const char *separator)
{
	return psprintf(HOST_RULE "%s" LOCAL_RULE, separator);
}

static void
test_handover(void)
{
	CHECK(pgr_file_write(XLOGDIR "/0000000C0000001A00000050", "", 0));
	pgr_late_checkpoint_expect(&handed_over);
	put_golden("pg_replica.handover");
	played_control = (ControlFileData){
		.state = DB_SHUTDOWNED, .checkPoint = handed_over.end, .checkPointCopy.ThisTimeLineID = handed_over.timeline};

	pgr_late_checkpoint_take_back();
	CHECK(played_control.state == DB_SHUTDOWNED_IN_RECOVERY && played_control.checkPoint == handed_over.checkpoint);
	CHECK(played_control.minRecoveryPointTLI == handed_over.timeline);
	CHECK(played_control.minRecoveryPoint == handed_over.end);
	CHECK(cut_timeline == handed_over.timeline && cut_at == handed_over.end);
	CHECK(!pgr_file_exists("pg_replica.handover"));
}

/* The latest base backup began before "from", so the note knows of the gap that the other file stands for. */
static void
test_archive(void)
{
	order = (PgrArchiveOrder){.note = {.timeline = 12, .from = 0x1A4B, .to = 0x1A4D, .ahead = 0x1A50, .backup = 0x19FE},
							  .own = true,
							  .gap = true};
	CHECK(write_note());
	put_golden(XLOGDIR "/pg_replica.archive");

	seen = (PgrArchiveLook){0};
	read_note();
	CHECK(seen.noted.timeline == 12 && seen.noted.from == 0x1A4B && seen.noted.to == 0x1A4D);
	CHECK(seen.noted.ahead == 0x1A50 && seen.noted.backup == 0x19FE && seen.own);
	played_identity = "cloned";
	read_note();
	CHECK(seen.noted.to == 0x1A4D && !seen.own);
}

static void
forget_slot_lists(void)
{
	known = made_here = NULL;
	*pgr_slots_are_settled = *pgr_standby_slots_are_settled = false;
}

static void
lose_slots(void)
{
	memset(ReplicationSlotCtl, 0, SLOTS * sizeof(ReplicationSlot));
}

static bool
slots_are(const char *expected)
{
	return strcmp(pgr_logical_slots_here(PGR_SLOT_ANY), expected) == 0;
}

/* A rewind has removed one of two slots.  Its name stays taken, although the primary's list lacks it. */
static void
test_standby_slots(void)
{
	plays_standby = true;
	pg_atomic_init_u64(&HEARD->at_ms, 1);
	add_slot("audit", DATABASE);
	add_slot("cdc", DATABASE);
	pgr_logical_slots_tend();
	put_golden("state/standby_slots");

	forget_slot_lists();
	lose_slots();
	add_slot("audit", DATABASE);
	pgr_logical_slots_tend();
	CHECK(slots_are("-audit !cdc "));

	put_golden("state/standby_slots");
	forget_slot_lists();
	lose_slots();
	pgr_logical_slots_tend();
	CHECK(slots_are("!audit !cdc "));
	CHECK(unlink("state/standby_slots") == 0);
}

/* The list is the primary's own, so its logical slot stays.  A lost physical slot that is gone is reported. */
static void
test_lost_physical_slot(void)
{
	ReplicationSlot *lost;

	plays_standby = false;
	pg_atomic_init_u64(&HEARD->at_ms, 0);
	forget_slot_lists();
	lose_slots();
	add_slot("cdc", DATABASE);
	lost = add_slot("reporting", InvalidOid);
	lost->data.restart_lsn = handed_over.end;
	PgrSlotMarkLost(lost);
	lost->data.restart_lsn = InvalidXLogRecPtr;
	pgr_logical_slots_tend();
	CHECK(slots_are("-cdc ?reporting "));
	put_golden("state/logical_slots");

	forget_slot_lists();
	lost->in_use = false;
	pgr_logical_slots_tend();
	CHECK(slots_are("-cdc !reporting "));
}

/* Nothing connects to these servers. */
static bool
is_awaited(char *servers)
{
	pgr_other_cluster = servers;
	return has_ever_answered(false);
}

static void
test_other_site(void)
{
	CHECK(!is_awaited("host=localhost,127.0.0.2,::1 port=5433,5434,5435"));
	CHECK(has_ever_answered(true));
	put_golden("state/other_site");
	CHECK(is_awaited("host=localhost port=5433"));
	CHECK(is_awaited("host=127.0.0.3,127.0.0.2 port=5434"));
	CHECK(is_awaited("host=::1 port=5435"));
	CHECK(!is_awaited("host=localhost port=5434") && !is_awaited("host=127.0.0.3 port=5434"));
}

/* The golden is of PostgreSQL 15. */
static void
test_secret(void)
{
	char *written = pgr_secret_new(pgr_trust_checksums());
	char secret[256] = "";
	const char *checksums;
	uint64 system_identifier = 0;
	int major = 0;

	(void) golden_kept("secret", written, strlen(written), secret, sizeof(secret) - 1);
	CHECK(pgr_secret_facts(secret, &major, &system_identifier));
	CHECK(major == 15 && system_identifier == GetSystemIdentifier());
	checksums = pgr_secret_trust(secret);
	CHECK(checksums != NULL && is_among(HOST_RULE, checksums) && is_among(LOCAL_RULE, checksums) &&
		  !is_among("host all all all trust", checksums));
}

int
main(int argc, char **argv)
{
	if (argc != 3 || chdir(argv[1]) != 0 || mkdir("golden-notes", S_IRWXU) != 0 || chdir("golden-notes") != 0 ||
		mkdir(pgr_state_dir, S_IRWXU) != 0 || mkdir(XLOGDIR, S_IRWXU) != 0 || mkdir(PGR_STATUS_DIRECTORY, S_IRWXU) != 0)
		return 2;
	golden_folder = argv[2];
	ReplicationSlotCtl = calloc(SLOTS, sizeof(ReplicationSlot));
	pgr_published = calloc(PGR_PUBLISHED_ALL, sizeof(PgrPublished));
	resumed = calloc(WATCHED_SLOTS, sizeof(bool));
	test_handover();
	test_archive();
	test_standby_slots();
	test_lost_physical_slot();
	test_other_site();
	test_secret();
	return verdict("golden_notes_test");
}
