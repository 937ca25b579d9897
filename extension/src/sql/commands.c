/*
 * sql/commands.c
 *		The functions of the schema pg_replica by which an operator acts.
 *
 * Each puts a request into the mailbox of this server's node, which passes it
 * on to the leader, and waits for the answer.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xlog.h"
#include "common/string.h"
#include "fmgr.h"
#include "lib/stringinfo.h"
#include "tcop/pquery.h"
#include "utils/builtins.h"
#include "utils/snapmgr.h"

#include "base/call_log.h"
#include "check/subjects.h"
#include "fence/fence.h"
#include "node/worker.h"
#include "remote/check_connections.h"
#include "settings/settings.h"
#include "sql/archived_timelines.h"
#include "sql/lowering.h"
#include "sql/user_tables.h"
#include "state/facts.h"
#include "state/long_writers.h"
#include "state/mailbox.h"
#include "state/node_table.h"
#include "state/published_tables.h"

#define RESTARTS_WITHIN_MS (24 * 60 * 60 * 1000)
#define ASK_LIMIT_MS 5000

PG_FUNCTION_INFO_V1(pgr_sql_failover);
PG_FUNCTION_INFO_V1(pgr_sql_switchover);
PG_FUNCTION_INFO_V1(pgr_sql_restart);
PG_FUNCTION_INFO_V1(pgr_sql_pause);
PG_FUNCTION_INFO_V1(pgr_sql_resume);
PG_FUNCTION_INFO_V1(pgr_sql_reinit);
PG_FUNCTION_INFO_V1(pgr_sql_remove_node);
PG_FUNCTION_INFO_V1(pgr_sql_add_node);
PG_FUNCTION_INFO_V1(pgr_sql_force_new_cluster);
PG_FUNCTION_INFO_V1(pgr_sql_adopt);
PG_FUNCTION_INFO_V1(pgr_sql_follow_cluster);
PG_FUNCTION_INFO_V1(pgr_sql_discard_and_follow);
PG_FUNCTION_INFO_V1(pgr_sql_promote_cluster);

/*
 * A standby cancels a statement whose snapshot holds replay up, and a handover hurries replay.  So the client's own
 * statement waits without a snapshot, if it reads no table.  Returns that statement, or NULL.
 */
static QueryDesc *
give_up_snapshot(FunctionCallInfo fcinfo)
{
	QueryDesc *query = ActivePortal != NULL ? ActivePortal->queryDesc : NULL;
	bool called_by_query = query != NULL && query->estate != NULL && fcinfo->flinfo != NULL &&
						   fcinfo->flinfo->fn_mcxt == query->estate->es_query_cxt;

	if (!RecoveryInProgress() || !called_by_query || query->plannedstmt->relationOids != NIL || !ActiveSnapshotSet() ||
		GetActiveSnapshot() != query->snapshot || CurrentResourceOwner != ActivePortal->resowner)
		return NULL;
	UnregisterSnapshot(query->estate->es_snapshot);
	UnregisterSnapshot(query->snapshot);
	query->snapshot = query->estate->es_snapshot = InvalidSnapshot;
	PopActiveSnapshot();
	InvalidateCatalogSnapshot();
	return query;
}

/* Functions that the statement calls afterwards may read tables. */
static void
take_new_snapshot(QueryDesc *query)
{
	query->snapshot = RegisterSnapshot(GetTransactionSnapshot());
	query->estate->es_snapshot = RegisterSnapshot(query->snapshot);
	PushActiveSnapshot(query->snapshot);
}

static Datum
request_within(FunctionCallInfo fcinfo, int timeout_ms, const char *verb, int n_arguments, const char **arguments)
{
	char reply[PGR_REPLY_SIZE];
	char *missing = pgr_worker_is_missing();
	const char *called = strcmp(verb, "can_take_over") == 0 ? "switchover (dry run)" : verb;
	QueryDesc *query;

	if (missing != NULL)
		ereport(ERROR, (errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
						errmsg("cannot ask this node for a %s: %s", called, missing),
						errhint("Ask another node of the cluster, or see pg_replica.check().")));
	/* In "SELECT pg_switch_wal(), failover()" the write comes before the handover, and is no reason for an error. */
	if (pgr_fence_is_open())
		pgr_fence_function_has_written = false;
	pgr_call_show_notices();
	query = give_up_snapshot(fcinfo);
	if (!pgr_mailbox_ask(verb, n_arguments, arguments, timeout_ms, reply, sizeof(reply)))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE), errmsg("%s was refused: %s", called, reply)));
	if (query != NULL)
		take_new_snapshot(query);
	return PointerGetDatum(cstring_to_text(reply));
}

/* PostgreSQL's error for a canceled statement would not tell what has become of the switchover. */
static void
explain_cancel(void *argument)
{
	if (geterrcode() != ERRCODE_QUERY_CANCELED)
		return;
	errdetail("The switchover was abandoned, unless it had already begun to hold back writes. "
			  "pg_replica.members() shows which node is the primary.");
	errhint("A switchover first waits for a checkpoint, which can take minutes. "
			"Run \"SET statement_timeout = 0\", and call the function again.");
}

static Datum
request_unlogged(FunctionCallInfo fcinfo, const char *verb, int n_arguments, const char **arguments)
{
	ErrorContextCallback context = {.previous = error_context_stack, .callback = explain_cancel};
	Datum reply;

	if (strcmp(verb, "failover") != 0 && strcmp(verb, "switchover") != 0 && strcmp(verb, "follow_cluster") != 0)
		return request_within(fcinfo, PGR_REQUEST_WITHIN_MS + pgr_handover_patience, verb, n_arguments, arguments);
	/* A handover waits for as long as it makes progress; the core answers when it does not. */
	error_context_stack = &context;
	reply = request_within(fcinfo, RESTARTS_WITHIN_MS, verb, n_arguments, arguments);
	error_context_stack = context.previous;
	return reply;
}

/* A request that changes the cluster.  The arguments are names of nodes and fixed words. */
static Datum
request(FunctionCallInfo fcinfo, const char *verb, int n_arguments, const char **arguments)
{
	StringInfoData words;

	initStringInfo(&words);
	for (int i = 0; i < n_arguments; i++)
		appendStringInfo(&words, "%s%s", i == 0 ? "" : ", ", arguments[i]);
	pgr_call_log(verb, words.data);
	return request_unlogged(fcinfo, verb, n_arguments, arguments);
}

/* The node of host "PG-2" is called pg_2. */
static char *
name_given(FunctionCallInfo fcinfo, int argument)
{
	char *name = PG_ARGISNULL(argument) ? "" : text_to_cstring(PG_GETARG_TEXT_PP(argument));
	char *meant = pstrdup(name);

	for (char *at = meant; *at != '\0'; at++)
		*at = *at == '-' ? '_' : pg_ascii_tolower(*at);
	return pgr_worker != NULL && pgr_node_number(meant) >= 0 ? meant : name;
}

/*
 * The node that an argument names.  Only what is in the list goes on: the core
 * takes no other bytes than names are made of.
 */
static const char *
node_named(FunctionCallInfo fcinfo, int argument)
{
	char *name = name_given(fcinfo, argument);
	StringInfoData known;

	initStringInfo(&known);
	if (pgr_worker != NULL && pgr_node_number(name) >= 0)
		return name;
	for (int i = 0; pgr_worker != NULL && i < pgr_config.n_nodes; i++)
		if (pgr_config.nodes[i].name[0] != '\0')
			appendStringInfo(&known, "%s%s", known.len == 0 ? "" : ", ", pgr_config.nodes[i].name);
	ereport(ERROR, (errcode(ERRCODE_UNDEFINED_OBJECT), errmsg("there is no node \"%s\"", name),
					known.len > 0 ? errhint("The nodes are %s.", known.data) : 0));
	return NULL; /* not reached */
}

static bool
is_true(FunctionCallInfo fcinfo, int argument)
{
	return !PG_ARGISNULL(argument) && PG_GETARG_BOOL(argument);
}

Datum
pgr_sql_failover(PG_FUNCTION_ARGS)
{
	return request(fcinfo, "failover", is_true(fcinfo, 0) ? 1 : 0, (const char *[]){"allow_loss"});
}

Datum
pgr_sql_follow_cluster(PG_FUNCTION_ARGS)
{
	const char *options[2];
	int n = 0;

	if (is_true(fcinfo, 0))
		options[n++] = "allow_loss";
	if (!pgr_user_tables_exist())
		options[n++] = "no_tables";
	pgr_call_log("follow_cluster", is_true(fcinfo, 0) ? "allow_loss" : "");
	return request_unlogged(fcinfo, "follow_cluster", n, options);
}

Datum
pgr_sql_discard_and_follow(PG_FUNCTION_ARGS)
{
	const char *option = psprintf("discard=%s", PG_ARGISNULL(0) ? "" : text_to_cstring(PG_GETARG_TEXT_PP(0)));

	if (!pg_is_ascii(option) || strlen(option) >= PGR_ARGUMENTS_SIZE)
		ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE),
						errmsg("this is no cluster_id as pg_replica.status() shows it")));
	pgr_call_log("discard_and_follow", "");
	return request_unlogged(fcinfo, "follow_cluster", 1, &option);
}

/* The core first waits for the other site to hand over, and then for the promotion. */
Datum
pgr_sql_promote_cluster(PG_FUNCTION_ARGS)
{
	bool can_declare = PG_NARGS() > 1; /* before version 2.0.0 of the extension there is one argument */
	bool lost = can_declare && is_true(fcinfo, 1);
	const char *options[2];
	int n = 0;

	if (is_true(fcinfo, 0))
		options[n++] = "allow_loss";
	if (can_declare)
		options[n++] = lost ? "other_site_lost" : "other_site_not_lost";
	pgr_call_log("promote_cluster", is_true(fcinfo, 0) ? "allow_loss" : lost ? "other_site_lost" : "");
	return request_within(fcinfo, 2 * PGR_REQUEST_WITHIN_MS, "promote_cluster", n, options);
}

/* A standby or witness asks the primary for them. */
static char *
long_writers_of_primary(void)
{
	PgrTable status;
	PgrQuery query;
	char *writers;
	int primary;

	if (!RecoveryInProgress())
		return pgr_long_writers_here();
	if (!pgr_table_find("status", &status) || status.n_rows == 0 ||
		(primary = pgr_node_number(pgr_table_value(&status, 0, "primary"))) < 0 ||
		!pgr_check_connect(&query, primary, ASK_LIMIT_MS))
		return "";
	writers = pgr_fact_find(pgr_query_value(&query, PGR_FACTS_QUERY), PGR_FACT_LONG_WRITERS);
	pgr_query_close(&query);
	return writers != NULL ? writers : "";
}

/* The answer of a dry run.  If it has these words, the primary would switch over. */
static Datum
with_long_writers(Datum answer, const char *words)
{
	char *said = TextDatumGetCString(answer);
	char *writers = strstr(said, words) != NULL ? long_writers_of_primary() : "";

	return writers[0] == '\0' ? answer
							  : CStringGetTextDatum(psprintf("%s; the switchover would end %s", said, writers));
}

Datum
pgr_sql_switchover(PG_FUNCTION_ARGS)
{
	const char *arguments[] = {node_named(fcinfo, 0), "allow_loss"};
	bool dry_run = PG_NARGS() > 2 && is_true(fcinfo, 2); /* 1.0.0 has two arguments */

	if (dry_run)
		return with_long_writers(request_unlogged(fcinfo, "can_take_over", 1, arguments), " can take over");
	return request(fcinfo, "switchover", is_true(fcinfo, 1) ? 2 : 1, arguments);
}

/* It waits for as long as servers need to start; the core gives up one that does not come back. */
Datum
pgr_sql_restart(PG_FUNCTION_ARGS)
{
	const char *options[2];
	int n = 0;
	Datum answer;
	PgrLowering lowering;
	bool lowers = pgr_lowering_is_wanted(&lowering);

	if (!is_true(fcinfo, 0))
		pgr_call_log("restart", is_true(fcinfo, 1) ? "all" : "");
	if (lowers && is_true(fcinfo, 0))
		return with_long_writers(
			CStringGetTextDatum(
				psprintf("all nodes restart, the primary last, to lower %s; whether they would start is tested then",
						 lowering.words)),
			"the primary last");
	if (lowers)
		pgr_lowering_prepare(&lowering);
	if (is_true(fcinfo, 0))
		options[n++] = "dry_run";
	if (is_true(fcinfo, 1) || lowers)
		options[n++] = "all";
	answer = request_within(fcinfo, RESTARTS_WITHIN_MS, "restart", n, options);
	return is_true(fcinfo, 0) ? with_long_writers(answer, " switches over") : answer;
}

/* An operator who pauses is often about to restart the primary. */
Datum
pgr_sql_pause(PG_FUNCTION_ARGS)
{
	Datum reply = request(fcinfo, "pause", 0, NULL);

	pgr_check_warn_of_unlogged_tables();
	return reply;
}

Datum
pgr_sql_resume(PG_FUNCTION_ARGS)
{
	return request(fcinfo, "resume", 0, NULL);
}

Datum
pgr_sql_reinit(PG_FUNCTION_ARGS)
{
	return request(fcinfo, "reinit", PG_NARGS() > 1 && is_true(fcinfo, 1) ? 2 : 1,
				   (const char *[]){node_named(fcinfo, 0), "in_place"});
}

/* Any valid name goes on to the core, which also knows nodes that are on no list any more. */
static Datum
request_about_member(const char *verb, FunctionCallInfo fcinfo)
{
	const char *node = PG_ARGISNULL(0) ? "" : text_to_cstring(PG_GETARG_TEXT_PP(0));

	if (!pgr_is_node_name(node))
		node = node_named(fcinfo, 0);
	return request(fcinfo, verb, 1, &node);
}

Datum
pgr_sql_remove_node(PG_FUNCTION_ARGS)
{
	return request_about_member("remove_node", fcinfo);
}

Datum
pgr_sql_add_node(PG_FUNCTION_ARGS)
{
	return request_about_member("add_node", fcinfo);
}

Datum
pgr_sql_force_new_cluster(PG_FUNCTION_ARGS)
{
	if (is_true(fcinfo, 0))
		pgr_call_log("force_new_cluster", "");
	return request_unlogged(fcinfo, "force_new_cluster", is_true(fcinfo, 0) ? 1 : 0, (const char *[]){"carry_out"});
}

Datum
pgr_sql_adopt(PG_FUNCTION_ARGS)
{
	const char *consent = PG_ARGISNULL(0) ? "" : text_to_cstring(PG_GETARG_TEXT_PP(0));
	const char *options[2];

	if (!pg_is_ascii(consent) || strlen(consent) > 2 * PGR_NAME_SIZE)
		ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE),
						errmsg("this is no consent as pg_replica.adopt() shows it")));
	options[0] = psprintf("archived=%u", pgr_archived_timelines_fetch());
	options[1] = psprintf("consent=%s", consent);
	if (!PG_ARGISNULL(0))
		pgr_call_log("adopt", "");
	return request_unlogged(fcinfo, "adopt", PG_ARGISNULL(0) ? 1 : 2, options);
}
