/*
 * state/data_verdict.c
 *		Decides whose data this is, and reads and writes nothing.
 *
 * A copy may be older than what the node has acknowledged, so it must not count as the node's own (rule A9).
 */
#include "postgres.h"

#include "state/data_verdict.h"

static PgrDataVerdict
as(PgrDataVerdict verdict, PgrDataKind kind, bool loses_identity)
{
	verdict.kind = kind;
	verdict.loses_identity = loses_identity;
	return verdict;
}

PgrDataVerdict
pgr_data_verdict(const PgrDataFacts *facts)
{
	bool fits = facts->identity == PGR_IDENTITY_FITS;
	bool is_elsewhere = facts->identity == PGR_IDENTITY_OTHER_DIRECTORY;
	bool names_a_node = fits || is_elsewhere || facts->identity == PGR_IDENTITY_OTHER_NODE;
	/* A rewind or clone removes the identity before it brings a label, and accepts the label before it writes one. */
	bool is_new_backup = facts->has_foreign_label && names_a_node;
	bool is_new_restore = facts->has_foreign_label && facts->asks_for_recovery;
	bool recovers = is_new_restore || facts->recovery_goes_on;
	PgrDataVerdict verdict = {
		.recovers = recovers,
		.is_beside_node = facts->noted_path_in_use && (recovers || facts->identity != PGR_IDENTITY_NONE),
		/* If the data is no copy, or the operator has set another name, the state directory is in the wrong place. */
		.takes_noted_name = facts->same_path && (recovers || is_elsewhere || (fits && is_new_backup)),
		.cancels_job = facts->same_path && is_new_backup,
		.is_as_stopped = facts->same_identity && facts->same_stop && !facts->earlier_generation};

	if (is_new_restore)
		return as(verdict, PGR_DATA_NEW_RESTORE, false);
	if (is_new_backup && !recovers)
		return as(verdict, facts->is_set_up_as_standby ? PGR_DATA_STANDBY_COPY : PGR_DATA_COPY, true);
	if (verdict.is_beside_node)
		return as(verdict, PGR_DATA_COPY, false);
	if (facts->has_job)
		return as(verdict, PGR_DATA_NOBODYS, false);
	if (verdict.is_as_stopped)
		return as(verdict, fits ? PGR_DATA_OWN : PGR_DATA_MOVED, false);
	if (facts->ran_alone && (fits || facts->was_member))
		return as(verdict, PGR_DATA_WRITTEN_ALONE, false);
	if (facts->wal_was_reset && names_a_node)
		return as(verdict, PGR_DATA_RESET, false);
	/* The identity still fits in a copy that was put back, and in the directory that the data was moved from. */
	if (fits && (facts->earlier_generation || (facts->same_identity && !facts->same_inode)))
		return as(verdict, PGR_DATA_COPY, true);
	if (fits)
		return as(verdict, PGR_DATA_OWN, false);
	/* It was moved without a note of a clean stop, as after a crash.  No newer data is known, but there may be some. */
	if (is_elsewhere && facts->same_identity && facts->present_generation)
		return as(verdict, PGR_DATA_STANDBY_COPY, true);
	if (facts->identity == PGR_IDENTITY_STANDBY_COPY)
		return as(verdict, PGR_DATA_STANDBY_COPY, false);
	return as(verdict, facts->identity == PGR_IDENTITY_NONE ? PGR_DATA_NOBODYS : PGR_DATA_COPY, false);
}
