/*
 * check/logical_slots.c
 *		Slots that are lost, and logical slots that a change of the primary leaves behind.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xlog.h"

#include "assistant/slots/logical_slots.h"
#include "check/subjects.h"
#include "state/node_table.h"

void
pgr_report_logical_slots(PgrReport *to)
{
	char *uncopied = pgr_logical_slots_here(PGR_SLOT_UNCOPIED);
	char *left = pgr_logical_slots_here(PGR_SLOT_LEFT_BEHIND);
	char *lost = pgr_logical_slots_here(PGR_SLOT_INVALID);

	if (lost[0] != '\0')
		pgr_check_report(to, "lost slots", lost, false,
						 "these slots are invalid: WAL or rows that their readers need are gone, and the readers fail",
						 "Stop the reader, and run SELECT pg_drop_replication_slot('...') here, or for a copy on the "
						 "primary. Then set the reader up anew, with a new copy of the data: see \"A slot is lost\" in "
						 "troubleshooting.md.");
	if (uncopied[0] != '\0' && !RecoveryInProgress() && pgr_node_count() > 1)
		pgr_check_report(to, "logical slots", uncopied, false,
						 "they stay behind at the next failover, and switchover() and restart() refuse",
						 PGR_KEEP_LOGICAL_SLOTS);
	if (left[0] != '\0')
		pgr_check_report(
			to, "slots left behind", left, false,
			"a change of the primary has lost these slots, and their readers fail. A reader may "
			"lack rows, and may have commits that the cluster has not",
			"Stop the reader, and empty its copy of the tables. Run SELECT pg_drop_replication_slot('...') "
			"here. Let the reader make a new slot and copy all rows again: see logical-replication.md.");
}
