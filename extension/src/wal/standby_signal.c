/*
 * wal/standby_signal.c
 *		The file that has a server start as a standby.
 *
 * Only an election makes a primary.  So the file is there whenever a server that
 * is a node may start, and whatever its settings say by then: without pg_replica
 * among its libraries a former primary would otherwise take writes beside the one
 * that was elected in its place.
 *
 * Postgres looks at a start whether there is something of this name, and removes
 * it at a promotion.  That of a primary is a socket: base backups leave it out, and
 * a copy that has it would never end its recovery.  That of a standby is an empty
 * file, as Postgres's programs make it.
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "catalog/pg_control.h"
#include "storage/ipc.h"

#include "base/control_file.h"
#include "base/files.h"
#include "wal/standby_signal.h"

/* A primary's file has this content where no socket can be made, and in former releases. */
#define OF_A_PRIMARY "This server was a primary.\n"

static bool
make_signal(bool of_a_primary)
{
	if (of_a_primary && mknod(STANDBY_SIGNAL_FILE, S_IFSOCK | S_IRUSR | S_IWUSR, 0) == 0)
		return pgr_file_fsync(".");
	return pgr_file_write(STANDBY_SIGNAL_FILE, OF_A_PRIMARY, of_a_primary ? strlen(OF_A_PRIMARY) : 0);
}

bool
pgr_standby_signal_is_of_a_primary(void)
{
	struct stat status;

	return stat(STANDBY_SIGNAL_FILE, &status) == 0 && (S_ISSOCK(status.st_mode) || status.st_size > 0);
}

/* A backup that lacks the file has a label, until it has run. */
static bool
data_is_of_a_primary(void)
{
	ControlFileData control;

	return !pgr_file_exists(BACKUP_LABEL_FILE) &&
		   !(pgr_control_read(XLOG_CONTROL_FILE, &control) &&
			 (control.state == DB_SHUTDOWNED_IN_RECOVERY || control.state == DB_IN_ARCHIVE_RECOVERY));
}

bool
pgr_standby_signal_ensure(bool is_node)
{
	if (pgr_file_exists(STANDBY_SIGNAL_FILE) && !(is_node && pgr_standby_signal_is_of_a_primary()))
		return true;
	return make_signal(!is_node && data_is_of_a_primary());
}

void
pgr_standby_signal_tend(void)
{
	static bool failed = false;

	if (RecoveryInProgress() || pgr_file_exists(STANDBY_SIGNAL_FILE))
		return;
	if (!make_signal(true) && !failed)
		ereport(LOG,
				(errcode_for_file_access(), errmsg("pg_replica could not create file \"%s\": %m", STANDBY_SIGNAL_FILE),
				 errdetail("If this server started without pg_replica now, it would be a second primary.")));
	failed = !pgr_file_exists(STANDBY_SIGNAL_FILE);
}

static void
put_back(int code, Datum argument)
{
	(void) make_signal(true);
}

void
pgr_standby_signal_lift(void)
{
	if (!pgr_file_exists(STANDBY_SIGNAL_FILE) || !data_is_of_a_primary())
		return;
	on_proc_exit(put_back, 0);
	(void) unlink(STANDBY_SIGNAL_FILE);
}
