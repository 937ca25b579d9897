/*
 * killed_stubs.h
 *		Stand-ins for the rest of the host and for the server, for killed_test.c.
 *		None of it moves the data.
 */
#ifndef PGR_KILLED_STUBS_H
#define PGR_KILLED_STUBS_H

#include "common/controldata_utils.h"

#include "../fuzz/silence.h"
#include "base/control_file.h"
#include "base/files.h"
#include "peers/conninfo.h"
#include "peers/other_cluster.h"
#include "rejoin/abandoned_wal.h"
#include "rejoin/clone_command.h"
#include "rejoin/former_primary.h"
#include "rejoin/work.h"
#include "state/consent.h"
#include "wal/archive_status.h"
#include "wal/wal_position.h"

#define SEGMENT_SIZE 3 /* "old" */

char *pgr_node_name = "n1";
char *pgr_state_dir = "../state";
char *pgr_clone_command = "";
int pgr_clone_max_rate = 0;
PgrRefusal pgr_source_refusal = PGR_REFUSAL_NONE;

#define ANSWERS(result, function, ...) \
	bool function(__VA_ARGS__)         \
	{                                  \
		return result;                 \
	}
#define DOES_NOTHING(function, ...) \
	void function(__VA_ARGS__) {}

/* clang-format off */
ANSWERS(true, pgr_source_allows_rewind, const char *source)
ANSWERS(true, pgr_source_has_left, const char *source, TimeLineID timeline)
ANSWERS(false, pgr_source_fork, const char *source, TimeLineID timeline, XLogRecPtr *fork)
ANSWERS(true, pgr_source_connect, PgrQuery *query, const char *source, PgrConnectionKind kind)
ANSWERS(false, pgr_source_failed, PgrQuery *query, const char *source)
ANSWERS(false, pgr_source_tool_failed, const PgrProgram *tool, const char *source, PgrConnectionKind kind)
ANSWERS(true, pgr_other_cluster_conninfo, char *out, size_t size, const char *name, const char *db, const char *as)
ANSWERS(true, pgr_conninfo_add_option, char *conninfo, size_t size, const char *name, const char *value)
ANSWERS(false, pgr_is_other_cluster, const char *name)
ANSWERS(false, pgr_is_left_out, const char *line, char *out, size_t size)
ANSWERS(true, pgr_other_files_are_few, const char *primary)
ANSWERS(true, pgr_linked_files_fetch, const char *source, bool all)
ANSWERS(true, pgr_wal_sizes_fit, const char *control_path)
ANSWERS(true, pgr_consent_remove, void)
ANSWERS(false, pgr_clone_by_command, const PgrJob *job)
ANSWERS(false, pgr_former_primary_needs_rewind, PgrJob *job)
DOES_NOTHING(pgr_conninfo_forget_environment, void)
DOES_NOTHING(pgr_query_close, PgrQuery *query)
DOES_NOTHING(pgr_progress_phase, PgrWorkPhase phase)
DOES_NOTHING(pgr_old_wal_make_room, XLogRecPtr fork)
DOES_NOTHING(pgr_abandoned_wal_keep_rewound, const char *control, const char *wal, TimeLineID on, XLogRecPtr fork)
DOES_NOTHING(pgr_archive_status_from_source, const char *data_directory, bool is_base_backup)
DOES_NOTHING(update_controlfile, const char *directory, ControlFileData *control, bool do_sync)
/* clang-format on */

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

/* No attempt may fail: a kill is no reason. */
bool
pgr_progress_failed(const char *format, ...)
{
	printf("an attempt failed: %s\n", format);
	exit(1);
}

bool
pgr_progress_failed_to(const char *what, const char *path)
{
	printf("could not %s \"%s\": %s\n", what, path, strerror(errno));
	exit(1);
}

#endif /* PGR_KILLED_STUBS_H */
