/*
 * rejoin/source.c
 *		Questions to the source, the server that the data is to come from.
 *
 * The source is asked before anything is touched, and again when one of Postgres's programs
 * got no connection: what an operator can mend is waited for, and is no reason
 * to replace data.
 */
#include "postgres.h"

#include "base/clock.h"
#include "peers/conninfo.h"
#include "peers/other_cluster.h"
#include "rejoin/work.h"
#include "settings/settings.h"

#define CHECKPOINT_LIMIT_MS 60000
#define CHECKPOINT_LOOK_MS 100

PgrRefusal pgr_source_refusal = PGR_REFUSAL_NONE;

bool
pgr_source_failed(PgrQuery *query, const char *source)
{
	pgr_source_refusal = query->refusal;
	pgr_query_close(query);
	return pgr_progress_failed("node \"%s\" %s", source, query->problem);
}

bool
pgr_source_connect(PgrQuery *query, const char *source, PgrConnectionKind kind)
{
	static const char *const more[] = {[PGR_SESSION] = "",
									   [PGR_SQL_IN_WAL_SENDER] = " replication='database'",
									   /* The name is what password files have for it. */
									   [PGR_WAL_SENDER] = " replication='true' dbname='replication'"};
	char server[PGR_CONNINFO_SIZE + 64];

	memset(query, 0, sizeof(*query));
	query->keeps_password = pgr_is_other_cluster(source);
	if (!pgr_other_cluster_conninfo(server, PGR_CONNINFO_SIZE, source, kind == PGR_WAL_SENDER ? NULL : PGR_DATABASE,
									kind == PGR_SESSION ? "pg_replica_rewind" : "pg_replica_clone"))
		return pgr_progress_failed("node \"%s\" is not in pg_replica.nodes", source);
	strlcat(server, more[kind], sizeof(server));
	return pgr_query_connect(query, server) || pgr_source_failed(query, source);
}

bool
pgr_source_ask(const char *source, PgrConnectionKind kind, const char *sql, PgrRow row, void *argument)
{
	PgrQuery query;

	if (!pgr_source_connect(&query, source, kind))
		return false;
	if (!pgr_query_ask(&query, sql, row, argument))
		return pgr_source_failed(&query, source);
	pgr_query_close(&query);
	return true;
}

bool
pgr_source_tool_failed(const PgrProgram *tool, const char *source, PgrConnectionKind kind)
{
	PgrQuery query;

	if (tool->got_no_connection)
	{
		if (!pgr_source_connect(&query, source, kind))
			return false;
		/* It would be let in now, so that is no reason to do anything else. */
		pgr_query_close(&query);
		pgr_source_refusal = PGR_REFUSAL_DENIED;
	}
	return pgr_progress_failed("%s from node \"%s\" failed: %s", tool->name, source, tool->last_line);
}

static void
take_timeline(char *const *values, void *argument)
{
	*(TimeLineID *) argument = (TimeLineID) strtoul(values[0], NULL, 10);
}

bool
pgr_source_has_left(const char *source, TimeLineID timeline)
{
	int64 until = pgr_now_ms() + CHECKPOINT_LIMIT_MS;
	TimeLineID last = 0;
	PgrQuery query;

	if (!pgr_source_connect(&query, source, PGR_SESSION))
		return false;
	while (pgr_query_ask(&query, "select timeline_id from pg_catalog.pg_control_checkpoint()", take_timeline, &last))
	{
		if (last > timeline || pgr_now_ms() >= until)
		{
			pgr_query_close(&query);
			if (last > timeline)
				return true;
			pgr_source_refusal = PGR_REFUSAL_DENIED;
			return pgr_progress_failed("node \"%s\" has had no checkpoint since it was promoted", source);
		}
		pg_usleep(CHECKPOINT_LOOK_MS * 1000L);
	}
	return pgr_source_failed(&query, source);
}

static void
take_fork(char *const *values, void *argument)
{
	unsigned int high, low;

	if (sscanf(values[0], "%X/%X", &high, &low) == 2)
		*(XLogRecPtr *) argument = ((uint64) high << 32) | low;
}

bool
pgr_source_fork(const char *source, TimeLineID timeline, XLogRecPtr *fork)
{
	char sql[512];

	*fork = InvalidXLogRecPtr;
	snprintf(sql, sizeof(sql),
			 "select split_part(line, E'\\t', 2) from pg_control_checkpoint(), regexp_split_to_table(convert_from("
			 "pg_read_binary_file('pg_wal/' || lpad(upper(to_hex(timeline_id)), 8, '0') || '.history'), 'UTF8'), "
			 "E'\\n') as line where split_part(line, E'\\t', 1) = '%u'",
			 timeline);
	return pgr_source_has_left(source, timeline) && pgr_source_ask(source, PGR_SESSION, sql, take_fork, fork);
}

static void
take_missing(char *const *values, void *argument)
{
	char *missing = argument;

	if (missing[0] != '\0')
		strlcat(missing, ", ", PGR_WHY_SIZE);
	strlcat(missing, values[0], PGR_WHY_SIZE);
}

bool
pgr_source_allows_rewind(const char *source)
{
	static const char *const what_is_missing =
		"select name from unnest(array['pg_ls_dir(text,boolean,boolean)', 'pg_stat_file(text,boolean)', "
		"'pg_read_binary_file(text)', 'pg_read_binary_file(text,bigint,bigint,boolean)']) as name "
		"where not has_function_privilege('pg_catalog.' || name, 'execute')";
	char missing[PGR_WHY_SIZE] = "";

	if (!pgr_source_ask(source, PGR_SESSION, what_is_missing, take_missing, missing))
		return false;
	if (missing[0] == '\0')
		return true;
	pgr_source_refusal = PGR_REFUSAL_DENIED;
	return pgr_progress_failed("on node \"%s\" GRANT EXECUTE ON FUNCTION %s TO \"%s\", in database " PGR_DATABASE,
							   source, missing, pgr_replication_user);
}
