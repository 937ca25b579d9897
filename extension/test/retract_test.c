/*
 * retract_test.c
 *		Each condition under which a crashed primary cuts its WAL hinders it by
 *		itself, and by its own name.
 *
 * A plain program: it links rejoin/retract_decision.c.  See run.sh beside it.
 */
#include "postgres.h"

#include "access/clog.h"
#include "access/commit_ts.h"
#include "access/heapam_xlog.h"
#include "access/multixact.h"
#include "access/xact.h"
#include "catalog/pg_control.h"

#include "check.h"
#include "rejoin/retract_decision.h"

#define CHECK(condition) CHECK_OR_SAY(condition, "%s", "")

#define FORK 1000

/* A primary that crashed with some WAL that nobody has. */
static PgrRetractFacts
crashed(void)
{
	return (PgrRetractFacts){.timeline = 2,
							 .fork = FORK,
							 .checkpoint = FORK - 200,
							 .checkpoint_timeline = 2,
							 .has_page_images = true,
							 .logs_hints = true,
							 .has_lost_wal = true,
							 .is_complete = true,
							 .next_oid = 20000,
							 .highest_file = 19999};
}

#define HINDERS(change, expected)                                               \
	do                                                                          \
	{                                                                           \
		PgrRetractFacts facts = crashed();                                      \
		facts.change;                                                           \
		CHECK_OR_SAY(pgr_retract_hinders(&facts) == (expected), ": %s",         \
					 pgr_retract_hindrance_words(pgr_retract_hinders(&facts))); \
	} while (0)

static void
each_condition_hinders(void)
{
	HINDERS(has_lost_wal = true, PGR_NOTHING_HINDERS);
	HINDERS(checkpoint = FORK, PGR_CHECKPOINT_IS_LOST);
	HINDERS(checkpoint_timeline = 1, PGR_CHECKPOINT_OF_FORMER_TIMELINE);
	HINDERS(reads_archive = true, PGR_READS_ARCHIVE);
	HINDERS(has_page_images = false, PGR_LACKS_PAGE_IMAGES);
	HINDERS(logs_hints = false, PGR_LACKS_LOGGED_HINTS);
	HINDERS(lost_record = PGR_LOST_ORIGIN, PGR_LOST_ORIGIN);
	HINDERS(is_complete = false, PGR_WAL_IS_INCOMPLETE);
	HINDERS(blocks.changed = 1, PGR_LOST_CHANGE_IS_ON_DISK);
	HINDERS(blocks.torn = 1, PGR_PAGE_MAY_BE_TORN);
	HINDERS(highest_file = 20000, PGR_FILE_NUMBER_IS_FREE);
}

/* Without lost WAL it starts as ever, whatever the rest is; but not if its own checkpoint cannot be read. */
static void
nothing_to_cut(void)
{
	PgrRetractFacts facts = {.timeline = 2, .fork = FORK, .checkpoint = FORK - 200};

	CHECK(pgr_retract_hinders(&facts) == PGR_NOTHING_HINDERS);
	facts.checkpoint = FORK + 200;
	CHECK(pgr_retract_hinders(&facts) == PGR_CHECKPOINT_IS_LOST);
}

static PgrHindrance
record(RmgrId manager, uint8 info)
{
	PgrLostRecord record = {.manager = manager, .info = info};

	return pgr_retract_record_hinders(&record);
}

static void
records_that_change_more_than_pages_hinder(void)
{
	PgrLostRecord end = {.manager = RM_XACT_ID, .info = XLOG_XACT_ABORT | XLOG_XACT_HAS_INFO};

	CHECK(pgr_retract_record_hinders(&end) == PGR_NOTHING_HINDERS);
	end.has_origin = true;
	CHECK(pgr_retract_record_hinders(&end) == PGR_LOST_ORIGIN);
	end.files = 1;
	CHECK(pgr_retract_record_hinders(&end) == PGR_LOST_FILES);
	end.files = 0;
	end.flushes_at_once = true;
	CHECK(pgr_retract_record_hinders(&end) == PGR_LOST_FILES);

	CHECK(record(RM_XACT_ID, XLOG_XACT_PREPARE) == PGR_LOST_PREPARED_TRANSACTION);
	CHECK(record(RM_XACT_ID, XLOG_XACT_COMMIT_PREPARED | XLOG_XACT_HAS_INFO) == PGR_LOST_PREPARED_TRANSACTION);
	CHECK(record(RM_XACT_ID, XLOG_XACT_ABORT_PREPARED) == PGR_LOST_PREPARED_TRANSACTION);
	CHECK(record(RM_XACT_ID, XLOG_XACT_ASSIGNMENT) == PGR_NOTHING_HINDERS);

	CHECK(record(RM_XLOG_ID, XLOG_FPI_FOR_HINT) == PGR_NOTHING_HINDERS);
	CHECK(record(RM_XLOG_ID, XLOG_CHECKPOINT_ONLINE) == PGR_LOST_CHECKPOINT_RECORD);
	CHECK(record(RM_XLOG_ID, XLOG_FPW_CHANGE) == PGR_LOST_CHECKPOINT_RECORD);
	CHECK(record(RM_XLOG_ID, XLOG_PARAMETER_CHANGE) == PGR_LOST_CHECKPOINT_RECORD);
	CHECK(record(RM_XLOG_ID, XLOG_OVERWRITE_CONTRECORD) == PGR_LOST_CHECKPOINT_RECORD);

	CHECK(record(RM_SMGR_ID, 0x10) == PGR_LOST_FILES);
	CHECK(record(RM_DBASE_ID, 0x00) == PGR_LOST_FILES);
	CHECK(record(RM_TBLSPC_ID, 0x00) == PGR_LOST_FILES);
	CHECK(record(RM_RELMAP_ID, 0x00) == PGR_LOST_FILES);
	CHECK(record(RM_HEAP2_ID, XLOG_HEAP2_MULTI_INSERT | XLOG_HEAP_INIT_PAGE) == PGR_NOTHING_HINDERS);

	CHECK(record(RM_CLOG_ID, CLOG_ZEROPAGE) == PGR_NOTHING_HINDERS);
	CHECK(record(RM_CLOG_ID, CLOG_TRUNCATE) == PGR_LOST_TRUNCATED_STATUS);
	CHECK(record(RM_COMMIT_TS_ID, COMMIT_TS_TRUNCATE) == PGR_LOST_TRUNCATED_STATUS);
	CHECK(record(RM_MULTIXACT_ID, XLOG_MULTIXACT_CREATE_ID) == PGR_NOTHING_HINDERS);
	CHECK(record(RM_MULTIXACT_ID, XLOG_MULTIXACT_TRUNCATE_ID) == PGR_LOST_TRUNCATED_STATUS);
	CHECK(record(RM_REPLORIGIN_ID, 0x00) == PGR_LOST_ORIGIN);
	CHECK(record(RM_MIN_CUSTOM_ID, 0x00) == PGR_LOST_UNKNOWN_RECORD);
}

int
main(void)
{
	each_condition_hinders();
	nothing_to_cut();
	records_that_change_more_than_pages_hinder();
	for (int i = 0; i < PGR_HINDRANCES; i++)
		CHECK(pgr_retract_hindrance_words(i) != NULL);
	return verdict("retract_test");
}
