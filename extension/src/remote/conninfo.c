/*
 * remote/conninfo.c
 *		Connection strings to the other nodes' Postgres.
 */
#include "postgres.h"
#include "base/compat.h"

#include <unistd.h>

#include "base/libpq_options.h"
#include "base/text.h"
#include "peers/addresses.h"
#include "remote/conninfo.h"

/*
 * These options override the settings of role, database and server, which are meant for clients.  The
 * planner takes pg_rewind's list of the source's files for a huge query, and compiling that takes a
 * hundred times longer than running it; and it waits in between, while it reads its own files.
 */
#define COMMON_OPTIONS                                                                \
	"-c jit=off -c search_path=pg_catalog -c role=none -c client_min_messages=error " \
	"-c standard_conforming_strings=on "                                              \
	"-c statement_timeout=0 -c lock_timeout=0 -c idle_session_timeout=0 "             \
	"-c idle_in_transaction_session_timeout=0 -c default_transaction_isolation=read\\ committed"
#define SESSION_OPTIONS COMMON_OPTIONS " -c default_transaction_read_only=off"
#define MORE_OPTIONS PGR_SINCE_17(" -c transaction_timeout=0")

#define NO_FILE "/dev/null/none"

extern char **environ;

/* Where no setting names a password, the operator may have given it so. */
static bool
is_needed(const char *variable)
{
	return pgr_passfile[0] == '\0' && (strcmp(variable, "PGPASSWORD") == 0 || strcmp(variable, "PGPASSFILE") == 0);
}

/* Not PGBACKREST_REPO1_PATH and the like: operators' commands need other programs' variables. */
static bool
is_of_libpq(const char *variable)
{
	return strncmp(variable, "PG", 2) == 0 &&
		   (strchr(variable, '_') == NULL || strcmp(variable, "PGCONNECT_TIMEOUT") == 0 ||
			strcmp(variable, "PG_COLOR") == 0);
}

/*
 * A container sets such variables for its clients, and the server inherits them:
 * libpq would take from them what a connection string does not say.
 */
void
pgr_conninfo_forget_environment(void)
{
	char **entry = environ;

	while (entry != NULL && *entry != NULL)
	{
		char name[64];
		size_t length = strcspn(*entry, "=");

		strlcpy(name, *entry, Min(length + 1, sizeof(name)));
		/* The others move up. */
		if (!is_of_libpq(name) || length >= sizeof(name) || is_needed(name) || unsetenv(name) != 0)
			entry++;
	}
}

/* Appends " name='value'", quoted as libpq wants it. */
static bool
append_setting(char *out, size_t size, const char *name, const char *value)
{
	size_t used = strlen(out);

	if (value == NULL || value[0] == '\0')
		return true;
	used += snprintf(out + used, size - used, "%s%s='", used > 0 ? " " : "", name);
	if (used >= size)
		return false;
	for (; *value != '\0'; value++)
	{
		if (used + 4 > size)
			return false;
		if (*value == '\'' || *value == '\\')
			out[used++] = '\\';
		out[used++] = *value;
	}
	if (used + 2 > size)
		return false;
	out[used++] = '\'';
	out[used] = '\0';
	return true;
}

/* How often a server took a connection and then said nothing in time. */
static int silences = 0;

void
pgr_conninfo_limit_was_short(void)
{
	silences++;
}

void
pgr_conninfo_limit_was_enough(void)
{
	silences = 0;
}

/*
 * With a password and TLS up to eight answers are waited for, and a quarter of
 * the election timeout is long for one.  A server that looks its clients up may
 * need more: attempts have once, twice and four times the limit in turn.
 */
int
pgr_conninfo_limit_ms(void)
{
	return Max(5000, 2 * pgr_election_timeout) << (silences % 3);
}

/* Appends one more to a list with commas. */
static bool
append_listed(char *list, size_t size, const char *text)
{
	if (list[0] != '\0')
		(void) strlcat(list, ",", size);
	return strlcat(list, text, size) < size;
}

/*
 * With the addresses that are known libpq asks no name server, which may be
 * silent just when the primary is gone (lesson 13).  Each of them comes with
 * the name, which is what passwords and certificates are for.
 */
static bool
append_host(char *out, size_t size, int node)
{
	const char *host = pgr_config.nodes[node].host;
	PgrAddress addresses[PGR_ADDRESSES_PER_NODE];
	char hosts[PGR_ADDRESSES_PER_NODE * (PGR_HOST_SIZE + 1)] = "";
	char numbers[PGR_ADDRESSES_PER_NODE * (PGR_ADDRESS_TEXT_SIZE + 1)] = "";
	int n = pgr_addresses_of(node, addresses, PGR_ADDRESSES_PER_NODE);

	for (int i = 0; i < n; i++)
	{
		char text[PGR_ADDRESS_TEXT_SIZE];

		if (!pgr_address_text(&addresses[i], text, sizeof(text)) || !append_listed(hosts, sizeof(hosts), host) ||
			!append_listed(numbers, sizeof(numbers), text))
			return false;
	}
	return append_setting(out, size, "host", n > 0 ? hosts : host) && append_setting(out, size, "hostaddr", numbers);
}

/* Appends the parameters that are the same for all servers. */
static bool
append_manners(char *out, size_t size, const char *dbname, const char *options)
{
	return append_setting(out, size, "connect_timeout", pgr_sprintf("%d", pgr_conninfo_limit_ms() / 1000)) &&
		   append_setting(out, size, "keepalives_idle", "5") && append_setting(out, size, "keepalives_interval", "2") &&
		   append_setting(out, size, "keepalives_count", "3") &&
		   append_setting(out, size, "options", dbname != NULL ? options : NULL) &&
		   /* Paths are bytes, in whatever encoding. */
		   append_setting(out, size, "client_encoding", dbname != NULL ? "SQL_ASCII" : NULL);
}

static bool
is_in_home(const char *name)
{
	char home[MAXPGPATH];

	return get_home_path(home) && access(pgr_sprintf("%s/%s", home, name), F_OK) == 0;
}

/* A node without one is admitted by "trust" or a certificate, and has no secret that a login could be bound to. */
static bool
has_password(const char *options)
{
	return pgr_passfile[0] != '\0' || pgr_options_have(options, "password", NULL) ||
		   pgr_options_have(options, "passfile", NULL) || getenv("PGPASSWORD") != NULL ||
		   getenv("PGPASSFILE") != NULL || is_in_home(".pgpass");
}

/*
 * Begins a conninfo with the operator's options, and before them what the nodes demand by default.  Channel binding
 * proves that the other end of TLS knows the password, so no certificate is verified.  libpq would fail because of a
 * root.crt in the home directory, and of a home directory that cannot be read.
 */
static bool
begin_conninfo(char *out, size_t size, const char *where)
{
	char options[PGR_CONNINFO_SIZE];

	snprintf(options, sizeof(options), "%s %s", pgr_conninfo_options, where);
	out[0] = '\0';
	if (!pgr_options_choose_encryption(options))
		snprintf(out, size, "sslmode=require gssencmode=disable sslrootcert=" NO_FILE " %s%s",
				 pgr_options_have(options, "sslcert", NULL) || is_in_home(".postgresql/postgresql.crt")
					 ? ""
					 : "sslcert=" NO_FILE " ",
				 has_password(options) ? "channel_binding=require " : "");
	return strlcat(out, pgr_conninfo_options, size) < size;
}

/* User and password file may be others there.  The options leave default_transaction_read_only alone, so that the
 * server can tell it. */
bool
pgr_conninfo_elsewhere(char *out, size_t size, const char *where, const PgrServer *only, const char *dbname,
					   const char *application_name)
{
	return begin_conninfo(out, size, where) && append_setting(out, size, "user", pgr_replication_user) &&
		   append_setting(out, size, "passfile", pgr_passfile) &&
		   append_setting(out, size, "target_session_attrs", "read-write") && strlcat(out, " ", size) < size &&
		   strlcat(out, where, size) < size && append_setting(out, size, "host", only->host) &&
		   (only->host[0] == '\0' || strlcat(out, " hostaddr=''", size) < size) &&
		   append_setting(out, size, "hostaddr", only->address) && append_setting(out, size, "port", only->port) &&
		   append_setting(out, size, "dbname", dbname) &&
		   append_setting(out, size, "application_name", application_name) &&
		   append_manners(out, size, dbname, COMMON_OPTIONS MORE_OPTIONS);
}

bool
pgr_conninfo(char *out, size_t size, int node, const char *dbname, const char *application_name)
{
	/* If a parameter is given twice, libpq takes the last one, which is ours. */
	if (!begin_conninfo(out, size, "") || node < 0 || node >= pgr_config.n_nodes)
		return false;
	return append_host(out, size, node) &&
		   append_setting(out, size, "port", pgr_sprintf("%d", pgr_config.nodes[node].port)) &&
		   append_setting(out, size, "user", pgr_replication_user) &&
		   append_setting(out, size, "passfile", pgr_passfile) && append_setting(out, size, "dbname", dbname) &&
		   append_setting(out, size, "application_name", application_name) &&
		   append_manners(out, size, dbname, SESSION_OPTIONS MORE_OPTIONS);
}

/* Ours come last. */
bool
pgr_conninfo_add_option(char *conninfo, size_t size, const char *name, const char *value)
{
	char option[128];
	char *at = NULL;
	size_t length;

	for (char *next = conninfo; (next = strstr(next, " options='")) != NULL; next++)
		at = next + strlen(" options='");
	length = snprintf(option, sizeof(option), "-c %s=%s ", name, value);
	if (at == NULL || length >= sizeof(option) || strlen(conninfo) + length >= size)
		return false;
	memmove(at + length, at, strlen(at) + 1);
	memcpy(at, option, length);
	return true;
}
