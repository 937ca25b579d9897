/*
 * wal/minimal_level.c
 *		Data of a server that ran with wal_level = minimal.
 *
 * Postgres lets no server start as a standby whose pg_control says that its WAL
 * was written at this level: such WAL leaves out what a backup would need.  But
 * behind the checkpoint of a clean shutdown there is no WAL, and nothing is
 * missing in the data.  Then the level is only the setting of the last start,
 * and pg_control is given the one that is in force from now on, as Postgres
 * itself does at the start of a primary.
 *
 * A node never runs at this level.  In a node's data it was left by pg_resetwal.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "common/controldata_utils.h"
#include "miscadmin.h"

#include "base/control_file.h"
#include "base/files.h"
#include "wal/minimal_level.h"

/*
 * Also when a start as a standby was tried and refused, as a former release
 * did: it has replayed nothing.  A standby that heard from its primary that
 * the level is minimal has.
 */
static bool
ends_with_a_shutdown(const ControlFileData *control)
{
	bool at_a_shutdown = control->checkPoint == control->checkPointCopy.redo;
	bool was_refused = control->state == DB_IN_ARCHIVE_RECOVERY && control->minRecoveryPoint <= control->checkPoint &&
					   !control->backupEndRequired && XLogRecPtrIsInvalid(control->backupStartPoint);

	return at_a_shutdown && (control->state == DB_SHUTDOWNED || was_refused);
}

bool
pgr_minimal_level_is_set(void)
{
	ControlFileData control;

	return pgr_control_read(XLOG_CONTROL_FILE, &control) && control.wal_level == WAL_LEVEL_MINIMAL;
}

bool
pgr_minimal_level_leave(void)
{
	ControlFileData control;

	if (!pgr_control_read(XLOG_CONTROL_FILE, &control) || control.wal_level != WAL_LEVEL_MINIMAL)
		return false;
	if (!ends_with_a_shutdown(&control))
		ereport(FATAL,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("this server ran with \"wal_level\" = minimal and was not shut down cleanly, so it cannot "
						"become a node yet"),
				 errdetail("Its data is whole, and was not changed."),
				 errhint("Start it once without pg_replica in \"shared_preload_libraries\" and with \"wal_level\" = "
						 "replica%s, stop it with \"pg_ctl stop\", and start it with pg_replica again.",
						 pgr_file_exists(STANDBY_SIGNAL_FILE)
							 ? ", after removing the file \"standby.signal\" from the data directory"
							 : "")));
	control.wal_level = WAL_LEVEL_REPLICA;
	update_controlfile(DataDir, &control, true);
	ereport(LOG, (errmsg("pg_replica raised the level of the WAL in pg_control from minimal to replica"),
				  errdetail("The server was shut down cleanly, so there is no WAL that lacks anything.")));
	return true;
}
