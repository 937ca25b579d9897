/*
 * state/facts.c
 *		The facts that this server tells the others, so that the nodes can be compared.
 *
 * The nodes' role may not read all of it by SQL, and has rights only where an
 * operator granted them.  So a setting shows it, to this role and to nobody
 * else, since it names databases, users and addresses.
 */
#include "postgres.h"

#include "base/compat.h"

#include "miscadmin.h"
#include "utils/guc.h"

#include "settings/settings.h"
#include "state/extension_files.h"
#include "state/facts.h"
#include "state/long_writers.h"
#include "state/node_table.h"
#include "state/published_tables.h"

void
pgr_fact_add(StringInfo to, const char *name, const char *value)
{
	appendStringInfo(to, "%s\t", name);
	for (; *value != '\0'; value++)
		appendStringInfoChar(to, *value == '\n' || *value == '\t' ? ' ' : *value);
	appendStringInfoChar(to, '\n');
}

char *
pgr_fact_find(const char *facts, const char *name)
{
	size_t length = strlen(name);

	for (const char *line = facts; *line != '\0'; line++)
	{
		size_t rest = strcspn(line, "\n");

		if (rest > length && strncmp(line, name, length) == 0 && line[length] == '\t')
			return pnstrdup(line + length + 1, rest - length - 1);
		line += rest;
		if (*line == '\0')
			break;
	}
	return NULL;
}

void
pgr_facts_publish(int page, const StringInfoData *facts)
{
	pgr_published_write(&pgr_published[page], (const uint8 *) facts->data, facts->len);
}

char *
pgr_facts_published(int page)
{
	int32 length;
	uint8 *text = pgr_published_read(&pgr_published[page], &length);

	return text == NULL ? pstrdup("") : pnstrdup((char *) text, length);
}

/* Files come and go while nobody looks into databases, so they are looked at when somebody asks. */
static void
tell_extension(const char *name, const char *libraries, StringInfo well, StringInfo lacking)
{
	char *found = pgr_extension_files(name + strlen(PGR_FACT_EXTENSION), libraries);

	pgr_fact_add(strncmp(found, PGR_MISSING, strlen(PGR_MISSING)) == 0 ? lacking : well, name, found);
}

char *
pgr_facts_here(void)
{
	char *rest = pgr_facts_published(PGR_PUBLISHED_FILES);
	StringInfoData well, lacking;
	char *line;

	initStringInfo(&well);
	initStringInfo(&lacking);
	while ((line = strsep(&rest, "\n")) != NULL && *line != '\0')
	{
		char *value = line;
		char *name = strsep(&value, "\t");

		if (strncmp(name, PGR_FACT_EXTENSION, strlen(PGR_FACT_EXTENSION)) == 0)
			tell_extension(name, value, &well, &lacking);
		else
			pgr_fact_add(&well, name, value);
	}
	/* If two lines are about one extension, the first counts. */
	return psprintf("%s%s%s", pgr_facts_published(PGR_PUBLISHED_SETTINGS), lacking.data, well.data);
}

/* REFRESH MATERIALIZED VIEW, ANALYZE and SECURITY DEFINER run an owner's code in the session of whoever logged in. */
bool
pgr_facts_may_be_shown(void)
{
	return MyProcPort != NULL && strcmp(MyProcPort->user_name, pgr_replication_user) == 0 &&
		   GetUserId() == GetAuthenticatedUserId();
}

static const char *
show_facts(void)
{
	PgrTable removed;
	StringInfoData writers;
	char *facts;

	if (!pgr_facts_may_be_shown())
		return "";
	facts = pgr_facts_here();
	(void) pgr_table_find("removed", &removed);
	for (int i = 0; i < removed.n_rows; i++)
		facts = psprintf("%s" PGR_FACT_REMOVED "%s\t\n", facts, pgr_table_value(&removed, i, "node"));
	pgr_nodes_refresh();
	for (int i = 0; i < pgr_config.n_nodes; i++)
		if (pgr_config.nodes[i].name[0] != '\0')
			facts = psprintf("%s" PGR_FACT_NODE "%s\t\n", facts, pgr_config.nodes[i].name);
	initStringInfo(&writers);
	pgr_fact_add(&writers, PGR_FACT_LONG_WRITERS, pgr_long_writers_here());
	return psprintf("%s%s", facts, writers.data);
}

/* By this number, a client library tells a node that is down from one that only the client cannot reach. */
static const char *
show_running_nodes(void)
{
	PgrTable members;
	int count = 0;

	(void) pgr_table_find("members", &members);
	for (int i = 0; i < members.n_rows; i++)
	{
		const char *state = pgr_table_value(&members, i, "state");

		count += strcmp(state, "primary") == 0 || strcmp(state, "streaming") == 0;
	}
	return psprintf("%d", count);
}

void
pgr_facts_init(void)
{
	static char *never_set, *never_counted;

	DefineCustomStringVariable(
		"pg_replica.facts", "What pg_replica tells the other nodes of this server; not for users.", NULL, &never_set,
		"", PGC_INTERNAL, GUC_NO_SHOW_ALL | GUC_NOT_IN_SAMPLE | GUC_DISALLOW_IN_FILE, NULL, NULL, show_facts);
	DefineCustomStringVariable(
		"pg_replica.running_nodes", "Counts the primary and its streaming standbys.", NULL, &never_counted, "",
		PGC_INTERNAL, GUC_NO_SHOW_ALL | GUC_NOT_IN_SAMPLE | GUC_DISALLOW_IN_FILE, NULL, NULL, show_running_nodes);
}
