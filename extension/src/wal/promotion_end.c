/*
 * wal/promotion_end.c
 *		A primary that crashed before its first checkpoint.
 *
 * Until then pg_control says that the data is consistent where the promotion
 * ended (CreateEndOfRecoveryRecord), although the primary has written later
 * pages since.  A standby would let readers in there.  Without that position
 * PostgreSQL replays all WAL that is here first, as after any other crash.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "common/controldata_utils.h"
#include "miscadmin.h"

#include "base/control_file.h"
#include "base/files.h"
#include "wal/promotion_end.h"

bool
pgr_promotion_end_forget(void)
{
	ControlFileData control;

	if (pgr_file_may_exist(BACKUP_LABEL_FILE) || !pgr_control_read(XLOG_CONTROL_FILE, &control) ||
		control.state != DB_IN_PRODUCTION || XLogRecPtrIsInvalid(control.minRecoveryPoint))
		return false;
	control.minRecoveryPoint = InvalidXLogRecPtr;
	update_controlfile(DataDir, &control, true);
	return true;
}
