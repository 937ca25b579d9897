/*
 * killed_stubs.h
 *		Stand-ins for the rest of the host and for the server, for killed_test.c.
 *		None of it moves the data.
 */
#ifndef PGR_KILLED_STUBS_H
#define PGR_KILLED_STUBS_H

#include "base/compat.h"
#include "common/controldata_utils.h"
#include "utils/memutils.h"

#include "assistant/slots/wal_room.h"
#include "base/control_file.h"
#include "base/files.h"
#include "base/guard.h"
#include "base/program.h"
#include "remote/conninfo.h"
#include "remote/other_cluster.h"
#include "rejoin/former_primary.h"
#include "rejoin/lost_wal.h"
#include "rejoin/work.h"
#include "settings/auto_conf.h"
#include "state/consent.h"
#include "wal/archive_status.h"
#include "wal/wal_position.h"

#define SEGMENT_SIZE 3 /* "old" */

char *pgr_node_name = "n1";
char *pgr_state_dir = "../state";
PgrConfig pgr_config;
int pgr_data_lock_fd = -1;
MemoryContext TopMemoryContext, CurrentMemoryContext;

#define ANSWERS(result, function, ...) \
	bool function(__VA_ARGS__)         \
	{                                  \
		return result;                 \
	}
#define DOES_NOTHING(function, ...) \
	void function(__VA_ARGS__) {}

/* clang-format off */
ANSWERS(false, pgr_sync_method_is_syncfs, const char *tree)
ANSWERS(false, errstart, int level, const char *domain)
ANSWERS(true, pgr_query_connect, PgrQuery *query, const char *conninfo)
ANSWERS(true, pgr_conninfo_add_option, char *conninfo, size_t size, const char *name, const char *value)
ANSWERS(false, pgr_is_other_cluster, const char *name)
ANSWERS(false, pgr_wal_room_is_short, int segments)
ANSWERS(true, pgr_consent_remove, void)
ANSWERS(false, pgr_former_primary_needs_rewind, PgrJob *job)
DOES_NOTHING(pgr_conninfo_forget_environment, void)
DOES_NOTHING(pgr_query_close, PgrQuery *query)
DOES_NOTHING(update_controlfile, const char *directory, ControlFileData *control, bool do_sync)
DOES_NOTHING(MemoryContextDelete, MemoryContext context)
/* clang-format on */

MemoryContext
AllocSetContextCreateInternal(MemoryContext parent, const char *name, Size least, Size first, Size most)
{
	return NULL;
}

bool
pgr_other_cluster_conninfo(char *out, size_t size, const char *name, const char *database, const char *application)
{
	return strlcpy(out, name, size) > 0;
}

XLogRecPtr
pgr_wal_end_behind(TimeLineID timeline, XLogRecPtr fork, const ControlFileData *control)
{
	return fork;
}

bool
pgr_control_read(const char *path, ControlFileData *out)
{
	*out = (ControlFileData){.state = DB_SHUTDOWNED, .checkPointCopy.ThisTimeLineID = 2, .xlog_seg_size = SEGMENT_SIZE};
	return pgr_file_exists(path);
}

XLogRecPtr
pgr_wal_end_before(XLogRecPtr next)
{
	return next;
}

int
s_lock(volatile slock_t *lock, const char *file, int line, const char *func)
{
	abort();
}

#endif /* PGR_KILLED_STUBS_H */
