/*
 * data_verdict_test.c
 *		Whose data a start finds after each ordinary act of an operator.
 *
 * A plain program that needs no server; see run.sh beside it.
 */
#include "postgres.h"

#include "check.h"
#include "state/data_verdict.h"

#define AT_NODE .was_member = true, .same_path = true
#define IN_PLACE AT_NODE, .identity = PGR_IDENTITY_FITS, .same_identity = true, .same_inode = true
#define ON_NEW_DISK AT_NODE, .identity = PGR_IDENTITY_OTHER_DIRECTORY, .same_identity = true
#define BESIDE \
	.was_member = true, .identity = PGR_IDENTITY_OTHER_DIRECTORY, .same_identity = true, .noted_path_in_use = true
#define NEWEST .present_generation = true
#define OLDER .earlier_generation = true
#define STOPPED NEWEST, .same_stop = true
#define BACKUP .has_foreign_label = true

#define MARKED .loses_identity = true
#define RENAMED .takes_noted_name = true
#define REPLACES RENAMED, .cancels_job = true

static const struct
{
	const char *act;
	PgrDataFacts facts;
	PgrDataVerdict verdict;
} rows[] = {
	{"initdb", {0}, {PGR_DATA_NOBODYS}},
	{"initdb in the place of a node", {AT_NODE}, {PGR_DATA_NOBODYS}},
	{"restart", {IN_PLACE, STOPPED}, {PGR_DATA_OWN, .is_as_stopped = true}},
	{"crash", {IN_PLACE, NEWEST}, {PGR_DATA_OWN}},
	{"crash in a clone", {AT_NODE, BACKUP, .has_job = true}, {PGR_DATA_NOBODYS}},
	{"full disk, where no stop could be noted", {IN_PLACE, NEWEST}, {PGR_DATA_OWN}},
	{"update from a release that kept no note", {PGR_IDENTITY_FITS, .was_member = true}, {PGR_DATA_OWN}},
	{"move", {ON_NEW_DISK, STOPPED}, {PGR_DATA_MOVED, RENAMED, .is_as_stopped = true}},
	{"move after a crash, or from a full disk", {ON_NEW_DISK, NEWEST}, {PGR_DATA_STANDBY_COPY, MARKED, RENAMED}},
	{"move in a clone", {ON_NEW_DISK, NEWEST, .has_job = true}, {PGR_DATA_NOBODYS, RENAMED}},
	{"start of what a move left behind", {PGR_IDENTITY_FITS, NEWEST, .same_identity = true}, {PGR_DATA_COPY, MARKED}},
	{"older snapshot, put back", {IN_PLACE, OLDER}, {PGR_DATA_COPY, MARKED}},
	{"older snapshot with the same control file", {IN_PLACE, OLDER, .same_stop = true}, {PGR_DATA_COPY, MARKED}},
	{"older snapshot on a new disk", {ON_NEW_DISK, OLDER}, {PGR_DATA_COPY, RENAMED}},
	{"snapshot of another node", {AT_NODE, NEWEST, .identity = PGR_IDENTITY_OTHER_NODE}, {PGR_DATA_COPY}},
	{"snapshot beside its node", {BESIDE, STOPPED}, {PGR_DATA_COPY, .is_beside_node = true, .is_as_stopped = true}},
	{"restart of a copy", {AT_NODE, NEWEST, .identity = PGR_IDENTITY_COPY}, {PGR_DATA_COPY}},
	{"base backup", {ON_NEW_DISK, NEWEST, BACKUP}, {PGR_DATA_COPY, MARKED, REPLACES}},
	{"base backup over a clone", {IN_PLACE, BACKUP, .has_job = true}, {PGR_DATA_COPY, MARKED, REPLACES}},
	{"base backup beside its node", {BESIDE, BACKUP}, {PGR_DATA_COPY, MARKED, .is_beside_node = true}},
	{"base backup as a standby",
	 {ON_NEW_DISK, BACKUP, .is_set_up_as_standby = true},
	 {PGR_DATA_STANDBY_COPY, MARKED, REPLACES}},
	{"restart of that standby", {AT_NODE, BACKUP, .identity = PGR_IDENTITY_STANDBY_COPY}, {PGR_DATA_STANDBY_COPY}},
	{"restore",
	 {IN_PLACE, OLDER, BACKUP, .asks_for_recovery = true},
	 {PGR_DATA_NEW_RESTORE, REPLACES, .recovers = true}},
	{"restart of a restore", {AT_NODE, .recovery_goes_on = true}, {PGR_DATA_NOBODYS, RENAMED, .recovers = true}},
	{"recovery.signal without a backup", {IN_PLACE, NEWEST, .asks_for_recovery = true}, {PGR_DATA_OWN}},
	{"pg_resetwal", {IN_PLACE, NEWEST, .wal_was_reset = true}, {PGR_DATA_RESET}},
	{"pg_resetwal and a move", {ON_NEW_DISK, NEWEST, .wal_was_reset = true}, {PGR_DATA_RESET, RENAMED}},
	{"pg_resetwal before found()", {.wal_was_reset = true}, {PGR_DATA_NOBODYS}},
	{"writes without pg_replica", {IN_PLACE, NEWEST, .ran_alone = true}, {PGR_DATA_WRITTEN_ALONE}},
	{"the same after leaving the cluster", {.ran_alone = true}, {PGR_DATA_NOBODYS}},
};

#define EXPECT(field) CHECK_OR_SAY(found.field == rows[i].verdict.field, ": %s", rows[i].act)

int
main(void)
{
	for (size_t i = 0; i < lengthof(rows); i++)
	{
		PgrDataVerdict found = pgr_data_verdict(&rows[i].facts);

		EXPECT(kind);
		EXPECT(loses_identity);
		EXPECT(recovers);
		EXPECT(is_beside_node);
		EXPECT(takes_noted_name);
		EXPECT(cancels_job);
		EXPECT(is_as_stopped);
	}
	return verdict("data_verdict_test");
}
