/*
 * check/check.c
 *		The function check(): what is wrong on this server, and what to do.
 */
#include "postgres.h"

#include "base/compat.h"

#include <sys/stat.h>
#include <time.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "fmgr.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "utils/guc.h"

#include "assistant/archive/archive_backlog.h"
#include "assistant/archive/archive_frontier.h"
#include "assistant/assistant.h"
#include "assistant/commands/health_check.h"
#include "assistant/commands/role_command.h"
#include "assistant/probes/disk_probe.h"
#include "assistant/probes/log_probe.h"
#include "assistant/sessions/role_password.h"
#include "assistant/slots/copied_slots.h"
#include "assistant/slots/wal_room.h"
#include "base/clock.h"
#include "base/files.h"
#include "base/text.h"
#include "check/check.h"
#include "check/configuration.h"
#include "check/subjects.h"
#include "node/worker.h"
#include "restart/loaded_files.h"
#include "restart/restart.h"
#include "settings/problems.h"
#include "settings/settings.h"
#include "state/findings.h"
#include "state/node_table.h"
#include "state/published_tables.h"
#include "wal/timeline_history.h"

/* Barman starts its reader once a minute. */
#define READERS_RETURN_WITHIN_S 120

#define TRIAL_WITHIN_MS 3000
#define TRIAL_STEP_MS 20

/* The container image writes it while it keeps WAL out of the archive: the problem in one line, the fix in another. */
#define NOT_ARCHIVING_FILE "pg_replica.not_archiving"
#define NOT_ARCHIVING_LIMIT 4096

static const struct
{
	PgrFinding which;
	const char *setting;
	const char *fix;
} findings[] = {
	{PGR_FINDING_LISTEN, "pg_replica.port",
	 "Free the port, or change pg_replica.port or pg_replica.listen_addresses and restart the server."},
	{PGR_FINDING_HTTP, "pg_replica.http_listen", "Free the port, or change pg_replica.http_listen and reload."},
	{PGR_FINDING_STORE, "pg_replica.state_dir",
	 "Make the directory usable for the server's user, and for this server only."},
	{PGR_FINDING_SECRET, "pg_replica.secret_file",
	 "Put the same secret file on all nodes, readable for the server's user only, and reload."},
	{PGR_FINDING_CORE, "node worker",
	 "The worker starts anew from disk; if this stays, report it together with the server log."},
	{PGR_FINDING_NAMES, "pg_replica.nodes",
	 "Correct the name and restart the server, or fix the name service: getent ahosts shows what it says."},
	{PGR_FINDING_UPSTREAM, "pg_replica.replication_user",
	 "If that node is down, start it. If it refuses the login, check the replication user's password, its rights and "
	 "pg_hba.conf there: see \"A standby cannot connect\" in troubleshooting.md."},
	{PGR_FINDING_VERSION, "protocol",
	 "Stop all nodes that run the older release of pg_replica, and start them with the newer one."},
	{PGR_FINDING_TWIN, "copy of a node",
	 "Stop the copy. If it is to replace the node, stop both, and start it after ten seconds."},
	{PGR_FINDING_IS_TWIN, "pg_replica.node_name",
	 "If this server is a copy, stop it, or give it a secret and pg_replica.nodes of its own."},
	{PGR_FINDING_SESSIONS, "new sessions",
	 "Remove the cause of this error, and restart the server if that is not enough. A postmaster that does not answer "
	 "may be stopped by a signal, or its host may be unable to start processes."},
	{PGR_FINDING_EFFECT, "effect of set()", "Remove the cause, or take the change back with pg_replica.set()."},
	{PGR_FINDING_EDIT, "shared rules",
	 "Call pg_replica.set() with the rules that you want, even if they are the same."},
	{PGR_FINDING_UNCHECKED, "comparison of the nodes",
	 "See the server log. If no background worker was free, raise max_worker_processes and restart the server."},
};

/* Good settings are listed as well, so that silence is never mistaken for health. */
static const char *const settings[] = {
	"pg_replica.node_name",
	"pg_replica.nodes",
	"pg_replica.listen_addresses",
	"pg_replica.port",
	"pg_replica.secret_file",
	"pg_replica.state_dir",
	"pg_replica.replication_user",
	"pg_replica.passfile",
	"pg_replica.sync_mode",
	"pg_replica.election_timeout",
	"pg_replica.priority",
	"pg_replica.max_failover_lag",
	"pg_replica.crash_restart_grace",
	"pg_replica.last_primary_wait",
	"pg_replica.sync_standbys",
	"pg_replica.witness",
	"pg_replica.allow_weaker_commit",
	"pg_replica.allow_collation_mismatch",
	"pg_replica.health_check_grace",
	"pg_replica.http_listen",
};

static bool
is_among(const char *setting, const PgrProblems *problems)
{
	for (int i = 0; i < problems->n; i++)
		if (strcmp(problems->all[i].setting, setting) == 0)
			return true;
	return false;
}

/* The core has zones with escapes (node/loop_news.c).  These stay only if the bytes are no text in this database. */
static char *
as_typed(char *zones)
{
	char *typed = pstrdup(zones);

	for (char *at = typed; (at = strstr(at, "\\x")) != NULL && pgr_text_from_hex(at + 2, 2, (uint8 *) at, 1) == 1; at++)
		memmove(at + 1, at + 4, strlen(at + 4) + 1);
	return pg_verifymbstr(typed, (int) strlen(typed), true) ? typed : zones;
}

/* The rows that the core has published. */
static void
report_core(PgrReport *to)
{
	PgrTable table;

	if (!pgr_table_find("checks", &table))
		return;
	for (int i = 0; i < table.n_rows; i++)
		pgr_check_report(to, pgr_table_value(&table, i, "setting"), as_typed(pgr_table_value(&table, i, "value")),
						 strcmp(pgr_table_value(&table, i, "ok"), "true") == 0, pgr_table_value(&table, i, "problem"),
						 pgr_table_value(&table, i, "fix"));
}

static void
report_findings(PgrReport *to)
{
	char *missing = pgr_worker_is_missing();
	char text[PGR_FINDING_SIZE];

	for (int i = 0; pgr_worker != NULL && i < lengthof(findings); i++)
	{
		pgr_finding_get(findings[i].which, text, sizeof(text));
		if (text[0] != '\0')
			pgr_check_report(to, findings[i].setting, "", false, text, findings[i].fix);
	}
	if (pgr_worker != NULL && !pgr_assistant_disks_are_well(text, sizeof(text)))
		pgr_check_report(to, "disk", "", false, text, "Look at the disks, their space and the kernel's log.");
	if (pgr_worker != NULL && pgr_log_is_blocked())
		pgr_check_report(to, "server log", "blocked", false,
						 "it takes no messages, so every process that logs one hangs",
						 "Look at what reads it: the logging collector and its disk, journald, or the log driver.");
	if (missing != NULL)
		pgr_check_report(to, "node worker", "", false, missing,
						 "See the other rows of this table and the server log. After a mistake in the configuration, "
						 "restart the server.");
	else
		pgr_check_report(to, "node worker", psprintf("PID %u", pg_atomic_read_u32(&pgr_worker->pid)), true, "", "");
}

/* A restore to a later moment needs every piece of WAL. */
static void
report_unarchived(PgrReport *to)
{
	int files = pgr_archive_backlog_count();
	char missing[PGR_FINDING_SIZE];

	pgr_check_judge(
		to, "unarchived WAL", files == 0 ? "none" : psprintf("%d files", files), files == 0,
		"a former primary had not archived it, and it takes room here until archive_command has archived it",
		psprintf(
			"If this row stays, see the server log for the file that fails. The files are in pg_wal and in \"%s\". "
			"With archive_library, only a primary archives them.",
			PGR_BACKLOG_DIRECTORY));
	if (XLogArchivingActive() && !RecoveryInProgress())
		pgr_check_judge(
			to, "archive gap", "", !pgr_file_exists(PGR_GAP_FILE),
			"a new base backup is needed: WAL may be missing or partial in the archive, and a restore "
			"from an older backup would end there without an error",
			"Take a base backup from this primary. With archive_library, first archive the former primary's unarchived "
			"WAL, which that backup releases. After a backup from a standby, remove \"" PGR_GAP_FILE "\" here.");
	pgr_finding_get(PGR_FINDING_ARCHIVE, missing, sizeof(missing));
	if (missing[0] != '\0' && RecoveryInProgress())
		pgr_check_report(to, "shared archive", missing, false,
						 "restore_command does not find this file, which the primary has archived; if each host has "
						 "its own archive, a restore ends without an error where the primary has changed",
						 "Let all hosts archive to one place and restore from there, reload, and take a base backup.");
}

/* A check in another module: it gives the row's value and, if it is false, the problem. */
typedef bool (*Judgement)(char *value, size_t value_size, char *why, size_t why_size);

static void
report_judgement(PgrReport *to, const char *what, Judgement is_well, const char *fix)
{
	char value[64];
	char why[256];
	bool well = is_well(value, sizeof(value), why, sizeof(why));

	pgr_check_report(to, what, value, well, why, well ? "" : fix);
}

/* With archive_mode = on, only archive_command keeps the image's file up to date, so a standby's may be outdated. */
static void
report_archiving(PgrReport *to)
{
	bool is_current = XLogArchiveMode != ARCHIVE_MODE_ON || !RecoveryInProgress();
	char *file = is_current ? pgr_file_read(NOT_ARCHIVING_FILE, NOT_ARCHIVING_LIMIT, NULL) : NULL;
	char *problem = file != NULL ? pchomp(file) : NULL;
	char *fix = problem != NULL ? strchr(problem, '\n') : NULL;

	free(file);
	if (fix != NULL)
	{
		*fix++ = '\0';
		pgr_check_report(to, "archiving", "turned off by the image", false, problem, fix);
	}
	else
		report_judgement(to, "archiving", pgr_archiver_keeps_up,
						 "See the server log for what the command says, and make room in the archive or fix "
						 "archive_command. The server then goes on by itself.");
}

/* Postgres asks for WAL of another timeline only when it has replayed what it has. */
static void
report_replay(PgrReport *to)
{
	bool well = !RecoveryInProgress() || GetRecoveryPauseState() == RECOVERY_NOT_PAUSED;
	char failure[PGR_FAILURE_SIZE] = "";

	if (pgr_restart != NULL)
		(void) pgr_restart_failure_get(failure, sizeof(failure));
	if (failure[0] != '\0')
		pgr_check_report(to, "replay", "stopped", false, failure,
						 "Remove the cause of this error: see \"A standby cannot replay WAL\" in troubleshooting.md.");
	else
		pgr_check_judge(
			to, "replay", well ? "not paused" : "paused", well,
			"replay is paused, so the server cannot follow another primary, and commits may wait for it",
			pgr_config.restored
				? "Make this data the cluster's with pg_replica.adopt(), or discard it with pg_replica.reinit()."
				: "SELECT pg_wal_replay_resume() here.");
}

/* Files that the server has loaded, and that a restart would not find. */
static void
report_loaded_files(PgrReport *to)
{
	char path[MAXPGPATH];
	bool gone = pgr_loaded_file_is_gone(path, sizeof(path));

	pgr_check_judge(
		to, "loaded files", gone ? path : "", !gone,
		"the server has loaded this file, and it is gone from disk: the server cannot start again",
		"Install its package again, or take the library out of shared_preload_libraries; then restart the server.");
}

static void
renew_trial_of_start(void)
{
	int64 until = pgr_now_ms() + TRIAL_WITHIN_MS;

	pg_atomic_write_u32(&pgr_restart->trial_wanted, 1);
	pgr_assistant_wake();
	while (pg_atomic_read_u32(&pgr_restart->trial_wanted) != 0 && pgr_now_ms() < until)
	{
		CHECK_FOR_INTERRUPTS();
		pg_usleep(TRIAL_STEP_MS * 1000L);
	}
}

/* An operator who has changed a setting looks at this row before the restart.  A failed trial is repeated anyway. */
static void
report_next_start(PgrReport *to)
{
	PgrNextStart next;
	bool well;

	if (pgr_next_start_get(0, &next) && next.obstacle[0] == '\0' && pgr_next_start_is_outdated())
		renew_trial_of_start();
	well = !pgr_next_start_get(0, &next) || next.obstacle[0] == '\0';
	pgr_check_judge(to, "next start", "", well, next.obstacle,
					"Fix it, or take the change back, before the server restarts.");
}

/* A server keeps what it had as a primary, and as a standby it may keep WAL for nobody. */
static void
report_slots(PgrReport *to)
{
	char names[1024];
	bool left = pgr_slots_of_others(names, sizeof(names), InvalidXLogRecPtr) > 0 && RecoveryInProgress();

	pgr_check_judge(to, "slots of others", names[0] == '\0' ? "none" : names, !left,
					"nobody reads from them, and WAL is kept for them, and with hot_standby_feedback the primary keeps "
					"dead rows of catalogs; slots stay on the server that was primary when they were made",
					"Where no consumer reads from this standby: SELECT pg_drop_replication_slot('...') here.");
}

/* A reader that got more WAL from the former primary than this server did asks for a start that does not exist. */
static void
report_unread_slots(PgrReport *to)
{
	char names[1024];
	char history[MAXPGPATH];
	struct stat written;
	TimeLineID parent;
	XLogRecPtr fork;

	if (RecoveryInProgress() || pgr_history_read(GetWALInsertionTimeLine(), &parent, &fork) != PGR_HISTORY_REAL)
		return;
	TLHistoryFilePath(history, GetWALInsertionTimeLine());
	if (stat(history, &written) == 0 && time(NULL) - written.st_mtime > READERS_RETURN_WITHIN_S &&
		pgr_slots_of_others(names, sizeof(names), fork) > 0)
		pgr_check_report(to, "unread slots", names, false,
						 psprintf("nobody has read from them since this server left timeline %u at %X/%X", parent,
								  LSN_FORMAT_ARGS(fork)),
						 "Start their readers, or drop the slots; but a delayed standby connects only when its delay "
						 "is over. A reader that has WAL of that timeline past this position cannot go on: see "
						 "\"Slots of backup tools\" in backup.md, or \"Rebuild an external standby\" in layouts.md.");
}

/* A standby that has WAL past the fork connects, and moves its slot there, but receives nothing. */
static void
report_idle_slots(PgrReport *to)
{
	char names[PGR_FINDING_SIZE];

	pgr_finding_get(PGR_FINDING_IDLE_SLOTS, names, sizeof(names));
	if (names[0] != '\0')
		pgr_check_report(
			to, "unread slots", names, false,
			"their readers receive no WAL from this server, so a standby among them answers with old data",
			"Start their readers, or drop the slots. If a standby runs and does not follow, rebuild it: see "
			"\"Rebuild an external standby\" in layouts.md. A delayed standby connects only when its delay is over, "
			"and needs nothing.");
}

static const PgrNode *
node_among(const char *name, const PgrNode *nodes, int n)
{
	for (int i = 0; i < n; i++)
		if (name[0] != '\0' && strcmp(nodes[i].name, name) == 0)
			return &nodes[i];
	return NULL;
}

/* The setting is for founding a cluster.  In a running cluster it may be out of date, which does no harm. */
static void
report_nodes(PgrReport *to)
{
	static PgrNode listed[PGR_MAX_NODES];
	int n = pgr_nodes_parse(pgr_nodes, listed, PGR_MAX_NODES);
	StringInfoData known;
	StringInfoData other;

	initStringInfo(&known);
	initStringInfo(&other);
	pgr_nodes_refresh();
	for (int i = 0; i < pgr_config.n_nodes; i++)
	{
		const PgrNode *node = &pgr_config.nodes[i];
		const PgrNode *written = node_among(node->name, listed, n);

		if (node->name[0] == '\0')
			continue;
		appendStringInfo(&known, "%s%s", known.len == 0 ? "" : ", ", node->name);
		if (written == NULL || memcmp(written, node, sizeof(PgrNode)) != 0)
			appendStringInfo(&other, "%s%s is at %s, port %d", other.len == 0 ? "" : ", ", node->name, node->host,
							 node->port);
	}
	for (int i = 0; i < n; i++)
		if (node_among(listed[i].name, pgr_config.nodes, pgr_config.n_nodes) == NULL)
			appendStringInfo(&other, "%s%s is not in the cluster", other.len == 0 ? "" : ", ", listed[i].name);
	pgr_check_report(
		to, "nodes", known.data, true, "",
		other.len == 0 ? ""
					   : psprintf("Nothing has to be done. pg_replica.nodes says otherwise here, but %s.", other.data));
}

/* Not a mistake, but somebody may want what is there, or the space. */
static void
report_rewound(PgrReport *to)
{
	char *directory = psprintf("%s/rewound", pgr_state_dir);
	int sets = 0;

	pgr_file_foreach (set, directory, NULL)
		sets++;
	if (sets == 0)
		pgr_check_report(to, "rewound WAL", "none", true, "", "");
	else
		pgr_check_report(
			to, "rewound WAL",
			psprintf("%d kept in \"%s\", " UINT64_FORMAT " bytes", sets, directory, pgr_file_tree_size(directory)),
			true, "",
			"This is WAL that the node discarded when it rejoined. It is saved as whole segments, so the size does not "
			"say how much was discarded, or whether that had any commit. Read it with pg_waldump, and then remove it.");
}

void
pgr_check_report_all(PgrReport *to)
{
	PgrProblems *problems = palloc0(sizeof(PgrProblems));

	pgr_configuration_problems(problems);
	if (pgr_config.valid)
		pgr_rejoin_problems(problems);
	for (const PgrProblem *it = problems->all; it < problems->all + problems->n; it++)
		pgr_check_report(to, it->setting, it->value, false, it->problem, it->fix);
	report_core(to);
	report_findings(to);
	report_replay(to);
	if (pgr_worker != NULL)
	{
		report_nodes(to);
		to->of_the_others = true;
		if (!to->only_here)
		{
			pgr_report_connections(to);
			pgr_report_held_rows(to);
		}
		to->of_the_others = false;
		pgr_report_checksums(to);
		report_slots(to);
		report_unread_slots(to);
		report_idle_slots(to);
		report_judgement(to, "disk of pg_wal", pgr_wal_room_is_enough,
						 "Make room, repair the archive, start the slot's reader or drop the slot, start the node that "
						 "is away or take it out with pg_replica.remove_node(), or set max_slot_wal_keep_size to less "
						 "than the disk holds.");
		report_judgement(to, "disk of state_dir", pgr_state_disk_has_room,
						 "Make room on the disk of pg_replica.state_dir.");
		report_judgement(to, "disks of tablespaces", pgr_disk_tablespaces_have_room,
						 "Make room there, on all nodes: a standby with a full disk stops replaying.");
		report_loaded_files(to);
		report_next_start(to);
		pgr_report_own_certificate(to);
		pgr_report_load(to);
		pgr_report_limits(to);
		pgr_report_cpu(to);
		pgr_report_start_conf(to);
		report_judgement(to, "replication password", pgr_role_password_is_well,
						 "Reload this server: then it gives the role its password, or the server log says why not.");
	}
	if (pgr_worker != NULL && pgr_health_check_command[0] != '\0')
		report_judgement(to, "health check", pgr_assistant_health_is_well,
						 "The server log says how the command ended.");
	if (pgr_worker != NULL && pgr_role_change_command[0] != '\0')
		report_judgement(to, "role change command", pgr_role_command_is_well,
						 "The server log has what it wrote to standard error. Fix it, and reload: it then runs again.");
	report_rewound(to);
	report_unarchived(to);
	report_archiving(to);
	pgr_report_archive_program(to);
	for (int i = 0; i < lengthof(settings); i++)
	{
		const char *value = GetConfigOption(settings[i], true, false);

		if (value != NULL && !is_among(settings[i], problems))
			pgr_check_report(to, settings[i], value, true, "", "");
	}
}
