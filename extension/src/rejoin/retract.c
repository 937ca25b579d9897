/*
 * rejoin/retract.c
 *		A crashed primary takes back the end of its own WAL, and needs no rewind.
 *
 * Replay from its last checkpoint restores every page that changed since, from
 * images in the WAL.  If it ends at the fork, that is the state which the
 * cluster went on from, as long as nothing from behind the fork is on disk that
 * replay does not restore.
 */
#include "postgres.h"
#include "base/compat.h"

#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"

#include "base/control_file.h"
#include "base/text.h"
#include "rejoin/retract.h"
#include "rejoin/retract_steps.h"
#include "rejoin/work.h"
#include "state/machine_crash.h"

static void
take_control(const ControlFileData *control, PgrRetractFacts *facts)
{
	facts->checkpoint = control->checkPoint;
	facts->checkpoint_timeline = control->checkPointCopy.ThisTimeLineID;
	facts->has_page_images = control->checkPointCopy.fullPageWrites;
	facts->logs_hints = control->data_checksum_version != 0 || control->wal_log_hints;
}

/* The expensive checks run only if the cheap ones find no hindrance. */
static PgrHindrance
look(const ControlFileData *control, PgrLostWal *lost, PgrRetractFacts *facts)
{
	PgrHindrance hindrance;

	take_control(control, facts);
	facts->reads_archive = recoveryRestoreCommand != NULL && recoveryRestoreCommand[0] != '\0';
	facts->has_lost_wal = pgr_lost_wal_read(facts->timeline, facts->fork, control, lost);
	facts->lost_record = lost->hindrance;
	facts->is_complete = true;
	facts->next_oid = PG_UINT32_MAX;
	hindrance = pgr_retract_hinders(facts);
	if (hindrance != PGR_NOTHING_HINDERS || !facts->has_lost_wal)
		return hindrance;

	pgr_common_wal_read(control, lost, facts);
	pgr_lost_blocks_look(control, lost, pgr_machine_crashed(), &facts->blocks);
	facts->highest_file = pgr_lost_blocks_highest_file();
	return pgr_retract_hinders(facts);
}

bool
pgr_retract(TimeLineID timeline, XLogRecPtr fork, char *why, size_t why_size)
{
	PgrRetractFacts facts = {.timeline = timeline, .fork = fork};
	ControlFileData control;
	PgrLostWal lost;
	PgrHindrance hindrance;

	if (!pgr_control_read(XLOG_CONTROL_FILE, &control))
		return pgr_fail(why, why_size, "reading " XLOG_CONTROL_FILE " failed: %m");
	hindrance = look(&control, &lost, &facts);
	if (hindrance != PGR_NOTHING_HINDERS)
		return pgr_fail(why, why_size, "%s", pgr_retract_hindrance_words(hindrance));
	if (!facts.has_lost_wal)
		return !pgr_retract_was_begun(timeline, fork) || pgr_retract_cut(timeline, fork) ||
			   pgr_fail(why, why_size, "cutting its WAL failed: %m");

	ereport(LOG, (errmsg("pg_replica takes back this node's WAL from %X/%X to %X/%X on timeline %u",
						 LSN_FORMAT_ARGS(lost.end), LSN_FORMAT_ARGS(fork), timeline),
				  errdetail(
					  "%llu bytes of its WAL are not part of the cluster's history. No data file has anything of them.",
					  (unsigned long long) (lost.end - fork))));
	if (!pgr_retract_repair(&control, &lost, timeline, fork))
		return pgr_fail(why, why_size, "taking back what lost transactions did failed: %m");
	pgr_attempt_keep_wal(timeline, fork, lost.end);
	return pgr_retract_cut(timeline, fork) || pgr_fail(why, why_size, "cutting its WAL failed: %m");
}
