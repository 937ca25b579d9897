/*
 * rejoin/clone.c
 *		One attempt to replace this node's data by a copy of the source's.
 *
 * The copy is made beside the old data, which goes only when the copy is
 * complete and on disk (promise P8).
 */
#include "postgres.h"

#include <unistd.h>

#include "access/xlog_internal.h"
#include "miscadmin.h"

#include "base/files.h"
#include "peers/conninfo.h"
#include "peers/other_cluster.h"
#include "rejoin/abandoned_wal.h"
#include "rejoin/clone_command.h"
#include "rejoin/tablespaces.h"
#include "rejoin/work.h"
#include "settings/settings.h"
#include "state/consent.h"
#include "wal/archive_status.h"

/* kB per second: pg_basebackup takes no less. */
#define LEAST_RATE 32

/*
 * The WAL of the copy goes where it can be renamed from: beside the old one,
 * since pg_wal may be on a file system of its own.
 */
static bool
wal_directory_option(char *out, size_t size)
{
	char target[PATH_MAX];
	char directory[PATH_MAX + 32];

	out[0] = '\0';
	if (!pgr_file_exists(XLOGDIR))
		return true;
	if (realpath(XLOGDIR, target) == NULL)
		return pgr_progress_failed_to("follow the symbolic link", XLOGDIR);
	snprintf(directory, sizeof(directory), "%s/%s", target, PGR_CLONE_DIRECTORY);
	if (!pgr_file_tree_remove(directory))
		return pgr_progress_failed_to("remove", directory);
	snprintf(out, size, "--waldir=%s", directory);
	return true;
}

/* Why the copy that is being made is of no use, or empty. */
static char useless[PGR_WHY_SIZE];

static void
watch_for_links(const char *line, void *argument)
{
	char path[PGR_WHY_SIZE / 2];

	if (pgr_is_left_out(line, path, sizeof(path)))
		snprintf(useless, sizeof(useless),
				 "\"%s\" is a symbolic link there, which PostgreSQL does not copy: "
				 "put the directory in its place, or use a tablespace",
				 path);
}

static const char *
reason_to_end(void)
{
	return useless[0] != '\0' ? useless : NULL;
}

static bool
copy_from(const char *node, const PgrTablespaces *tablespaces)
{
	static char mappings[PGR_TABLESPACES_MAX][2 * MAXPGPATH + 64];
	char target[MAXPGPATH + 32];
	char server[PGR_CONNINFO_SIZE + 32];
	char wal[PATH_MAX + 64];
	char rate[32];
	char *arguments[10 + PGR_TABLESPACES_MAX] = {
		target, server, "--wal-method=stream", "--checkpoint=fast", "--progress", "--no-password", "--no-sync"};
	int n = 7;
	PgrProgram tool = {
		.name = "pg_basebackup", .arguments = arguments, .line = watch_for_links, .reason_to_end = reason_to_end};

	strlcpy(server, "--dbname=", sizeof(server));
	if (!pgr_other_cluster_conninfo(server + strlen(server), PGR_CONNINFO_SIZE, node, NULL, "pg_replica_clone"))
		return pgr_progress_failed("node \"%s\" is not in pg_replica.nodes", node);
	if (!pgr_file_tree_remove(PGR_CLONE_DIRECTORY))
		return pgr_progress_failed_to("remove", PGR_CLONE_DIRECTORY);
	if (!wal_directory_option(wal, sizeof(wal)))
		return false;
	if (pgr_clone_max_rate > 0)
	{
		snprintf(rate, sizeof(rate), "--max-rate=%d", Max(pgr_clone_max_rate, LEAST_RATE));
		arguments[n++] = rate;
	}
	if (wal[0] != '\0')
		arguments[n++] = wal;
	for (int i = 0; i < tablespaces->n; i++)
	{
		if (!pgr_tablespace_mapping(&tablespaces->all[i], mappings[i], sizeof(mappings[i])))
			return pgr_progress_failed("the path of tablespace %s is too long", tablespaces->all[i].oid);
		arguments[n++] = mappings[i];
	}
	snprintf(target, sizeof(target), "--pgdata=%s/%s", DataDir, PGR_CLONE_DIRECTORY);
	pgr_progress_phase(PGR_PHASE_COPYING);
	useless[0] = '\0';
	if (pgr_tools_run(&tool) && useless[0] == '\0')
		return true;
	if (useless[0] != '\0')
		strlcpy(tool.last_line, useless, sizeof(tool.last_line));
	return pgr_source_tool_failed(&tool, node, PGR_WAL_SENDER);
}

/* Only once: what it brings is the same a minute later. */
static bool
copy_by_command(const PgrJob *job, const PgrTablespaces *tablespaces)
{
	static bool tried = false;

	if (pgr_clone_command[0] == '\0' || tried)
		return false;
	tried = true;
	if (tablespaces->n > 0)
		return pgr_progress_failed("pg_replica.clone_command is not used, because the data has tablespaces");
	return pgr_other_files_are_few(job->source) && pgr_clone_by_command(job) &&
		   pgr_linked_files_fetch(job->source, true);
}

static bool
copy_data(const PgrJob *job, const char *from, const PgrTablespaces *tablespaces)
{
	if (copy_by_command(job, tablespaces))
		return true;
	/* Why the command's copy was of no use says nothing about this one. */
	pgr_source_refusal = PGR_REFUSAL_NONE;
	/* A standby has what is not replicated only as it was when it was cloned itself. */
	return copy_from(from, tablespaces) && pgr_linked_files_fetch(job->source, from != job->source);
}

bool
pgr_clone_attempt(PgrJob *job)
{
	const char *from = job->standby[0] != '\0' ? job->standby : job->source;

	if (job->step < PGR_STEP_REMOVING)
	{
		static PgrTablespaces tablespaces;

		/* As a rewind left them. */
		if (!pgr_tablespaces_return(PGR_REWIND_DIRECTORY))
			return false;
		if (from != job->source && !pgr_other_files_are_few(job->source))
			return false;
		if (!pgr_tablespaces_find(from, job->source, &tablespaces))
			return false;
		pgr_old_wal_make_room(job->fork);
		/* Replication connections may be all that it lets us have. */
		pgr_source_refusal = PGR_REFUSAL_NONE;
		if (!copy_data(job, from, &tablespaces))
		{
			(void) pgr_tablespaces_forget();
			return false;
		}
		pgr_progress_phase(PGR_PHASE_SWAPPING);
		pgr_archive_status_from_source(PGR_CLONE_DIRECTORY, true);
		/* The copy has the modes of the source's files. */
		if (!pgr_file_tree_set_modes(PGR_CLONE_DIRECTORY) ||
			!pgr_file_tree_set_modes(PGR_CLONE_DIRECTORY "/" XLOGDIR "/.") || !pgr_tablespaces_set_modes(&tablespaces))
			return pgr_progress_failed_to("set permissions of", PGR_CLONE_DIRECTORY);
		if (!pgr_wal_sizes_fit(PGR_CLONE_DIRECTORY "/" XLOG_CONTROL_FILE))
			return false;

		/*
		 * Done here, because pg_basebackup says nothing while it syncs, and what
		 * says nothing for long is taken for stuck.
		 */
		if (!pgr_file_tree_fsync(PGR_CLONE_DIRECTORY) || !pgr_file_tree_fsync(PGR_CLONE_DIRECTORY "/" XLOGDIR "/.") ||
			!pgr_file_fsync(PGR_CLONE_DIRECTORY "/" XLOGDIR "/.."))
			return pgr_progress_failed_to("fsync", PGR_CLONE_DIRECTORY);
		if (!pgr_tablespaces_fsync(&tablespaces))
			return false;
		/* A rewind that began has kept what the cluster went on without. */
		if (job->step == PGR_STEP_ORDERED && !XLogRecPtrIsInvalid(job->fork))
			pgr_abandoned_wal_keep_rewound(XLOG_CONTROL_FILE, XLOGDIR, job->timeline, job->fork);
		/* From here on this is nobody's data (rule A9). */
		if (!pgr_identity_remove() || !pgr_consent_remove())
			return false;
		pgr_job_file_step(job, PGR_STEP_REMOVING);
	}
	pgr_progress_phase(PGR_PHASE_SWAPPING);
	if (job->step == PGR_STEP_REMOVING)
	{
		if (!pgr_swap_remove_old_data())
			return false;
		pgr_job_file_step(job, PGR_STEP_RETURNING);
	}
	if (job->step == PGR_STEP_RETURNING)
	{
		if (!pgr_tablespaces_return(PGR_CLONE_DIRECTORY) || !pgr_swap_into_data_directory(PGR_CLONE_DIRECTORY))
			return false;
		pgr_job_file_step(job, PGR_STEP_FINISHING);
	}
	return pgr_file_tree_remove(PGR_CLONE_DIRECTORY);
}
