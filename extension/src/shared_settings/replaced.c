/*
 * shared_settings/replaced.c
 *		Tells the caller of set() and the server log what the call has replaced.
 *
 * The caller is a superuser, and gets all that is needed to take the change back.  The log gets nothing that can hold
 * a password: no string, and no option of a rule.
 */
#include "postgres.h"

#include "base/compat.h"

#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

#include "base/own_session.h"
#include "remote/check_connections.h"
#include "settings/auto_conf.h"
#include "settings/settings.h"
#include "shared_settings/effect.h"
#include "shared_settings/own_files.h"
#include "shared_settings/replaced.h"
#include "state/facts.h"
#include "state/node_table.h"
#include "state/published_tables.h"

#define ASK_LIMIT_MS 2000

/* {"": "for all nodes", "n2": "for this one"} */
#define VALUES_OF_NAME "SELECT coalesce(jsonb_object_agg(node, value), '{}') FROM pg_replica.settings WHERE name = $1"

/* $1 is an array of those values before and after the call.  One call changes the value of one "node". */
#define CHANGE                                                                                              \
	"WITH change AS (SELECT node, coalesce(a ->> node, a ->> '') AS former, coalesce(b ->> node, b ->> '')" \
	" AS present FROM jsonb_extract_path($1::jsonb, '0') a, jsonb_extract_path($1::jsonb, '1') b,"          \
	" jsonb_object_keys(a || b) node WHERE a -> node IS DISTINCT FROM b -> node) "

/* Each rule in one line, without its comment.  A # in quotes begins none. */
#define RULES_IN(text)                                                                                          \
	"SELECT place, rule, regexp_replace(rule, '[[:space:]]+', ' ', 'g') AS words FROM change, string_to_table(" \
	"regexp_replace(" text ", $$\\\\\\r*\\n$$, '', 'g'), chr(10)) WITH ORDINALITY lines (line, place), btrim("  \
	"substring(line FROM '^(?:[^#\"]|\"[^\"]*\")*'), ' ' || chr(9) || chr(13)) rule"                            \
	" WHERE line LIKE '%host%' AND rule <> ''"
#define REMOVED_RULES(shown)                                                       \
	CHANGE "SELECT string_agg(" shown ", chr(10) ORDER BY place) FROM (" RULES_IN( \
		"former") ") old WHERE words NOT IN (SELECT words FROM (" RULES_IN("present") ") new)"
#define WITHOUT_OPTIONS "regexp_replace(words, ' [^ ]*=.*', '')"

/* For a setting that no file has.  SHOW may describe a string, as in "(disabled)", or give this session's own value. */
#define DEFAULT_VALUE                                                                                               \
	"SELECT CASE WHEN source NOT IN ('default', 'environment variable') THEN boot_val WHEN vartype = 'string' THEN" \
	" reset_val ELSE current_setting(name) END FROM pg_settings WHERE lower(name) = $1"                             \
	" AND source NOT IN ('command line', 'override')"
#define HAS_OWN_VALUE "SELECT $1::jsonb -> 1 ->> %s"
#define HOLDS_NO_TEXT "SELECT 'yes' FROM pg_settings WHERE lower(name) = $1 AND vartype <> 'string'"

char *
pgr_replaced_value_here(const char *name)
{
	char *value = pgr_conf_value(pgr_conf_files_read(), name);

	return value != NULL ? value : pgr_session_value(DEFAULT_VALUE, name);
}

/* The same from the files of another node, which has not seen the change yet.  NULL: they lack it, or it is down. */
static char *
value_on(const char *node, const char *name)
{
	static const char *const kinds[] = {PGR_FILES_AUTO, PGR_FILES_CONF, PGR_FILES_OPEN};
	char *files, *value = NULL;
	PgrQuery query;

	if (pgr_node_number(node) < 0 || !pgr_check_connect(&query, pgr_node_number(node), ASK_LIMIT_MS))
		return NULL;
	files = pgr_own_files_ask(&query);
	pgr_query_close(&query);
	for (int i = 0; i < lengthof(kinds) && value == NULL; i++)
		value = pgr_fact_find(files, psprintf("%s%s", kinds[i], name));
	return value;
}

/* A snapshot of the transaction's first command sees none of its changes. */
static char *
values_before_and_after(const char *name)
{
	char *before, *after;

	PushCopiedSnapshot(GetTransactionSnapshot());
	after = pgr_session_value(VALUES_OF_NAME, name);
	GetActiveSnapshot()->curcid = FirstCommandId;
	before = pgr_session_value(VALUES_OF_NAME, name);
	PopActiveSnapshot();
	return psprintf("[%s, %s]", before, after);
}

/* "logged" is NULL if the log gets nothing.  No log_min_messages may bring "whole" there. */
static void
tell(int level, const char *words, const char *whole, const char *logged)
{
	int nesting = NewGUCNestLevel();

	(void) set_config_option("log_min_messages", "log", PGC_SUSET, PGC_S_SESSION, GUC_ACTION_SAVE, true, 0, false);
	ereport(level, (errmsg("%s%s", words, whole)));
	AtEOXact_GUC(true, nesting);
	if (logged != NULL)
		ereport(LOG_SERVER_ONLY, (errmsg("pg_replica: %s%s", words, logged), errhidestmt(true), errhidecontext(true)));
}

static void
tell_value(const char *name, const char *node, const char *former)
{
	if (former != NULL)
		tell(NOTICE, psprintf("the former value of %s%s%s was ", name, node[0] != '\0' ? " on " : "", node),
			 quote_literal_cstr(former),
			 pgr_session_value(HOLDS_NO_TEXT, name) != NULL ? quote_literal_cstr(former) : NULL);
}

/* A value for all nodes also replaces what the standbys have in their own files. */
static void
tell_values_of_standbys(const char *name, const char *value_here, const char *values)
{
	PgrTable members;

	if (!pgr_table_find("members", &members))
		return;
	for (int i = 0; i < members.n_rows; i++)
	{
		char *node = pgr_table_value(&members, i, "node");
		char *former;

		if (strcmp(pgr_table_value(&members, i, "state"), "streaming") == 0 &&
			pgr_session_value(psprintf(HAS_OWN_VALUE, quote_literal_cstr(node)), values) == NULL &&
			(former = value_on(node, name)) != NULL && (value_here == NULL || strcmp(former, value_here) != 0))
			tell_value(name, node, former);
	}
}

void
pgr_replaced_tell(const char *name, const char *value_here, bool is_refused_here)
{
	char *values = values_before_and_after(name);
	char *node = pgr_session_value(CHANGE "SELECT node FROM change WHERE former IS DISTINCT FROM present", values);
	bool concerns_here = node != NULL && (node[0] == '\0' || strcmp(node, pgr_node_name) == 0);
	const char *former, *where;

	if (node == NULL || (concerns_here && is_refused_here))
		return;
	where = node[0] == '\0' ? "" : psprintf(" on %s", node);
	if (strcmp(name, HBA) == 0)
	{
		if ((former = pgr_session_value(REMOVED_RULES("rule"), values)) != NULL)
			tell(WARNING, psprintf("set() has taken away these shared rules%s:\n", where), former,
				 pgr_session_value(REMOVED_RULES(WITHOUT_OPTIONS), values));
		return;
	}
	if ((former = pgr_session_value(CHANGE "SELECT former FROM change", values)) != NULL)
	{
		tell_value(name, node, former);
		return;
	}
	/* No shared value was in force, so the node's own one is replaced. */
	tell_value(name, concerns_here ? pgr_node_name : node, concerns_here ? value_here : value_on(node, name));
	if (node[0] == '\0')
		tell_values_of_standbys(name, value_here, values);
}
