/*
 * install/copied_files.c
 *		A server that joins a running cluster copies the settings and pg_hba.conf of a node.
 *
 * What the operator has set here stays.  Each change is tested with a trial of the next start.
 */
#include "postgres.h"

#include <netdb.h>
#include <sys/stat.h>

#include "base/compat.h"

#include "miscadmin.h"
#include "utils/builtins.h"

#include "base/own_session.h"
#include "install/installation.h"
#include "restart/trial.h"
#include "settings/hba_file.h"
#include "shared_settings/own_files.h"
#include "shared_settings/shared_settings.h"

/* Each server has its own value of these, so a difference is not worth a word. */
#define OF_ONE_SERVER                                                                              \
	"SELECT 'yes' WHERE $1 ~ '^(port|listen_addresses|cluster_name|data_directory|unix_socket_.*"  \
	"|(config|hba|ident|external_pid)_file|synchronous_standby_names|primary_.*|recovery_target.*" \
	"|pg_replica[.](node_name|nodes|port|listen_addresses|state_dir|.*file|replication_user"       \
	"|witness|priority|zone|load_balance|sync_generation|share_settings))$'"

/* $1 is "name=value", as initdb or join() has written it. */
#define NOBODY_CHOSE                                                                                         \
	"SELECT 'yes' WHERE $1 ~ '^(max_connections=100|shared_buffers=128MB|max_wal_size=1GB|min_wal_size=80MB" \
	"|autovacuum_worker_slots=16|shared_preload_libraries=pg_replica"                                        \
	"|((log_)?timezone|log_line_prefix|datestyle|lc_[a-z]*|default_text_search_config)=.*)$'"

/* $1 is a rule as rules_in() writes it, and one that initdb or Debian's pg_createcluster makes. */
#define INITIAL_RULE                                                                                 \
	"SELECT 'yes' WHERE $1 ~ '^\n(local (all|replication) (all|postgres)|host (all|replication) all" \
	" (127.0.0.1/32|::1/128)) (trust|peer|ident|password|md5|scram-sha-256)\n$'"

/* One of the rules $1 may let a client on this host in without a password.  Those for other networks do not. */
#define ADMITS_WITHOUT_PASSWORD                                \
	"SELECT 'yes' WHERE replace($1, '\"', '') ~ '(?n)^include" \
	"|^(?!host[a-z]* [^ ]+ [^ ]+ (?!127)[1-9][0-9.]+[/ ][1-9]).* (trust|peer|ident)( |$)'"

/* A rule may admit replication by the role %s from the address $1.  Groups, patterns and host names are taken to. */
#define ADMITS_ADDRESS                                                                                                 \
	"SELECT 'yes' FROM pg_hba_file_rules WHERE type ~ '^host' AND auth_method <> 'reject'"                             \
	" AND 'replication' = ANY (database) AND (user_name && ARRAY['all', %s] OR user_name::text ~ '[+/]')"              \
	" AND CASE WHEN netmask IS NULL OR (address || $1) ~ '%%' THEN true WHEN family(netmask::inet) = family($1::inet)" \
	" THEN ($1::inet & netmask::inet) = (address::inet & netmask::inet) END"

#define HBA "pg_hba.conf"
#define OPTIONS "pg_replica.conninfo_options"
#define DEFAULT_OPTIONS "sslmode=require channel_binding=require"
#define COMMENT "# pg_replica.join() has copied this from the cluster"

typedef struct Copy
{
	const PgrInstallation *it;
	PgrNewSetting setting; /* a name that begins with "pg_hba.conf" has the whole file as its value */
	bool is_auto;
	char *obstacle; /* NULL: it is copied */
} Copy;

static bool
append_to_conf(const PgrNewSetting *setting)
{
	char *text = pgr_install_text_of(ConfigFileName);
	char *line = psprintf("%s = '%s'\t" COMMENT, setting->name, escape_single_quotes_ascii(setting->value));

	return text != NULL && pgr_conf_file_replace(ConfigFileName, psprintf("%s\n%s\n", text, line), 0);
}

/*
 * A line goes into the same file as on the other node, so that it is later changed in the same way on both.  But it may
 * hold a password, so it does not go from a protected file into a postgresql.conf that other users can read.
 */
static bool
belongs_in_auto_conf(const char *fact)
{
	struct stat status;
	bool is_protected = stat(ConfigFileName, &status) == 0 && (status.st_mode & (S_IRGRP | S_IROTH)) == 0;

	return strstr(fact, PGR_FILES_AUTO) == fact || (strstr(fact, PGR_FILES_OPEN) != fact && !is_protected);
}

static void
write_copy(void *argument)
{
	const Copy *copy = argument;
	const PgrNewSetting *setting = &copy->setting;
	ConfigVariable *present = pgr_auto_conf_read();
	const char *hba = strncmp(setting->name, HBA, strlen(HBA)) == 0 ? setting->value : NULL;
	char *obstacle = pgr_trial_of_files(copy->it->directory, pgr_auto_conf_text(present, setting, hba == NULL), hba);

	if (obstacle != NULL)
		ereport(ERROR, (errmsg("%s", obstacle)));
	if (hba != NULL && !pgr_hba_write(hba))
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not write file \"%s\": %m", HbaFileName)));
	if (hba == NULL && (copy->is_auto || pgr_conf_value(present, setting->name) != NULL || !append_to_conf(setting)))
		pgr_auto_conf_change(setting, 1);
}

/* The rules of a file, each with single spaces and no comment, and between newlines. */
static char *
rules_in(const char *text)
{
	StringInfoData rules;

	initStringInfo(&rules);
	appendStringInfoChar(&rules, '\n');
	for (; *text != '\0'; text += pgr_hba_line_length(text))
	{
		char *rest = pnstrdup(text, pgr_hba_line_length(text));
		int before = rules.len;

		for (char *word; (word = strtok_r(rest, " \t\r\n", &rest)) != NULL && *word != '#';)
			if (strcmp(word, "\\") != 0)
				appendStringInfo(&rules, "%s%s", rules.len > before ? " " : "", word);
		appendStringInfoString(&rules, rules.len > before ? "\n" : "");
	}
	return rules.data;
}

/*
 * Their file, with the rules that only this server has.  Those for the replication user come first.  So do all "local"
 * rules if one differs, so that the administrator still gets in.
 */
static char *
merged_hba(const PgrInstallation *it, const char *own, const char *theirs)
{
	char *their_rules = rules_in(theirs);
	char *first = "", *local = "", *last = "";
	bool local_differs = false;

	for (; *own != '\0'; own += pgr_hba_line_length(own))
	{
		char *line = pnstrdup(own, pgr_hba_line_length(own));
		char *rule = rules_in(line);
		bool is_extra = strstr(their_rules, rule) == NULL;

		if (strncmp(rule, "\nlocal ", 7) == 0)
		{
			local = psprintf("%s%s", local, line);
			local_differs = local_differs || is_extra;
		}
		else if (is_extra && strstr(rule, psprintf(" %s ", it->user)) != NULL)
			first = psprintf("%s%s", first, line);
		else if (is_extra)
			last = psprintf("%s%s", last, line);
	}
	return psprintf("%s%s%s%s", first, local_differs ? local : "", theirs, last);
}

/* The rules that come before this one, may be for the same kind of socket, and are not among "own_rules". */
static char *
new_rules_before(const char *rule, const char *rules, const char *own_rules)
{
	const char *other_kind = strstr(rule, "\nlocal") != NULL ? "\nhost" : "\nlocal";
	const char *end = strstr(rules, rule);
	StringInfoData before;

	initStringInfo(&before);
	for (; end != NULL && rules < end; rules = strchr(rules + 1, '\n'))
	{
		char *other = pnstrdup(rules, strcspn(rules + 1, "\n") + 2);

		if (strstr(own_rules, other) == NULL && strstr(other, other_kind) == NULL)
			appendStringInfoString(&before, other);
	}
	return before.data;
}

/* "rule" is as rules_in() writes it. */
static bool
admits_nodes(const PgrInstallation *it, const char *rule)
{
	return strstr(rule, "\nhost") != NULL && strstr(rule, psprintf(" %s ", it->user)) != NULL &&
		   strstr(rule, " reject\n") == NULL;
}

/* Whether their file has a rule for replication by the nodes that can match on this server, which may lack TLS. */
static bool
has_rule_for_nodes(const PgrInstallation *it, const char *theirs)
{
	bool has_tls = pgr_install_has_ssl();

	for (; *theirs != '\0'; theirs += pgr_hba_line_length(theirs))
	{
		char *rule = rules_in(pnstrdup(theirs, pgr_hba_line_length(theirs)));

		if (admits_nodes(it, rule) && strstr(rule, "replication") != NULL &&
			(has_tls || strstr(rule, "\nhostssl") == NULL))
			return true;
	}
	return false;
}

/* Why the merged file could admit a client whom this server refuses on purpose, or NULL. */
static const char *
obstacle_to_merge(const PgrInstallation *it, const char *own, const char *merged)
{
	for (const char *line = own; *line != '\0'; line += pgr_hba_line_length(line))
	{
		char *rule = rules_in(pnstrdup(line, pgr_hba_line_length(line)));

		if (strcmp(rule, "\n") == 0 || admits_nodes(it, rule))
			continue;
		if (pgr_session_value(INITIAL_RULE, rule) == NULL)
			return "this server has its own rules";
		if (strstr(rule, " trust\n") == NULL &&
			pgr_session_value(ADMITS_WITHOUT_PASSWORD, new_rules_before(rule, rules_in(merged), rules_in(own))) != NULL)
			return "the cluster's rules may admit users of this host without a password";
	}
	return NULL;
}

static List *
with_copy(List *copies, const PgrInstallation *it, const char *name, const char *value, bool is_auto)
{
	Copy *copy = palloc(sizeof(Copy));

	*copy = (Copy){it, {name, value}, is_auto, "the cluster has something else"};
	return lappend(copies, copy);
}

/* The settings that differ and can be tried.  The others that differ are described in "left". */
static List *
differences(const PgrInstallation *it, StringInfo left)
{
	ConfigVariable *here = pgr_conf_files_read();
	char *rest = pstrdup(it->files);
	List *copies = NIL;

	for (char *value; *(value = strsep(&rest, "\n")) != '\0';)
	{
		char *fact = strsep(&value, "\t");
		char *name = fact + strlen(PGR_FILES_AUTO);
		char *own = pgr_conf_value(here, name);

		if (strstr(fact, PGR_FILES_NEXT) == fact || (own != NULL && strcmp(own, value) == 0) ||
			pgr_session_value(OF_ONE_SERVER, name) != NULL || strcmp(value, DEFAULT_OPTIONS) == 0)
			continue;
		if (own != NULL && pgr_session_value(NOBODY_CHOSE, psprintf("%s=%s", name, own)) == NULL)
			appendStringInfo(left, "    %s: this server has its own value\n", name);
		else if (strcmp(name, OPTIONS) == 0 && value[0] != '\0')
			appendStringInfo(left, "    %s: it can name certificates of another node, or give up encryption\n", name);
		else if (strcmp(name, "pg_replica.http_listen") == 0 && value[0] != '*' && value[0] != '\0')
			appendStringInfo(left, "    %s: %s is the address of another node\n", name, value);
		else
			copies = with_copy(copies, it, name, value, belongs_in_auto_conf(fact));
	}
	return copies;
}

/* What to copy of pg_hba.conf.  The cluster's rule for the nodes replaces the one of join(), which may be wider. */
static List *
different_rules(const PgrInstallation *it, StringInfo left)
{
	const char *rest = strstr(it->files, "\n\n") + 2;
	char *own_hba = pgr_hba_read();
	char *written = it->hba_line != NULL ? strstr(own_hba, psprintf("%s\n", it->hba_line)) : NULL;
	int length = written != NULL ? written + pgr_hba_line_length(written) - own_hba : 0;
	char *hba;
	const char *obstacle;

	if (strstr(rules_in(rest), " map=") != NULL)
		appendStringInfoString(left, "    pg_ident.conf: the rules use its maps, and it is never copied\n");
	if (strstr(rules_in(own_hba), rules_in(rest)) != NULL)
		return NIL;
	hba =
		psprintf("%.*s%s", has_rule_for_nodes(it, rest) ? 0 : length, own_hba, merged_hba(it, own_hba + length, rest));
	if ((obstacle = obstacle_to_merge(it, own_hba, hba)) == NULL)
		return with_copy(NIL, it, HBA, hba, false);
	appendStringInfo(left, "    " HBA ": %s; add the rules of another node that your clients need\n", obstacle);
	/* Left to itself, the node would put the shared rules before its own. */
	if (*pgr_hba_block(rest) == '\0' || *pgr_hba_block(own_hba) != '\0')
		return NIL;
	return with_copy(NIL, it, HBA ": only the shared rules, at its end",
					 psprintf("%s\n%s", own_hba, pgr_hba_block(rest)), false);
}

static void
take(List *copies, bool write, StringInfo copied, StringInfo left)
{
	ListCell *cell;

	/* One setting may need another, as "ssl" needs its key.  So the refused ones are repeated while others succeed. */
	for (int before = -1; write && copied->len > before;)
	{
		before = copied->len;
		foreach (cell, copies)
		{
			Copy *copy = lfirst(cell);

			CHECK_FOR_INTERRUPTS();
			if (copy->obstacle != NULL && (copy->obstacle = pgr_setting_attempt(write_copy, copy)) == NULL &&
				strcmp(copy->setting.name, PGR_SHARED_NAMES) != 0)
				appendStringInfo(copied, "    %s\n", copy->setting.name);
		}
	}
	foreach (cell, copies)
	{
		const Copy *copy = lfirst(cell);

		if (copy->obstacle != NULL)
			appendStringInfo(left, "    %s: %s\n", copy->setting.name, copy->obstacle);
	}
}

/* A node's rules may list only the other nodes, so that a copy of them locks that node out. */
static void
name_if_refused(const PgrInstallation *it, const PgrNode *node, StringInfo left)
{
	struct addrinfo *found;
	char address[NI_MAXHOST] = "";
	bool admitted = false;

	if (getaddrinfo(node->host, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found) != 0)
		return;
	for (struct addrinfo *at = found; at != NULL && !admitted; at = at->ai_next)
		admitted = getnameinfo(at->ai_addr, at->ai_addrlen, address, sizeof(address), NULL, 0, NI_NUMERICHOST) != 0 ||
				   pgr_session_value(psprintf(ADMITS_ADDRESS, quote_literal_cstr(it->user)), address) != NULL;
	freeaddrinfo(found);
	if (!admitted)
		appendStringInfo(left, "    " HBA ": no line admits %s from %s; add one, or %s cannot follow this server\n",
						 quote_identifier(it->user), address, node->name);
}

char *
pgr_copied_files_take(const PgrInstallation *it, bool write)
{
	StringInfoData copied, left;

	if (it->files == NULL || it->witness)
		return "";
	if (strstr(it->files, "\n\n") == NULL)
		return "The cluster's release does not tell its configuration. Copy pg_hba.conf and your settings from another "
			   "node before the restart.\n\n";
	initStringInfo(&copied);
	initStringInfo(&left);
	take(differences(it, &left), write, &copied, &left);
	/* The rules depend on whether "ssl" was copied. */
	take(different_rules(it, &left), write, &copied, &left);
	for (int i = 0; i < it->config.n_nodes; i++)
		if (i != it->config.self)
			name_if_refused(it, &it->config.nodes[i], &left);
	return psprintf("%s%s",
					copied.len == 0 ? ""
									: psprintf("Copied from the cluster, without the scripts and files that they "
											   "name:\n\n%s\n",
											   copied.data),
					left.len == 0 ? "" : psprintf("Not copied; look at these before the restart:\n\n%s\n", left.data));
}
