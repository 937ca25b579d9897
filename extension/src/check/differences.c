/*
 * check/differences.c
 *		check(), the part about what differs between the nodes and shows only when
 *		another one is the primary.
 *
 * One row tells of one setting, whichever nodes differ in it.  Where all agree
 * there is one row for all settings.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "check/differences.h"
#include "settings/compared.h"
#include "state/extension_files.h"
#include "state/facts.h"

#define SHOWN_MAX 2000

/* pg_replica.expected_differences: names with commas. */
static bool
is_expected(const char *name)
{
	size_t length = strlen(name);

	for (const char *at = pgr_expected_differences; *at != '\0';)
	{
		size_t next;

		at += strspn(at, ", ");
		next = strcspn(at, ",");
		while (next > 0 && at[next - 1] == ' ')
			next--;
		if (next == length && pg_strncasecmp(at, name, length) == 0)
			return true;
		at += strcspn(at, ",");
	}
	return false;
}

/*
 * How many values the nodes have of this fact.  "n1, n2: on; n3: off" goes to
 * "said", and without the values "n1, n2; n3".  Those that do not know the fact
 * are left out.
 */
static int
group(const PgrCompany *company, const char *name, bool with_values, StringInfo said)
{
	char *values[PGR_MAX_NODES];
	int groups = 0;

	for (int i = 0; i < company->n; i++)
		values[i] = pgr_fact_find(company->nodes[i].facts, name);
	for (int i = 0; i < company->n; i++)
	{
		char *value = values[i];

		if (value == NULL)
			continue;
		appendStringInfo(said, "%s%s", groups++ == 0 ? "" : "; ", company->nodes[i].node);
		for (int k = i + 1; k < company->n; k++)
			if (values[k] != NULL && strcmp(values[k], value) == 0)
			{
				appendStringInfo(said, ", %s", company->nodes[k].node);
				values[k] = NULL;
			}
		if (with_values)
			appendStringInfo(said, ": %s", value[0] == '\0' ? "empty" : value);
	}
	return groups;
}

/* Returns how many settings differ. */
static int
report_settings(PgrReport *to, const PgrCompany *company)
{
	int differ = 0;

	for (int i = 0; i < pgr_n_compared; i++)
	{
		const PgrCompared *compared = &pgr_compared[i];
		StringInfoData values;
		StringInfoData nodes;

		initStringInfo(&values);
		initStringInfo(&nodes);
		if (group(company, compared->setting, true, &values) < 2)
			continue;
		(void) group(company, compared->setting, false, &nodes);
		differ++;
		pgr_check_judge(to, compared->setting, values.data, is_expected(compared->setting),
						psprintf("the nodes differ in it (%s): after a failover %s", nodes.data, compared->effect),
						compared->fix != NULL
							? compared->fix
							: psprintf("Set it alike on all nodes; or, if this is planned, name %s in "
									   "pg_replica.expected_differences on all of them.",
									   compared->setting));
	}
	return differ;
}

static bool
has_rule(const char *rules, const char *rule, size_t length)
{
	for (const char *at = rules; at != NULL && *at != '\0'; at += *at == PGR_NEXT_RULE)
	{
		size_t rest = strcspn(at, "\v");

		if (rest == length && strncmp(at, rule, length) == 0)
			return true;
		at += rest;
	}
	return false;
}

/* "only n1, n2: host app all ..." if some node lacks the rule, and none before this one has it. */
static void
say_rule(const PgrCompany *company, char *const *rules, int node, const char *rule, size_t length, StringInfo said)
{
	StringInfoData owners;
	int n = 0;

	initStringInfo(&owners);
	for (int i = 0; i < company->n; i++)
	{
		if (!has_rule(rules[i], rule, length))
			continue;
		if (i < node)
			return;
		appendStringInfo(&owners, "%s%s", n++ == 0 ? "" : ", ", company->nodes[i].node);
	}
	if (n < company->n && said->len < SHOWN_MAX)
		appendStringInfo(said, "%sonly %s: %.*s", said->len == 0 ? "" : "; ", owners.data, (int) length, rule);
}

static char *
differing_rules(const PgrCompany *company)
{
	char *rules[PGR_MAX_NODES];
	StringInfoData said;

	initStringInfo(&said);
	for (int i = 0; i < company->n; i++)
		rules[i] = pgr_fact_find(company->nodes[i].facts, PGR_FACT_HBA);
	for (int i = 0; i < company->n; i++)
		for (const char *at = rules[i]; at != NULL && *at != '\0'; at += *at == PGR_NEXT_RULE)
		{
			size_t length = strcspn(at, "\v");

			say_rule(company, rules, i, at, length, &said);
			at += length;
		}
	return said.len == 0 ? "the same lines in another order" : said.data;
}

/* The lines are for superusers, as in PostgreSQL's own view, and not for the health port. */
static int
report_hba(PgrReport *to, const PgrCompany *company)
{
	StringInfoData nodes;

	initStringInfo(&nodes);
	if (group(company, PGR_FACT_HBA, false, &nodes) < 2)
		return 0;
	pgr_check_judge(
		to, PGR_FACT_HBA, to->table == NULL && superuser() ? differing_rules(company) : "", is_expected(PGR_FACT_HBA),
		psprintf("the nodes do not let the same clients in (%s): after a failover some may be refused", nodes.data),
		"Bring the same lines into pg_hba.conf on all nodes, and reload: a superuser's check() shows them. Or, if this "
		"is planned, name " PGR_FACT_HBA " in pg_replica.expected_differences on all nodes.");
	return 1;
}

/* Missing everywhere is no difference, but no better. */
static bool
is_well(const PgrCompany *company, const char *fact, StringInfo said)
{
	bool well = group(company, fact, true, said) < 2;

	for (int i = 0; well && i < company->n; i++)
	{
		char *value = pgr_fact_find(company->nodes[i].facts, fact);

		well = value == NULL || strncmp(value, PGR_MISSING, strlen(PGR_MISSING)) != 0;
	}
	return well;
}

static int
report_extensions(PgrReport *to, const PgrCompany *company)
{
	StringInfoData all;

	initStringInfo(&all);
	for (int i = 0; i < company->n; i++)
		for (const char *line = company->nodes[i].facts; line != NULL; line = strchr(line, '\n'))
		{
			StringInfoData said;
			char *fact;

			line += *line == '\n';
			if (strncmp(line, PGR_FACT_EXTENSION, strlen(PGR_FACT_EXTENSION)) != 0)
				continue;
			fact = pnstrdup(line, strcspn(line, "\t"));
			initStringInfo(&said);
			appendStringInfo(&said, "%s (", fact + strlen(PGR_FACT_EXTENSION));
			/* Each node that has the extension names it. */
			if (!is_well(company, fact, &said) && strstr(all.data, said.data) == NULL && all.len < SHOWN_MAX)
				appendStringInfo(&all, "%s%s)", all.len == 0 ? "" : ", ", said.data);
		}
	if (all.len == 0)
		return 0;
	pgr_check_judge(
		to, "extension files", "", is_expected("extension files"),
		psprintf("the nodes do not have the same files of %s: after a failover functions fail, or are those of "
				 "another release",
				 all.data),
		"Install the same packages on all nodes.");
	return 1;
}

void
pgr_report_differences(PgrReport *to, const PgrCompany *company)
{
	int differ = report_settings(to, company) + report_hba(to, company) + report_extensions(to, company);
	StringInfoData compared;

	initStringInfo(&compared);
	for (int i = 0; i < company->n; i++)
		appendStringInfo(&compared, "%s%s", i == 0 ? "" : ", ", company->nodes[i].node);
	pgr_check_report(to, "differences between nodes",
					 psprintf("%s; compared: %s", differ == 0 ? "none" : psprintf("%d", differ), compared.data), true,
					 "", "");
}
