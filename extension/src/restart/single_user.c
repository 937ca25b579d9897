/*
 * restart/single_user.c
 *		Single-user mode on the data of a node.
 *
 * It is never refused: pg_rewind runs it, and it may be the only way into the data.
 */
#include "postgres.h"

#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "utils/guc.h"

#include "base/control_file.h"
#include "base/files.h"
#include "base/text.h"
#include "restart/restart.h"
#include "settings/settings.h"
#include "state/identity.h"
#include "state/published_tables.h"
#include "wal/minimal_level.h"

/* This file is there while the server is down, if it stopped as the primary during a pause. */
#define PAUSED_FILE pgr_sprintf("%s/stopped_paused", pgr_state_dir)

void
pgr_single_user_note_pause(bool stops_as_primary)
{
	PgrTable status;

	if (stops_as_primary && pgr_table_find("status", &status) && status.n_rows > 0 &&
		strcmp(pgr_table_value(&status, 0, "paused"), "true") == 0)
		(void) pgr_file_write(PAUSED_FILE, "", 0);
	else if (pgr_file_exists(PAUSED_FILE))
		(void) unlink(PAUSED_FILE);
}

/* Without standby.signal, a standby writes WAL on its primary's timeline, which would be taken for the primary's. */
static void
disown_standby(void)
{
	ControlFileData control;

	if (!pgr_file_may_exist(STANDBY_SIGNAL_FILE) && pgr_control_read(XLOG_CONTROL_FILE, &control) &&
		control.state == DB_SHUTDOWNED_IN_RECOVERY && !pgr_identity_mark_copy(false))
		ereport(FATAL, (errcode_for_file_access(), errmsg("could not write file \"%s\": %m", PGR_IDENTITY_FILE)));
}

void
pgr_single_user_begin(void)
{
	if (pgr_node_name[0] == '\0')
		return;
	/* The synchronous modes write this on every node, even on a witness.  No standby can connect now. */
	SetConfigOption("synchronous_standby_names", "", PGC_POSTMASTER, PGC_S_OVERRIDE);
	if (!pgr_file_exists(PGR_IDENTITY_FILE))
		return;
	if (pgr_minimal_level_is_set() && pgr_identity_names_a_node())
		pgr_identity_mark_reset();
	disown_standby();
	/* pg_rewind refuses for good data that has once run without these. */
	SetConfigOption("wal_log_hints", "on", PGC_POSTMASTER, PGC_S_OVERRIDE);
	SetConfigOption("full_page_writes", "on", PGC_POSTMASTER, PGC_S_OVERRIDE);
	if (!pgr_file_exists(PAUSED_FILE))
		ereport(WARNING,
				(errmsg("pg_replica may undo what is changed in single-user mode"),
				 errdetail("Node \"%s\" was not stopped as the primary while failover was paused. If another node has "
						   "taken over, the next start rewinds this data.",
						   pgr_node_name),
				 errhint("Call pg_replica.pause(), stop the node that is the primary then, and work there.")));
}
