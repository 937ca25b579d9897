/*
 * http/metrics.c
 *		This server in the text format of Prometheus (0.0.4).
 */
#include "postgres.h"

#include "http/answer.h"

static void
begin(StringInfo out, const char *name, const char *help)
{
	const char *last_word = strrchr(name, '_');
	bool counts = last_word != NULL && strcmp(last_word, "_total") == 0;

	appendStringInfo(out, "# HELP pg_replica_%s %s\n# TYPE pg_replica_%s %s\n", name, help, name,
					 counts ? "counter" : "gauge");
}

static void
put_number(StringInfo out, const char *name, uint64 value, const char *help)
{
	begin(out, name, help);
	appendStringInfo(out, "pg_replica_%s " UINT64_FORMAT "\n", name, value);
}

static void
put_seconds(StringInfo out, const char *name, int64 millis, const char *help)
{
	begin(out, name, help);
	appendStringInfo(out, "pg_replica_%s %.3f\n", name, (double) millis / 1000);
}

static void
put_label(StringInfo out, const char *name, const char *value)
{
	appendStringInfo(out, "%s=\"", name);
	for (; *value != '\0'; value++)
	{
		if (*value == '"' || *value == '\\')
			appendStringInfoChar(out, '\\');
		appendStringInfoChar(out, *value == '\n' ? ' ' : *value);
	}
	appendStringInfoChar(out, '"');
}

/* A column of members(), for those nodes of which it is known. */
static void
put_members(StringInfo out, const char *name, const char *column, double unit, const char *help,
			const PgrTable *members)
{
	begin(out, name, help);
	for (int row = 0; row < members->n_rows; row++)
	{
		const char *value = pgr_table_value(members, row, column);

		if (value[0] == '\0')
			continue;
		appendStringInfo(out, "pg_replica_%s{", name);
		put_label(out, "member", pgr_table_value(members, row, "node"));
		appendStringInfo(out, "} %.15g\n", strtod(value, NULL) * unit);
	}
}

/* Marks the nodes that need an operator if they stay as they are, like the query in docs/monitoring.md. */
static void
put_member_problems(StringInfo out, const PgrTable *members)
{
	static const char *const good[] = {"primary", "streaming", "following", "witness"};

	begin(out, "member_problem", "Whether a node is not as it should be.");
	for (int row = 0; row < members->n_rows; row++)
	{
		bool well = false;

		for (int i = 0; i < lengthof(good); i++)
			well = well || strcmp(pgr_table_value(members, row, "state"), good[i]) == 0;
		appendStringInfoString(out, "pg_replica_member_problem{");
		put_label(out, "member", pgr_table_value(members, row, "node"));
		appendStringInfo(out, "} %d\n", well && pgr_table_value(members, row, "reason")[0] == '\0' ? 0 : 1);
	}
}

static void
put_info(StringInfo out, const PgrHttpFacts *facts)
{
	begin(out, "info", "Which node this is, and what runs there.");
	appendStringInfoString(out, "pg_replica_info{");
	put_label(out, "node", facts->node);
	appendStringInfoChar(out, ',');
	put_label(out, "version", facts->version);
	appendStringInfoChar(out, ',');
	put_label(out, "server_version", facts->server_version);
	appendStringInfoChar(out, ',');
	put_label(out, "sync_mode", facts->sync_mode);
	appendStringInfoString(out, "} 1\n");
}

/* The published state of consensus counts only while the node worker is alive to update it. */
static void
put_consensus(StringInfo out, const PgrHttpFacts *facts)
{
	bool known = facts->worker_alive && facts->status.n_rows > 0;
	const char *term = known ? pgr_table_value(&facts->status, 0, "term") : "0";
	const char *leader = known ? pgr_table_value(&facts->status, 0, "leader") : "";
	const char *role = known ? pgr_table_value(&facts->status, 0, "raft_role") : "";

	put_number(out, "term", strtoull(term, NULL, 10), "Term of consensus; 0: not known.");
	put_number(out, "leader_known", leader[0] != '\0', "Whether this node knows a leader of consensus.");
	put_number(out, "leader", strcmp(role, "leader") == 0, "Whether this node leads the consensus.");
	put_number(out, "following", known && strcmp(pgr_table_value(&facts->status, 0, "state"), "following") == 0,
			   "Whether this server receives WAL from another cluster, which has the primary.");
	put_number(out, "paused", known && strcmp(pgr_table_value(&facts->status, 0, "paused"), "true") == 0,
			   "Whether an operator has paused automatic failover.");
}

static bool
is_well(const PgrTable *findings, int row)
{
	return strcmp(pgr_table_value(findings, row, "ok"), "true") == 0;
}

/* Several findings may have one name, and Prometheus wants one sample. The first of them reports the worst. */
static void
put_check(StringInfo out, const PgrTable *findings, int row)
{
	const char *name = pgr_table_value(findings, row, "setting");
	bool well = true;

	for (int i = 0; i < findings->n_rows; i++)
	{
		if (strcmp(pgr_table_value(findings, i, "setting"), name) != 0)
			continue;
		if (i < row)
			return;
		well = well && is_well(findings, i);
	}
	appendStringInfoString(out, "pg_replica_check_problem{");
	put_label(out, "check", name);
	appendStringInfo(out, "} %d\n", well ? 0 : 1);
}

static void
put_findings(StringInfo out, const PgrHttpFacts *facts)
{
	const PgrTable *findings = &facts->findings;
	int problems = 0;

	if (facts->findings_age_ms < 0)
		return;
	for (int row = 0; row < findings->n_rows; row++)
		problems += !is_well(findings, row);
	put_number(out, "problems", problems, "How many problems check() named here when it was looked at last.");
	put_seconds(out, "check_age_seconds", facts->findings_age_ms, "Since when check() was not looked at.");
	begin(out, "check_problem", "Whether check() named a problem here, for each thing that it looks at.");
	for (int row = 0; row < findings->n_rows; row++)
		put_check(out, findings, row);
}

void
pgr_http_metrics(StringInfo out, const PgrHttpFacts *facts)
{
	bool primary = !facts->recovering;

	put_info(out, facts);
	put_number(out, "primary", primary && facts->fence_open && !facts->stopping, "Whether this server can commit now.");
	put_number(out, "standby", facts->recovering, "Whether this server is a standby, or still starting.");
	put_number(out, "fenced", primary && !facts->fence_open,
			   "Whether this server is no standby and refuses writes all the same.");
	put_seconds(out, "lease_left_seconds", facts->lease_left_ms,
				"For how long this server may commit, unless the lease is renewed.");
	put_number(out, "takes_sessions", facts->takes_sessions, "Whether this server takes new sessions.");
	put_number(out, "streaming", facts->streaming, "Whether this standby receives WAL from the primary.");
	put_number(out, "synchronous", facts->synchronous, "Whether commits may wait for this standby.");
	put_consensus(out, facts);
	put_number(out, "timeline", facts->timeline, "Timeline of this server.");
	put_number(out, "flushed_lsn_bytes", facts->flushed_lsn, "End of the WAL that is on disk here.");
	put_number(out, "replayed_lsn_bytes", facts->replayed_lsn, "End of the WAL that is replayed here.");
	if (facts->lag_bytes >= 0)
		put_number(out, "lag_bytes", facts->lag_bytes, "WAL of the primary that is not replayed here.");
	put_members(out, "member_last_heard_seconds", "last_heard_ms", 0.001, "Since when nothing was heard from a node.",
				&facts->members);
	put_members(out, "member_lag_bytes", "lag_bytes", 1, "WAL of the primary that a node has not received.",
				&facts->members);
	put_member_problems(out, &facts->members);
	put_number(out, "worker_alive", facts->worker_alive, "Whether the node worker turns its loop.");
	put_seconds(out, "worker_heartbeat_age_seconds", facts->heartbeat_age_ms,
				"Since when the node worker has not turned its loop.");
	put_number(out, "worker_starts_total", facts->worker_starts, "Starts of the node worker since the server started.");
	put_number(out, "weaker_commits_total", facts->weaker_commits,
			   "Commits that a session's synchronous_commit spared the wait for standbys.");
	put_findings(out, facts);
}
