/*
 * install/trust.c
 *		Refuses to give a "trust" rule of this server's pg_hba.conf new reach.
 */
#include "postgres.h"

#include "base/own_session.h"
#include "base/text.h"
#include "install/installation.h"

#define WORDS_OF(line) "btrim(regexp_replace(" line ", '(\\s|#.*)+', ' ', 'g'))"
#define WORDS_OF_RULE WORDS_OF("split_part(encode(pg_read_binary_file(file), 'escape'), E'\\n', line_number)")

/* Since PostgreSQL 16 a rule can be in an included file. */
#define FILE_OF_RULE "coalesce(to_jsonb(r) ->> 'file_name', current_setting('hba_file'))"
#define TRUST_RULES \
	" FROM pg_hba_file_rules r, " FILE_OF_RULE " file, " WORDS_OF_RULE " words WHERE auth_method = 'trust'"

/* The rules in a fixed order, with $1 between them. */
#define ALL_RULES \
	"SELECT coalesce(string_agg(DISTINCT words COLLATE \"C\", $1 ORDER BY words COLLATE \"C\"), '')" TRUST_RULES

#define CHECKSUM_DIGITS 8
#define MOST_CHECKSUMS 100 /* what a secret has room for */

static void
refuse_rule(const char *condition, const char *argument, const char *harm, const char *other_way)
{
	char *rule =
		pgr_session_value(psprintf("SELECT format('Line %%s of \"%%s\": %%s', line_number, file, words)%s AND %s",
								   TRUST_RULES, condition),
						  argument);

	/* The statement is not logged, because that of join() can have the secret. */
	if (rule != NULL)
		REFUSE(errmsg("a \"trust\" rule of pg_hba.conf would %s", harm), errdetail_internal("%s", rule),
			   errhint("Remove the rule, or replace \"trust\" with \"scram-sha-256\", or with \"peer\" in a \"local\" "
					   "rule. %sThen call this function again.",
					   other_way),
			   errhidestmt(true), errhidecontext(true));
}

void
pgr_trust_refuse_dormant(const PgrInstallation *it)
{
	for (int i = 0; i < it->n_settings; i++)
		if (strcmp(it->settings[i].name, "listen_addresses") == 0)
			refuse_rule("type <> 'local' AND (current_setting('listen_addresses') = '' OR address NOT IN ('localhost',"
						" 'samehost') AND (address ~ '^(127[.]|::1$)' AND netmask ~ '^(255|ffff)') IS NOT TRUE)",
						NULL, "admit more clients, because a node listens on all addresses",
						"To keep it, set listen_addresses yourself. ");
	if (pgr_install_file_setting("ssl") == NULL)
		refuse_rule("type = 'hostssl' AND NOT current_setting('ssl')::boolean", NULL,
					"come into force, because a node has ssl = on", "To keep it, set ssl = on yourself. ");
}

static char *
checksum_of(const char *rules)
{
	return psprintf("%08x", pgr_text_checksum(rules, strlen(rules)));
}

bool
pgr_trust_has_rules(void)
{
	return pgr_session_value(ALL_RULES, ",")[0] != '\0';
}

char *
pgr_trust_checksums(void)
{
	char *rules = pgr_session_value(ALL_RULES, "\n");
	char *checksums = "";

	for (char *rule; (rule = strsep(&rules, "\n")) != NULL;)
		checksums = psprintf("%s%s", checksums, checksum_of(rule));
	return strlen(checksums) <= MOST_CHECKSUMS * CHECKSUM_DIGITS ? checksums
																 : checksum_of(pgr_session_value(ALL_RULES, ","));
}

static bool
is_among(const char *rules, const char *checksums)
{
	for (; *checksums != '\0'; checksums += CHECKSUM_DIGITS)
		if (strncmp(checksums, checksum_of(rules), CHECKSUM_DIGITS) == 0)
			return true;
	return false;
}

/* A founder that waits for its restart may not listen for SQL yet, so its secret tells of its rules. */
void
pgr_trust_refuse_beyond_cluster(const PgrInstallation *it)
{
	const char *harm = "open the cluster's data to clients that the cluster does not trust";
	const char *rules = it->files != NULL ? strstr(it->files, "\n\n") : NULL;
	const char *checksums = it->founder_has_no_trust ? "" : pgr_secret_trust(it->secret);
	char *own = pgr_session_value(ALL_RULES, "\n");

	if (rules != NULL)
		refuse_rule("words NOT IN (SELECT " WORDS_OF("line") " FROM string_to_table($1, E'\\n') line)", rules, harm,
					"To keep it, add it on the other nodes. ");
	else if (checksums != NULL && !is_among(pgr_session_value(ALL_RULES, ","), checksums))
		for (char *rule; (rule = strsep(&own, "\n")) != NULL;)
			if (!is_among(rule, checksums))
				refuse_rule("words = $1", rule, harm,
							"Only \"trust\" rules that the founder had at found() may stay. ");
}
