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
 * it at a promotion.  That of a running primary is a socket: base backups leave it
 * out, and a copy that has it would never end its recovery.  After a shutdown it is a
 * plain file, which every program can copy and pg_rewind can replace.  That of a
 * standby is an empty file, as Postgres's programs make it.
 *
 * An operator can remove the file, and start the server without pg_replica.  A
 * second file, which names the timeline that the first one guards, tells that
 * from a promotion: a promotion leaves the timeline.
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "catalog/pg_control.h"
#include "common/file_perm.h"
#include "replication/walreceiver.h"
#include "storage/ipc.h"

#include "base/control_file.h"
#include "base/files.h"
#include "wal/standby_signal.h"

/* The content of a primary's file where that is no socket.  Any content means the same. */
#define OF_A_PRIMARY                                                                                    \
	"This server was the primary of a cluster of pg_replica, and another one may be the primary now.\n" \
	"Without pg_replica it takes no writes until this file is removed.\n"

#define GUARDED_FILE "pg_replica.guarded"

static bool
make_signal(bool of_a_primary)
{
	if (of_a_primary && mknod(STANDBY_SIGNAL_FILE, S_IFSOCK | pg_file_create_mode, 0) == 0)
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

	return !pgr_file_may_exist(BACKUP_LABEL_FILE) &&
		   !(pgr_control_read(XLOG_CONTROL_FILE, &control) &&
			 (control.state == DB_SHUTDOWNED_IN_RECOVERY || control.state == DB_IN_ARCHIVE_RECOVERY));
}

static void
make_plain_after_shutdown(int code, Datum argument)
{
	ControlFileData control;
	struct stat status;

	if (lstat(STANDBY_SIGNAL_FILE, &status) == 0 && S_ISSOCK(status.st_mode) &&
		pgr_control_read(XLOG_CONTROL_FILE, &control) && control.state == DB_SHUTDOWNED)
		(void) pgr_file_write(STANDBY_SIGNAL_FILE, OF_A_PRIMARY, strlen(OF_A_PRIMARY));
}

bool
pgr_standby_signal_ensure(bool is_node)
{
	static bool is_registered = false;

	if (!is_registered)
		on_proc_exit(make_plain_after_shutdown, 0);
	is_registered = true;
	if (pgr_file_exists(STANDBY_SIGNAL_FILE) && !(is_node && pgr_standby_signal_is_of_a_primary()))
		return true;
	/* Until replay begins, a primary's data beside a standby's file would look as if it had run without pg_replica. */
	(void) unlink(GUARDED_FILE);
	/* Where the disk is full, a primary's file makes a standby as well. */
	return make_signal(!is_node && data_is_of_a_primary()) || pgr_file_exists(STANDBY_SIGNAL_FILE);
}

void
pgr_standby_signal_tend(void)
{
	static bool failed = false;

	/* A copy of a primary's data has become a standby.  Base backups of a standby have the file. */
	if (WalRcvStreaming() && pgr_standby_signal_is_of_a_primary())
		(void) make_signal(false);
	if (RecoveryInProgress() || pgr_file_exists(STANDBY_SIGNAL_FILE))
		return;
	if (!make_signal(true) && !failed)
		ereport(LOG,
				(errcode_for_file_access(), errmsg("pg_replica could not create file \"%s\": %m", STANDBY_SIGNAL_FILE),
				 errdetail("If this server started without pg_replica now, it could cause split brain.")));
	failed = !pgr_file_exists(STANDBY_SIGNAL_FILE);
}

void
pgr_standby_signal_guards(TimeLineID timeline)
{
	static TimeLineID noted = 0;
	char text[16];

	if (timeline > noted && pgr_file_exists(STANDBY_SIGNAL_FILE) &&
		pgr_file_write(GUARDED_FILE, text, snprintf(text, sizeof(text), "%u\n", timeline)))
		noted = timeline;
}

/* Each start writes postmaster.opts, and one with pg_replica writes GUARDED_FILE afterwards. */
static bool
was_started_without_pg_replica(void)
{
	struct stat start, note;

	return stat("postmaster.opts", &start) == 0 && stat(GUARDED_FILE, &note) == 0 &&
		   (start.st_mtime - note.st_mtime) * INT64CONST(1000000000) + start.st_mtim.tv_nsec > note.st_mtim.tv_nsec;
}

bool
pgr_standby_signal_was_evaded(void)
{
	ControlFileData control;
	char *guarded = pgr_file_read(GUARDED_FILE, 16, NULL);
	bool evaded = guarded != NULL && was_started_without_pg_replica() && !pgr_standby_signal_is_of_a_primary() &&
				  data_is_of_a_primary() && pgr_control_read(XLOG_CONTROL_FILE, &control) &&
				  control.state != DB_IN_CRASH_RECOVERY &&
				  Max(control.checkPointCopy.ThisTimeLineID, control.minRecoveryPointTLI) <= strtoul(guarded, NULL, 10);

	free(guarded);
	return evaded;
}

static void
put_back(int code, Datum argument)
{
	(void) make_signal(true);
	make_plain_after_shutdown(code, argument);
}

void
pgr_standby_signal_lift(void)
{
	if (!pgr_file_exists(STANDBY_SIGNAL_FILE) || !data_is_of_a_primary())
		return;
	on_proc_exit(put_back, 0);
	(void) unlink(STANDBY_SIGNAL_FILE);
}
