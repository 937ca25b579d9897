/*
 * remote/query.c
 *		Questions to another node's Postgres, over libpq.
 */
#include "postgres.h"

#include <locale.h>
#include <poll.h>
#include <sys/socket.h>

#include "libpq-fe.h"

#include "base/text.h"
#include "remote/query.h"
#include "base/clock.h"
#include "remote/conninfo.h"
#include "remote/password.h"
#include "settings/settings.h"
#include "state/published_tables.h"

#define STEP_MS 200
/* A list of many files takes its time. */
#define ANSWER_LIMIT_MS (10 * 60 * 1000)
#define COLUMNS_MAX 8
/* The end of a refusal by fence/admission.c, with the core's reason.  All releases must keep these words. */
#define FOLLOWS "not serving as the primary: the cluster follows another one."

/* Nothing that a server mentions besides is an answer. */
static void
ignore_notice(void *argument, const char *message)
{
}

static const char *
what_to_do(const PgrQuery *query, const char *text)
{
	const char *sqlstate = query->sqlstate;
	static const struct
	{
		const char *sqlstate;
		const char *advice;
	} known[] = {
		{"28P01", "ALTER ROLE ... PASSWORD to the one in pg_replica.passfile, or correct that file, or VALID UNTIL"},
		{"28000", "admit it in pg_hba.conf, and see that the role may log in"},
		{"42501", "GRANT CONNECT ON DATABASE " PGR_DATABASE " to it, and see that it has REPLICATION"},
		{"3D000", "CREATE DATABASE " PGR_DATABASE},
		{"55000", "ALTER DATABASE " PGR_DATABASE " ALLOW_CONNECTIONS true"},
		{"53300", "all connections are in use: end some, or raise the limit"}};
	const char *flaw;

	if (strcmp(sqlstate, "28P01") == 0 && pgr_password_is_made())
		return query->other_site ? "give all nodes of both sites the same secret; see also the role's VALID UNTIL"
								 : "SELECT pg_reload_conf() on the primary gives the role its password again; see also "
								   "its VALID UNTIL";
	if (strcmp(sqlstate, "28P01") == 0 && (flaw = pgr_password_file_flaw()) != NULL)
		return flaw;
	if (strcmp(sqlstate, "42501") == 0 && strstr(text, ", admission.c:") != NULL)
		return "set pg_replica.allow_other_replication = on there";
	/* PostgreSQL has one SQLSTATE for a missing privilege and for a file that cannot be opened for writing. */
	if (strcmp(sqlstate, "42501") == 0 && strstr(text, ", md.c:") != NULL)
		return "look at its disks, and at the permissions of its files";
	for (size_t i = 0; i < lengthof(known); i++)
		if (strcmp(sqlstate, known[i].sqlstate) == 0)
			return known[i].advice;
	return "see what it says";
}

/* When TLS fails on this side, libpq tries again without it.  The server's refusal of that attempt is not the cause. */
static bool
follows_tls_error(const char *message, const char *refusal)
{
	const char *before = pgr_sprintf("%.*s", (int) (refusal - message), message);

	return strstr(before, "certificate") != NULL || strstr(before, "private key") != NULL ||
		   strstr(before, "SSL error") != NULL;
}

/* The server has ssl off, asks for no SCRAM login, or has a certificate such as Ed25519; or libpq has no TLS. */
static bool
lacks_protection(const char *message)
{
	return strstr(message, "does not support SSL") != NULL || strstr(message, "channel binding required") != NULL ||
		   strstr(message, "channel binding is required") != NULL || strstr(message, "could not find digest") != NULL ||
		   strstr(message, "SSL support is not compiled in") != NULL;
}

static bool
refused(PgrQuery *query, const char *message, PgrHeard heard)
{
	const char *text = pgr_outcome_sqlstate(message, query->sqlstate);
	int length;

	query->outcome = pgr_outcome_of_login(message, heard);
	if (lacks_protection(message))
		return pgr_fail(query->problem, sizeof(query->problem),
						"offers no TLS with channel binding; set ssl = on there, or choose an sslmode in "
						"pg_replica.conninfo_options: %s",
						message);
	if (text == NULL)
	{
		const char *flaw = strstr(message, "no password supplied") != NULL ? pgr_password_file_flaw() : NULL;

		if (flaw != NULL)
			return pgr_fail(query->problem, sizeof(query->problem), "asks for a password, but %s", flaw);
		return pgr_fail(query->problem, sizeof(query->problem), "cannot be reached: %s", message);
	}
	length = strcspn(text, "\n");
	query->follows = strstr(text, FOLLOWS) != NULL;
	if (strstr(text, PGR_REFUSER) != NULL)
		(void) sscanf(strstr(text, PGR_REFUSER), PGR_REFUSER "\"%63[^\"]", query->refuser);
	if (query->outcome != PGR_OUTCOME_REFUSED)
		snprintf(query->problem, sizeof(query->problem), "cannot be used now: %.*s", length, text);
	else if (strcmp(query->sqlstate, "28000") == 0 && follows_tls_error(message, text))
		snprintf(query->problem, sizeof(query->problem), "cannot be reached with TLS: %s", message);
	else
		snprintf(query->problem, sizeof(query->problem), "refuses \"%s\": %s (SQLSTATE %s: %.*s)", pgr_replication_user,
				 what_to_do(query, text), query->sqlstate, length, text);
	return false;
}

/* Returns what has happened on the socket; 0 when the time is over, or nobody waits any more. */
static short
wait_for(PgrQuery *query, short events, int64 until)
{
	while (pgr_now_ms() < until && !(query->is_over != NULL && query->is_over()))
	{
		struct pollfd poller = {PQsocket(query->connection), events, 0};

		if (poll(&poller, 1, STEP_MS) > 0)
			return poller.revents;
	}
	return 0;
}

/* What was heard, and from which of the addresses that libpq goes through. */
typedef struct Hearing
{
	PgrHeard heard;
	char address[PGR_HOST_SIZE + 96];
	char cut_off[PGR_HOST_SIZE + 32]; /* the last server that was given up */
} Hearing;

/* Forgets what was heard if libpq has gone on to another address. */
static void
follow_address(const PgrQuery *query, Hearing *hearing)
{
	char address[sizeof(hearing->address)];

	snprintf(address, sizeof(address), "%s %s %s", PQhostaddr(query->connection), PQport(query->connection),
			 PQhost(query->connection));
	if (strcmp(address, hearing->address) != 0)
		hearing->heard = PGR_HEARD_UNTRIED;
	strlcpy(hearing->address, address, sizeof(hearing->address));
}

/* Before libpq takes what has come.  recv() would clear the error of a connect(), so it is called only for input. */
static void
hear(Hearing *hearing, int socket, short happened)
{
	char byte;

	if ((happened & (POLLIN | POLLOUT)) == POLLIN && recv(socket, &byte, 1, MSG_PEEK | MSG_DONTWAIT) > 0)
		hearing->heard = PGR_HEARD_BYTES;
	else if (happened == 0 || (happened != POLLOUT && hearing->heard == PGR_HEARD_UNTRIED))
		hearing->heard = PGR_HEARD_SILENCE;
}

/*
 * A server that says nothing is cut off after a while.  libpq then goes on to the next address only if this one has not
 * taken the connection.
 */
static bool
finish_connecting(PgrQuery *query, Hearing *hearing)
{
	PostgresPollingStatusType state = PGRES_POLLING_WRITING;
	int socket = -1;
	int64 until = 0;

	follow_address(query, hearing);
	while (state != PGRES_POLLING_OK && state != PGRES_POLLING_FAILED)
	{
		short happened;

		if (PQsocket(query->connection) != socket || until == 0)
		{
			socket = PQsocket(query->connection);
			until = pgr_now_ms() + pgr_conninfo_limit_ms();
		}
		happened = wait_for(query, state == PGRES_POLLING_READING ? POLLIN : POLLOUT, until);
		hear(hearing, socket, happened);
		if (happened == 0)
		{
			if (query->is_over != NULL && query->is_over())
				return false;
			if (state == PGRES_POLLING_READING)
			{
				pgr_conninfo_limit_was_short();
				strlcpy(query->hung, PQhostaddr(query->connection), sizeof(query->hung));
			}
			snprintf(hearing->cut_off, sizeof(hearing->cut_off), "\"%s\", port %s", PQhost(query->connection),
					 PQport(query->connection));
			(void) shutdown(socket, SHUT_RDWR);
			until = pgr_now_ms() + pgr_conninfo_limit_ms();
		}
		state = PQconnectPoll(query->connection);
		follow_address(query, hearing);
	}
	return state == PGRES_POLLING_OK;
}

static bool
reports_on(const PgrQuery *query, const char *parameter)
{
	const char *value = PQparameterStatus(query->connection, parameter);

	return value != NULL && strcmp(value, "on") == 0;
}

/* As libpq judges it for target_session_attrs. */
static bool
is_read_only(const PgrQuery *query)
{
	return reports_on(query, "in_hot_standby") || reports_on(query, "default_transaction_read_only");
}

static bool
connect_in_english(PgrQuery *query, const char *conninfo)
{
	Hearing hearing = {PGR_HEARD_UNTRIED};

	query->connection = PQconnectStart(conninfo);
	if (query->connection == NULL)
		return pgr_fail(query->problem, sizeof(query->problem), "cannot be asked: out of memory");
	(void) PQsetErrorVerbosity(query->connection, PQERRORS_VERBOSE);
	(void) PQsetNoticeProcessor(query->connection, ignore_notice, NULL);
	if (PQstatus(query->connection) != CONNECTION_BAD && finish_connecting(query, &hearing))
	{
		query->outcome = is_read_only(query) ? PGR_OUTCOME_STANDBY : PGR_OUTCOME_PRIMARY;
		return true;
	}
	(void) refused(query, PQerrorMessage(query->connection), is_read_only(query) ? PGR_HEARD_READ_ONLY : hearing.heard);
	/* libpq takes our own shutdown() for an act of the server. */
	if (query->outcome == PGR_OUTCOME_NO_ANSWER && hearing.cut_off[0] != '\0')
		snprintf(query->problem, sizeof(query->problem), "cannot be reached: the server at %s, does not answer",
				 hearing.cut_off);
	pgr_query_close(query);
	return false;
}

/* Another site may refuse both passwords, so the file that this site needs too gets only one that was accepted. */
static bool
connect_with_other_password(PgrQuery *query, const char *conninfo)
{
	char other[PGR_PASSWORD_SIZE];
	char server[PGR_CONNINFO_SIZE + 256];
	bool connected;

	if (!pgr_password_other(other))
		return false;
	snprintf(server, sizeof(server), "%s password=%s", conninfo, other);
	query->sqlstate[0] = '\0';
	connected = connect_in_english(query, server);
	if (connected || query->outcome == PGR_OUTCOME_STANDBY)
		(void) pgr_password_write(other);
	return connected;
}

bool
pgr_query_connect(PgrQuery *query, const char *conninfo)
{
	char language[64];
	bool connected;

	query->connection = NULL;
	query->outcome = PGR_OUTCOME_UNKNOWN;
	query->sqlstate[0] = query->problem[0] = query->hung[0] = '\0';
	strlcpy(language, setlocale(LC_MESSAGES, NULL), sizeof(language));
	(void) setlocale(LC_MESSAGES, "C");
	connected = connect_in_english(query, conninfo);
	if (!connected && !query->keeps_password && strcmp(query->sqlstate, "28P01") == 0)
		connected = query->other_site ? connect_with_other_password(query, conninfo)
									  : pgr_password_exchange() && connect_in_english(query, conninfo);
	(void) setlocale(LC_MESSAGES, language);
	return connected;
}

void
pgr_query_close(PgrQuery *query)
{
	PQfinish(query->connection);
	query->connection = NULL;
}

PgrServer
pgr_query_server(const PgrQuery *query)
{
	PgrServer server;

	strlcpy(server.host, PQhost(query->connection), sizeof(server.host));
	strlcpy(server.address, PQhostaddr(query->connection), sizeof(server.address));
	/* libpq leaves out the zone of an IPv6 address. */
	if (strchr(server.host, '%') != NULL)
		server.address[0] = '\0';
	strlcpy(server.port, PQport(query->connection), sizeof(server.port));
	return server;
}

static void
take_rows(const PGresult *result, PgrRow row, void *argument)
{
	int columns = Min(PQnfields(result), COLUMNS_MAX);

	for (int i = 0; row != NULL && i < PQntuples(result); i++)
	{
		char *values[COLUMNS_MAX];

		for (int column = 0; column < columns; column++)
			values[column] = PQgetvalue(result, i, column);
		row(values, argument);
	}
}

/* A query that the server refuses is for an operator; no answer at all means that the server is gone. */
static bool
take_result(PgrQuery *query, const PGresult *result, PgrRow row, void *argument)
{
	ExecStatusType status = PQresultStatus(result);
	const char *sqlstate = PQresultErrorField(result, PG_DIAG_SQLSTATE);
	const char *text = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);

	if (status == PGRES_TUPLES_OK)
		take_rows(result, row, argument);
	if (status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK)
		return true;
	strlcpy(query->sqlstate, sqlstate != NULL ? sqlstate : "", sizeof(query->sqlstate));
	query->outcome = sqlstate == NULL ? PGR_OUTCOME_NO_ANSWER : pgr_outcome_of_error(sqlstate, "");
	return pgr_fail(query->problem, sizeof(query->problem), "says: %s",
					text != NULL ? text : PQerrorMessage(query->connection));
}

bool
pgr_query_ask(PgrQuery *query, const char *sql, PgrRow row, void *argument)
{
	bool good = PQsendQuery(query->connection, sql) == 1;

	while (good)
	{
		PGresult *result;

		if (PQisBusy(query->connection))
		{
			good = wait_for(query, POLLIN, pgr_now_ms() + ANSWER_LIMIT_MS) != 0 && PQconsumeInput(query->connection);
			continue;
		}
		result = PQgetResult(query->connection);
		if (result == NULL)
			return true;
		good = take_result(query, result, row, argument);
		PQclear(result);
		if (!good)
			return false;
	}
	query->outcome = PGR_OUTCOME_NO_ANSWER;
	if (PQerrorMessage(query->connection)[0] == '\0')
		return pgr_fail(query->problem, sizeof(query->problem), "does not answer in time");
	return pgr_fail(query->problem, sizeof(query->problem), "does not answer: %s", PQerrorMessage(query->connection));
}

static void
take_value(char *const *values, void *value)
{
	*(char **) value = pstrdup(values[0]);
}

char *
pgr_query_value(PgrQuery *query, const char *sql)
{
	char *value = "";

	return pgr_query_ask(query, sql, take_value, &value) ? value : "";
}

void
pgr_query_mend_password(const char *conninfo, bool other_site)
{
	char other[PGR_PASSWORD_SIZE];
	char server[PGR_CONNINFO_SIZE + 64];
	PgrQuery query = {.other_site = other_site};

	snprintf(server, sizeof(server), "%s replication='true' dbname='replication'", conninfo);
	if (pgr_password_other(other) && pgr_query_connect(&query, server))
		pgr_query_close(&query);
}
