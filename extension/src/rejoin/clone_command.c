/*
 * rejoin/clone_command.c
 *		A copy of the data that an operator's command makes: pg_replica.clone_command.
 *
 * It often restores a backup, which is older than the WAL that the primary has.  The WAL between the
 * two is fetched with the restore_command that backup tools leave in the postgresql.auto.conf of what
 * they restore.  A copy that cannot follow the cluster is refused here, while the old data is there
 * (promise P8).
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "common/file_perm.h"
#include "miscadmin.h"

#include "base/control_file.h"
#include "base/files.h"
#include "base/program.h"
#include "base/shell_command.h"
#include "base/text.h"
#include "rejoin/clone_command.h"
#include "rejoin/work.h"
#include "settings/settings.h"
#include "state/node_table.h"

#define COPY_WAL PGR_CLONE_DIRECTORY "/" XLOGDIR
#define FILE_LIMIT (1024 * 1024)
#define CHECKPOINT_SIZE 256 /* at most, of the record */
#define SEGMENT_DIGITS 16	/* of a WAL file's name, behind the timeline */

/* The primary's answers about itself. */
typedef struct Primary
{
	uint64 system_identifier;
	TimeLineID timeline;
	char oldest[SEGMENT_DIGITS + 1]; /* WAL file, without its timeline */
	char *history;					 /* of its timeline */
} Primary;

/* The position from which the copy needs WAL. */
typedef struct Begin
{
	TimeLineID timeline;
	XLogRecPtr lsn;
	XLogRecPtr checkpoint; /* a server that does not have it finds nobody to follow */
} Begin;

static void
take_system(char *const *values, void *argument)
{
	Primary *primary = argument;

	primary->system_identifier = strtoull(values[0], NULL, 10);
	primary->timeline = (TimeLineID) strtoul(values[1], NULL, 10);
}

static void
take_oldest(char *const *values, void *argument)
{
	strlcpy(((Primary *) argument)->oldest, values[0], SEGMENT_DIGITS + 1);
}

static void
take_history(char *const *values, void *argument)
{
	((Primary *) argument)->history = strdup(values[1]);
}

static bool
ask_primary(const char *node, Primary *primary)
{
	PgrQuery query;

	if (!pgr_source_connect(&query, node, PGR_SQL_IN_WAL_SENDER))
		return false;
	if (!pgr_query_ask(&query, "IDENTIFY_SYSTEM", take_system, primary) ||
		!pgr_query_ask(&query,
					   "select min(substr(name, 9)) from pg_ls_dir('" XLOGDIR
					   "', true, false) as name where name ~ '^[0-9A-F]{24}$'",
					   take_oldest, primary))
		return pgr_source_failed(&query, node);
	if (primary->timeline > 1 &&
		!pgr_query_ask(&query, pgr_sprintf("TIMELINE_HISTORY %u", primary->timeline), take_history, primary))
		return pgr_source_failed(&query, node);
	pgr_query_close(&query);
	return true;
}

/* A copy without a label was taken at one moment, and begins with its last checkpoint. */
static Begin
where_it_begins(const ControlFileData *control)
{
	Begin begin = {control->checkPointCopy.ThisTimeLineID, control->checkPointCopy.redo, control->checkPoint};
	char *label = pgr_file_read(PGR_CLONE_DIRECTORY "/" BACKUP_LABEL_FILE, FILE_LIMIT, NULL);
	unsigned int high, low, timeline, checkpoint_high, checkpoint_low;

	if (label != NULL && sscanf(label, "START WAL LOCATION: %X/%X (file %8X%*[0-9A-F]) CHECKPOINT LOCATION: %X/%X",
								&high, &low, &timeline, &checkpoint_high, &checkpoint_low) == 5)
		begin = (Begin){timeline, ((uint64) high << 32) | low, ((uint64) checkpoint_high << 32) | checkpoint_low};
	free(label);
	return begin;
}

/*
 * The timeline on which the cluster wrote this segment.  Where one timeline left
 * another, the segment is of the newer one.  0: the cluster left the copy's timeline before.
 */
static TimeLineID
timeline_of(XLogSegNo segment, const Primary *primary, const Begin *begin, int segment_size)
{
	const char *line = primary->history;
	TimeLineID timeline = begin->timeline;
	bool on_the_way = begin->timeline == primary->timeline;

	for (; line != NULL; line = strchr(line, '\n'))
	{
		unsigned int parent, high, low;
		XLogRecPtr fork;

		line += strspn(line, "\n");
		if (sscanf(line, " %u %X/%X", &parent, &high, &low) != 3)
			continue;
		fork = ((uint64) high << 32) | low;
		if (parent == begin->timeline)
		{
			if (fork <= begin->lsn)
				return 0;
			on_the_way = true;
		}
		if (!on_the_way)
			continue;
		if (segment < fork / segment_size)
			return parent;
		timeline = primary->timeline;
	}
	return on_the_way ? timeline : 0;
}

/* Reads restore_command as the backup tool wrote it: the last line counts, and quotes are doubled. */
static bool
find_restore_command(char *out, size_t size)
{
	char *text = pgr_file_read(PGR_CLONE_DIRECTORY "/" PG_AUTOCONF_FILENAME, FILE_LIMIT, NULL);
	char *rest = text;
	size_t length = 0;

	out[0] = '\0';
	for (char *line = NULL; rest != NULL && (line = strsep(&rest, "\n")) != NULL;)
	{
		const char *at = line + strlen("restore_command");

		if (strncmp(line, "restore_command", strlen("restore_command")) != 0)
			continue;
		at += strspn(at, " =");
		if (*at != '\'')
			continue;
		length = 0;
		for (at++; *at != '\0' && !(*at == '\'' && at[1] != '\'') && length + 1 < size; at++)
		{
			if (*at == '\'')
				at++;
			out[length++] = *at;
		}
		out[length] = '\0';
	}
	free(text);
	return out[0] != '\0';
}

static bool
run_shell(char *command, bool silent, char *why, size_t size)
{
	char *arguments[] = {"-c", command, NULL};
	PgrProgram tool = {.name = "/bin/sh", .arguments = arguments, .silent = silent, .may_rest = true};
	bool good = pgr_tools_run(&tool);

	strlcpy(why, tool.last_line, size);
	return good;
}

static bool
fetch_segment(const char *command, const char *name, int segment_size)
{
	char *path = pgr_sprintf("%s/" COPY_WAL "/%s", DataDir, name);
	char filled[4 * MAXPGPATH], why[512];
	struct stat status;

	if (pgr_shell_fill_in(filled, sizeof(filled), command, "fr", name, path) &&
		run_shell(filled, true, why, sizeof(why)) && stat(path, &status) == 0 && status.st_size == segment_size)
		return true;
	(void) unlink(path);
	return false;
}

/*
 * Fetches WAL up to a segment that the primary has, too: it has all later ones, and sends this one
 * once more if only its beginning is here.
 */
static bool
complete_wal(const Primary *primary, const Begin *begin, int segment_size)
{
	char command[2 * MAXPGPATH];
	bool fetches = find_restore_command(command, sizeof(command));
	int fetched = 0;

	for (XLogSegNo segment = begin->lsn / segment_size;; segment++)
	{
		char name[MAXFNAMELEN];
		TimeLineID timeline = timeline_of(segment, primary, begin, segment_size);

		if (timeline == 0)
			return pgr_progress_failed(
				"pg_replica.clone_command brought data of timeline %u, which the cluster had left before %X/%X",
				begin->timeline, LSN_FORMAT_ARGS(begin->lsn));
		XLogFileName(name, timeline, segment, segment_size);
		if (strcmp(name + 8, primary->oldest) >= 0 && segment > (begin->checkpoint + CHECKPOINT_SIZE) / segment_size)
			break;
		if (pgr_file_exists(pgr_sprintf(COPY_WAL "/%s", name)))
			continue;
		if (!fetches || !fetch_segment(command, name, segment_size))
			return pgr_progress_failed("pg_replica.clone_command brought data that lacks WAL file %s, and %s", name,
									   fetches ? "its restore_command does not get it"
											   : "there is no restore_command in its " PG_AUTOCONF_FILENAME);
		fetched++;
	}
	if (fetched > 0)
		ereport(LOG, (errmsg("pg_replica fetched %d WAL files with the restore_command of the copy", fetched)));
	return true;
}

/* Its pg_wal has to be where it can be renamed from, as pg_basebackup's (--waldir). */
static bool
place_wal(void)
{
	struct stat here, copy;
	char target[PATH_MAX], inner[PATH_MAX + 32];

	if (!pgr_file_exists(COPY_WAL) && mkdir(COPY_WAL, pg_dir_create_mode) != 0)
		return pgr_progress_failed_to("make directory", COPY_WAL);
	if (stat(XLOGDIR, &here) != 0 || stat(COPY_WAL, &copy) != 0 || here.st_dev == copy.st_dev)
		return true;
	if (realpath(XLOGDIR, target) == NULL)
		return pgr_progress_failed_to("examine", XLOGDIR);
	snprintf(inner, sizeof(inner), "%s/" PGR_CLONE_DIRECTORY, target);
	return (pgr_file_tree_remove(inner) && pgr_file_tree_copy(COPY_WAL, inner) && pgr_file_tree_remove(COPY_WAL) &&
			symlink(inner, COPY_WAL) == 0) ||
		   pgr_progress_failed_to("move", COPY_WAL);
}

static bool
can_follow(const char *node)
{
	ControlFileData control;
	Primary primary = {0};
	Begin begin;
	bool good;

	if (!pgr_control_read(PGR_CLONE_DIRECTORY "/" XLOG_CONTROL_FILE, &control))
		return pgr_progress_failed("pg_replica.clone_command brought no data of this version of PostgreSQL");
	if (!ask_primary(node, &primary))
		return false;
	begin = where_it_begins(&control);
	if (control.system_identifier != primary.system_identifier)
		good = pgr_progress_failed(
			"pg_replica.clone_command brought data of system identifier %llu, this cluster's is %llu",
			(unsigned long long) control.system_identifier, (unsigned long long) primary.system_identifier);
	else if (pgr_label_is_accepted(PGR_CLONE_DIRECTORY "/" BACKUP_LABEL_FILE))
		good = pgr_progress_failed("pg_replica.clone_command brought the backup that this node was cloned from before");
	else
		good = place_wal() && complete_wal(&primary, &begin, control.xlog_seg_size);
	free(primary.history);
	return good;
}

static void
put_environment(const PgrJob *job)
{
	int node = pgr_node_number(job->source);
	char directory[MAXPGPATH + 32], port[16] = "";

	snprintf(directory, sizeof(directory), "%s/" PGR_CLONE_DIRECTORY, DataDir);
	if (node >= 0)
		snprintf(port, sizeof(port), "%d", pgr_config.nodes[node].port);
	(void) setenv("PGREPLICA_DIRECTORY", directory, 1);
	(void) setenv("PGREPLICA_NODE", pgr_node_name, 1);
	(void) setenv("PGREPLICA_REASON", job->why, 1);
	(void) setenv("PGREPLICA_PRIMARY", job->source, 1);
	(void) setenv("PGREPLICA_PRIMARY_HOST", node >= 0 ? pgr_config.nodes[node].host : "", 1);
	(void) setenv("PGREPLICA_PRIMARY_PORT", port, 1);
}

bool
pgr_clone_by_command(const PgrJob *job)
{
	char why[512];

	if (!pgr_file_tree_remove(PGR_CLONE_DIRECTORY) || !pgr_file_tree_remove(XLOGDIR "/" PGR_CLONE_DIRECTORY) ||
		mkdir(PGR_CLONE_DIRECTORY, S_IRWXU) != 0)
		return pgr_progress_failed_to("make directory", PGR_CLONE_DIRECTORY);
	put_environment(job);
	pgr_progress_phase(PGR_PHASE_COPYING);
	ereport(LOG, (errmsg("pg_replica takes the copy from pg_replica.clone_command")));
	if (!run_shell(pgr_clone_command, false, why, sizeof(why)))
		return pgr_progress_failed("pg_replica.clone_command failed%s%s", why[0] != '\0' ? ": " : "", why);
	return can_follow(job->source);
}
