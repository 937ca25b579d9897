/*
 * rejoin/rewind.c
 *		One attempt to rewind this node's data to the source's history.
 *
 * pg_rewind works in a directory beside the settings, see rejoin/work.h.
 */
#include "postgres.h"

#include <unistd.h>

#include "access/xlog_internal.h"
#include "catalog/pg_control.h"
#include "common/controldata_utils.h"
#include "common/relpath.h"
#include "miscadmin.h"
#include "utils/guc.h"

#include "base/control_file.h"
#include "base/files.h"
#include "base/text.h"
#include "fence/listed_files.h"
#include "peers/conninfo.h"
#include "peers/other_cluster.h"
#include "rejoin/abandoned_wal.h"
#include "rejoin/tablespaces.h"
#include "rejoin/work.h"
#include "settings/settings.h"
#include "wal/archive_status.h"
#include "wal/wal_position.h"

#define STAGED_CONTROL PGR_REWIND_DIRECTORY "/" XLOG_CONTROL_FILE

typedef struct Divergence
{
	bool found;
	TimeLineID timeline;
	XLogRecPtr at;
	bool needless; /* pg_rewind sees nothing to do */
	bool copies;   /* it has read all that it needs, and begins to change the data */
} Divergence;

/* The lines of pg_rewind begin with its name.  Other lines are notices of the source. */
static void
watch_for_divergence(const char *line, void *argument)
{
	Divergence *divergence = argument;
	unsigned int high, low, timeline;

	if (sscanf(line, "pg_rewind: servers diverged at WAL location %X/%X on timeline %u", &high, &low, &timeline) == 3)
	{
		divergence->found = true;
		divergence->at = ((uint64) high << 32) | low;
		divergence->timeline = timeline;
	}
	if (strncmp(line, "pg_rewind: need to copy ", 24) == 0)
		divergence->copies = true;
	if (strcmp(line, "pg_rewind: no rewind required") == 0)
		divergence->needless = true;
}

/* The preloaded libraries except pg_replica.  The WAL may need their resource managers. */
static void
other_libraries(char *out, size_t size)
{
	const char *value = GetConfigOption("shared_preload_libraries", true, false);
	char list[1024];
	char *rest;

	out[0] = '\0';
	strlcpy(list, value != NULL ? value : "", sizeof(list));
	for (char *name = strtok_r(list, ", \"", &rest); name != NULL; name = strtok_r(NULL, ", \"", &rest))
	{
		if (strstr(name, "pg_replica") != NULL || strchr(name, '\'') != NULL)
			continue;
		if (out[0] != '\0')
			strlcat(out, ",", size);
		strlcat(out, name, size);
	}
}

static const char *
setting_or_empty(const char *name)
{
	const char *value = GetConfigOption(name, true, false);

	return value != NULL && strchr(value, '\'') == NULL ? value : "";
}

/* Since 18: before, max_replication_slots is this limit, too. */
static const char *
limit_of_origins(void)
{
	static char line[64];
	const char *value = setting_or_empty("max_active_replication_origins");

	line[0] = '\0';
	if (value[0] != '\0')
		snprintf(line, sizeof(line), "max_active_replication_origins = %s\n", value);
	return line;
}

/*
 * Settings for the single-user server that finishes recovery: the node's own
 * file may name the real data directory, so it is not used.  The limits are
 * those under which the WAL was written.  The slots that are there, logical ones
 * perhaps, let no server start that has no room for them, nor do the origins of
 * subscriptions.  Its checkpoint at the end removes no WAL: pg_rewind reads back
 * to the last checkpoint before the fork.  The sizes are two of the largest segments.
 */
static bool
write_settings(const ControlFileData *control)
{
	char libraries[1024];
	char text[8192];

	other_libraries(libraries, sizeof(libraries));
	snprintf(text, sizeof(text),
			 "shared_preload_libraries = '%s'\ndynamic_library_path = '%s'\n"
			 "max_connections = %d\nmax_worker_processes = %d\nmax_wal_senders = %d\n"
			 "max_prepared_transactions = %d\nmax_locks_per_transaction = %d\n"
			 "max_replication_slots = %s\n%swal_level = logical\n"
			 "wal_log_hints = on\nfull_page_writes = on\nwal_keep_size = %d\n"
			 "min_wal_size = 2GB\nmax_wal_size = 2GB\n"
			 "track_commit_timestamp = %s\nlogging_collector = off\nlog_destination = 'stderr'\n",
			 libraries, setting_or_empty("dynamic_library_path"), control->MaxConnections,
			 control->max_worker_processes, control->max_wal_senders, control->max_prepared_xacts,
			 control->max_locks_per_xact, setting_or_empty("max_replication_slots"), limit_of_origins(), INT_MAX,
			 control->track_commit_timestamp ? "on" : "off");
	return pgr_file_write(PGR_REWIND_DIRECTORY "/postgresql.conf", text, strlen(text));
}

/* pg_rewind wants a target that was shut down. */
static bool
finish_recovery(const char *directory)
{
	ControlFileData control;
	char *arguments[] = {"--single", "-D", unconstify(char *, directory), "template1", NULL};
	PgrProgram tool = {"postgres", arguments, true, NULL, NULL, ""};

	if (!pgr_control_read(STAGED_CONTROL, &control))
		return pgr_progress_failed_to("read", STAGED_CONTROL);
	if (control.state == DB_SHUTDOWNED || control.state == DB_SHUTDOWNED_IN_RECOVERY)
		return true;
	if (!write_settings(&control))
		return pgr_progress_failed_to("write settings into", PGR_REWIND_DIRECTORY);
	if (!pgr_tools_run(&tool))
		return pgr_progress_failed("the recovery before a rewind failed: %s", tool.last_line);
	return true;
}

/*
 * The cluster has found this node diverged, or it would not be here.  A
 * source of version 15 that has not had a checkpoint since its promotion
 * looks like this; and the recovery has written WAL of its own.
 */
static bool
found_nothing(const char *source)
{
	return pgr_progress_failed("pg_rewind from node \"%s\" finds nothing to rewind, which cannot be: "
							   "the source has had no checkpoint on its timeline yet",
							   source);
}

static bool
run_pg_rewind(const char *directory, const char *source, const char *has_wal, Divergence *divergence)
{
	bool only_look = has_wal == NULL;
	char target[MAXPGPATH + 32];
	char server[PGR_CONNINFO_SIZE + 32];
	char *arguments[] = {
		target, server, "--no-ensure-shutdown", "--progress", "--no-sync", only_look ? "--dry-run" : NULL, NULL};
	PgrProgram tool = {"pg_rewind", arguments, only_look, watch_for_divergence, divergence, ""};

	strlcpy(server, "--source-server=", sizeof(server));
	if (!pgr_other_cluster_conninfo(server + strlen(server), PGR_CONNINFO_SIZE, source, PGR_DATABASE,
									"pg_replica_rewind") ||
		(!only_look && !pgr_conninfo_add_option(server, sizeof(server), PGR_HAS_WAL, has_wal)))
		return pgr_progress_failed("node \"%s\" is not in pg_replica.nodes", source);
	snprintf(target, sizeof(target), "--target-pgdata=%s", directory);
	if (pgr_tools_run(&tool))
		return true;
	return pgr_source_tool_failed(&tool, source, PGR_SESSION);
}

/*
 * pg_rewind leaves the source's pg_control here, and most pages are this node's own.  Without data
 * checksums these pages have none, so checksums stay off, or nobody could read a page.  All other
 * differences in pg_control come from the server's WAL or its settings, and PostgreSQL brings them in
 * line while it replays.
 *
 * pg_rewind also has the node replay the source's WAL up to where the next record will
 * begin.  An idle source may not write that for long, nor be there as long.
 */
static bool
correct_control(const ControlFileData *before)
{
	ControlFileData control;

	if (!pgr_control_read(STAGED_CONTROL, &control))
		return pgr_progress_failed_to("read", STAGED_CONTROL);
	if (control.data_checksum_version == 0 && before->data_checksum_version != 0)
		ereport(LOG, (errmsg("pg_replica: data checksums are off on this node from now on, as on its source")));
	if (before->data_checksum_version == 0)
		control.data_checksum_version = 0;
	control.minRecoveryPoint = pgr_wal_end_before(control.minRecoveryPoint);
	update_controlfile(PGR_REWIND_DIRECTORY, &control, true);
	return true;
}

/* pg_rewind would sync all of it twice.  Tablespaces are behind links. */
static bool
is_on_disk(void)
{
	bool good;

	pgr_progress_phase(PGR_PHASE_SWAPPING);
	good = pgr_file_tree_fsync(PGR_REWIND_DIRECTORY) && pgr_file_tree_fsync(PGR_REWIND_DIRECTORY "/" XLOGDIR "/.");
	pgr_file_foreach (link, PGR_REWIND_DIRECTORY "/pg_tblspc", &good)
	{
		strlcat(link.path, "/" TABLESPACE_VERSION_DIRECTORY, sizeof(link.path));
		good = !pgr_file_exists(link.path) || pgr_file_tree_fsync(link.path);
	}
	return good || pgr_progress_failed_to("fsync", PGR_REWIND_DIRECTORY);
}

/*
 * Changes the data.  Data that is half rewound cannot be rewound again: a second
 * pg_rewind, perhaps from another source, would not know what the first one has
 * brought, and the WAL that tells what to bring may be gone.
 */
static bool
rewind_for_good(PgrJob *job, const char *directory, Divergence *divergence)
{
	ControlFileData control;
	PgrCommonWal common = {.timeline = divergence->timeline};
	char has_wal[64];

	if (!pgr_control_read(STAGED_CONTROL, &control))
		return pgr_progress_failed_to("read", STAGED_CONTROL);
	common.segment_size = control.xlog_seg_size;
	pgr_common_wal_keep(&common, divergence->at, has_wal, sizeof(has_wal));
	pgr_progress_phase(PGR_PHASE_REWINDING);
	pgr_job_file_step(job, PGR_STEP_REWINDING);
	if (run_pg_rewind(directory, job->source, has_wal, divergence) && divergence->copies)
		return pgr_common_wal_return(&common) && correct_control(&control) && is_on_disk();
	/* It never came as far as to the data. */
	if (pgr_source_refusal != PGR_REFUSAL_NONE || !divergence->copies)
		pgr_job_file_step(job, PGR_STEP_STAGED);
	return divergence->needless ? found_nothing(job->source) : false;
}

/* The timeline on which the WAL of the data ends, before and after crash recovery. */
static bool
timeline_of(const char *control_path, TimeLineID *timeline)
{
	ControlFileData control;

	if (!pgr_control_read(control_path, &control))
		return pgr_progress_failed_to("read", control_path);
	*timeline = Max(control.checkPointCopy.ThisTimeLineID, control.minRecoveryPointTLI);
	return true;
}

/*
 * The fork comes from the order, or from the history of the source.  A source in
 * another cluster is not asked: this node's timeline may have a later
 * number than any there.
 */
static bool
ask_for_fork(const PgrJob *job, const char *control_path, Divergence *divergence)
{
	divergence->timeline = job->timeline;
	divergence->at = job->fork;
	if (XLogRecPtrIsInvalid(divergence->at) && !pgr_is_other_cluster(job->source) &&
		!(timeline_of(control_path, &divergence->timeline) &&
		  pgr_source_fork(job->source, divergence->timeline, &divergence->at)))
		return false;
	divergence->found = !XLogRecPtrIsInvalid(divergence->at);
	return true;
}

/* If nobody knows the fork, pg_rewind looks for it.  It needs data that was shut down. */
static bool
look_for_fork(const PgrJob *job, const char *directory, Divergence *divergence)
{
	if (!ask_for_fork(job, STAGED_CONTROL, divergence))
		return false;
	if (divergence->found)
		return true;
	ereport(LOG, (errmsg("pg_replica has pg_rewind find out where the history of node \"%s\" parts from this one's",
						 job->source)));
	return run_pg_rewind(directory, job->source, NULL, divergence);
}

/* Once is enough, however many attempts follow, unless another source left this history earlier. */
static void
keep_lost_wal(const char *control_path, const char *wal, const Divergence *divergence)
{
	static XLogRecPtr kept_from = PG_UINT64_MAX;

	if (!divergence->found || divergence->needless || divergence->at >= kept_from)
		return;
	pgr_abandoned_wal_keep_rewound(control_path, wal, divergence->timeline, divergence->at);
	kept_from = divergence->at;
}

/* Any failure from here on ends in a clone, which takes the WAL away. */
static bool
keep_before_rewind(const PgrJob *job)
{
	Divergence divergence = {0};

	pgr_progress_phase(PGR_PHASE_SAVING);
	if (!ask_for_fork(job, XLOG_CONTROL_FILE, &divergence))
		return false;
	keep_lost_wal(XLOG_CONTROL_FILE, XLOGDIR, &divergence);
	return true;
}

static bool
rewind_staged_data(PgrJob *job)
{
	char *directory = pgr_sprintf("%s/%s", DataDir, PGR_REWIND_DIRECTORY);
	Divergence divergence = {0};
	bool looked;

	pgr_progress_phase(PGR_PHASE_SAVING);
	if (!finish_recovery(directory))
		return false;
	looked = look_for_fork(job, directory, &divergence);
	/* Also before a clone: pg_rewind finds the fork first, and then that it cannot rewind. */
	keep_lost_wal(STAGED_CONTROL, PGR_REWIND_DIRECTORY "/" XLOGDIR, &divergence);
	/* Before it is taken for one that cannot be rewound, and before anything is changed. */
	if (pgr_source_refusal != PGR_REFUSAL_NONE || !pgr_source_allows_rewind(job->source) || !looked)
		return false;

	if (divergence.needless)
		return found_nothing(job->source);
	if (!XLogRecPtrIsInvalid(job->fork) && !pgr_source_has_left(job->source, job->timeline))
		return false;
	return rewind_for_good(job, directory, &divergence);
}

bool
pgr_rewind_attempt(PgrJob *job)
{
	if (job->step == PGR_STEP_REWINDING)
		return pgr_progress_failed("the rewind before was ended half-way");
	if (job->step == PGR_STEP_ORDERED)
	{
		if (!pgr_source_allows_rewind(job->source) || !pgr_tablespaces_allow_rewind(job->source) ||
			!keep_before_rewind(job))
			return false;
		if (!pgr_file_tree_remove(PGR_REWIND_DIRECTORY))
			return false;
		pgr_job_file_step(job, PGR_STEP_STAGING);
	}
	if (job->step == PGR_STEP_STAGING)
	{
		/* From here on this is nobody's data (rule A9). */
		if (!pgr_identity_remove() || !pgr_swap_out_of_data_directory(PGR_REWIND_DIRECTORY) ||
			!pgr_tablespaces_set_aside(PGR_REWIND_DIRECTORY))
			return false;
		pgr_job_file_step(job, PGR_STEP_STAGED);
	}
	if (job->step == PGR_STEP_STAGED)
	{
		if (!rewind_staged_data(job))
			return false;
		pgr_archive_status_from_source(PGR_REWIND_DIRECTORY, false);
		pgr_job_file_step(job, PGR_STEP_RETURNING);
	}
	pgr_progress_phase(PGR_PHASE_SWAPPING);
	if (job->step == PGR_STEP_RETURNING)
	{
		if (!pgr_tablespaces_return(PGR_REWIND_DIRECTORY) || !pgr_swap_into_data_directory(PGR_REWIND_DIRECTORY))
			return false;
		pgr_job_file_step(job, PGR_STEP_FINISHING);
	}
	return pgr_file_tree_remove(PGR_REWIND_DIRECTORY);
}
