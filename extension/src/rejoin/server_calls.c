/*
 * rejoin/server_calls.c
 *		The calls of Java that need PostgreSQL's settings, formats, client library or programs.
 */
#include "postgres.h"
#include "base/compat.h"

#include <fcntl.h>

#include "access/xlog_internal.h"
#include "common/controldata_utils.h"

#include "assistant/slots/wal_room.h"
#include "base/files.h"
#include "base/guard.h"
#include "base/program.h"
#include "base/text.h"
#include "fence/listed_files.h"
#include "remote/conninfo.h"
#include "remote/other_cluster.h"
#include "remote/other_servers.h"
#include "remote/service_file.h"
#include "rejoin/calls.h"
#include "rejoin/lost_wal.h"
#include "rejoin/work.h"
#include "restart/restart.h"
#include "settings/auto_conf.h"
#include "state/consent.h"
#include "state/node_table.h"
#include "wal/archive_status.h"
#include "wal/wal_position.h"

typedef struct Rows
{
	char **word;
	StringInfo reply;
} Rows;

static PgrQuery query;
static PgrProgram program;

static void
alter_system(void *word)
{
	pgr_auto_conf_write(pgr_auto_conf_read(), &(PgrNewSetting){((char **) word)[1], ((char **) word)[2]}, 1);
}

static bool
control_call(char **word, StringInfo reply)
{
	ControlFileData it;

	if (!pgr_control_read(pgr_sprintf("%s/" XLOG_CONTROL_FILE, word[1]), &it))
		return false;
	if (IS("WAL_END"))
		return REPLY(UINT64_FORMAT, pgr_wal_end_behind(atoll(word[2]), atoll(word[3]), &it));
	if (IS("CONTROL"))
		return REPLY("%d %u %u %u %X/%X %X/%X %u %u %X/%X",
					 it.state == DB_SHUTDOWNED || it.state == DB_SHUTDOWNED_IN_RECOVERY, it.data_checksum_version,
					 it.xlog_seg_size, it.checkPointCopy.ThisTimeLineID, LSN_FORMAT_ARGS(it.checkPoint),
					 LSN_FORMAT_ARGS(it.checkPointCopy.redo), it.checkPointCopy.nextOid, it.minRecoveryPointTLI,
					 LSN_FORMAT_ARGS(it.minRecoveryPoint)) &&
			   REPLY(UINT64_FORMAT, it.system_identifier) &&
			   REPLY("max_connections = %d\nmax_worker_processes = %d\nmax_wal_senders = %d\n"
					 "max_prepared_transactions = %d\nmax_locks_per_transaction = %d\ntrack_commit_timestamp = %d\n",
					 it.MaxConnections, it.max_worker_processes, it.max_wal_senders, it.max_prepared_xacts,
					 it.max_locks_per_xact, it.track_commit_timestamp);
	if (word[2][0] != 't')
		it.data_checksum_version = 0;
	/* pg_rewind names where the source's next record will begin.  An idle source may not write that for long. */
	it.minRecoveryPoint = pgr_wal_end_before(it.minRecoveryPoint);
	update_controlfile(word[1], &it, true);
	return true;
}

static void
reply_with_row(char *const *values, void *argument)
{
	Rows *rows = argument;

	for (int i = 0; i < atoi(rows->word[2]); i++)
		appendBinaryStringInfo(rows->reply, values[i], strlen(values[i]) + 1);
}

/* The bytes take the place of their digits. */
static void
write_piece(char *const *values, void *argument)
{
	char **word = ((Rows *) argument)->word;
	StringInfo reply = ((Rows *) argument)->reply;
	int length = pgr_text_from_hex(values[0], strlen(values[0]), (uint8 *) values[0], SIZE_MAX);
	int fd PGR_CLOSES = open(word[2], O_WRONLY | O_CLOEXEC);

	if (fd >= 0 && length >= 0 && pgr_file_write_at(fd, values[0], length, atoll(word[3])))
		(void) REPLY("%d", length);
	else
		(void) REPLY("%m");
}

static bool
query_call(char **word, StringInfo reply)
{
	if (IS("CONNECT"))
	{
		pgr_query_close(&query);
		query.other_site = pgr_is_other_cluster(word[2]);
	}
	if (IS("CONNECT") ? pgr_query_connect(&query, word[1])
					  : pgr_query_ask(&query, word[1], IS("ASK") ? reply_with_row : write_piece, &(Rows){word, reply}))
		return true;
	resetStringInfo(reply);
	return !(REPLY("%d", pgr_outcome_leaves_doubt(query.outcome) ? PGR_REFUSAL_DENIED : PGR_REFUSAL_LOST) &&
			 REPLY("%s", query.problem));
}

static bool
finish_call(const char *reason_to_end, StringInfo reply)
{
	bool succeeded = pgr_program_finish(&program, reason_to_end[0] != '\0');

	if (program.is_stuck && program.limit_ms != PGR_MUST_WORK)
		return !REPLY("ended because it took more than %d s", program.limit_ms / 1000);
	return REPLY("%s", program.is_stuck ? "ended because it did nothing for 10 minutes" : reason_to_end) && succeeded;
}

static bool
start_call(char **word, StringInfo reply)
{
	const char *problem = pgr_service_file_begin(word + 2);
	bool started = problem == NULL && pgr_program_start(&program, word + 2, pgr_data_lock_fd, atoi(word[1]) * 1000);

	/* An operator's command works in the children of its shell.  The helper has a process group of its own. */
	program.has_group = word[2][0] == '/';
	program.directory = program.has_group ? PGR_CLONE_DIRECTORY : NULL;
	if (!started)
		(void) REPLY("%s", problem != NULL ? problem : strerror(errno));
	pgr_service_file_end();
	return started;
}

/*
 * Before the server starts, nobody has looked for the other cluster's primary.  Given all hosts, libpq would stop at
 * the first standby, which refuses the name of a rewind or clone.
 */
static bool
source_conninfo(char *out, const char *name, const char *dbname, const char *application_name)
{
	PgrQuery search = {0};
	PgrServer primary;

	if (!pgr_is_other_cluster(name) || pgr_other_is_reached() ||
		!pgr_other_connect_to_primary(&search, false, true, NULL))
		return pgr_other_cluster_conninfo(out, PGR_CONNINFO_SIZE, name, dbname, application_name);
	primary = pgr_query_server(&search);
	pgr_query_close(&search);
	return pgr_conninfo_elsewhere(out, PGR_CONNINFO_SIZE, pgr_other_cluster, &primary, dbname, application_name);
}

bool
pgr_server_call(char **word, StringInfo reply)
{
	char text[PGR_CONNINFO_SIZE + 128];
	const char *value;
	int node;

	if (IS("SETTING") && strcmp(word[1], "restore_command") == 0)
		return pgr_config.restore_command != NULL && REPLY("%s", pgr_config.restore_command);
	if (IS("SETTING"))
		return (value = GetConfigOption(word[1], true, false)) != NULL && REPLY("%s", value);
	if (IS("IS_ON_COMMAND_LINE"))
		return pgr_find_setting(word[1])->source > PGC_S_FILE;
	if (IS("ALTER_SYSTEM"))
		return pgr_guarded(alter_system, word, text, sizeof(text)) || !REPLY("%s", text);
	if (IS("CONTROL") || IS("CORRECT_CONTROL") || IS("WAL_END"))
		return control_call(word, reply);
	if (IS("IS_SHORT_OF_ROOM"))
		return pgr_wal_room_is_short(0);
	if (IS("REMOVE_ARCHIVED_WAL"))
		return REPLY("%d", pgr_archive_status_remove_archived(atoll(word[1]), word[2]));
	if (IS("IS_OWN_LABEL"))
		return pgr_label_is_accepted(word[1]);
	if (IS("REMOVE_IDENTITY"))
		return pgr_identity_remove();
	if (IS("REMOVE_CONSENT"))
		return pgr_consent_remove();
	if (IS("ADDRESS"))
		return (node = pgr_node_number(word[1])) >= 0 && REPLY("%s", pgr_config.nodes[node].host) &&
			   REPLY("%d", pgr_config.nodes[node].port);
	if (IS("CONNINFO"))
		return source_conninfo(text, word[1], word[2][0] != '\0' ? word[2] : NULL, word[3]) &&
			   (word[4][0] == '\0' || pgr_conninfo_add_option(text, sizeof(text), PGR_HAS_WAL, word[4])) &&
			   REPLY("%s", text);
	if (IS("CONNECT") || IS("ASK") || IS("FETCH"))
		return query_call(word, reply);
	if (IS("DISCONNECT"))
		return pgr_query_close(&query), true;
	if (IS("SET_VARIABLE"))
		return setenv(word[1], word[2], 1) == 0;
	if (IS("START"))
		return start_call(word, reply);
	if (IS("LINE"))
		return (value = pgr_program_line(&program)) != NULL && REPLY("%s", value);
	if (IS("FINISH"))
		return finish_call(word[1], reply);
	return pgr_file_call(word, reply);
}
