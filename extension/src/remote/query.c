/*
 * remote/query.c
 *		Questions to another node's Postgres, over libpq.
 *
 * The server's own libpqwalreceiver brings libpq into the process, so nothing
 * has to be linked or installed for it.
 */
#include "postgres.h"

#include <dlfcn.h>
#include <locale.h>
#include <poll.h>
#include <sys/socket.h>

#include "base/text.h"
#include "remote/query.h"
#include "base/clock.h"
#include "remote/conninfo.h"
#include "remote/password.h"
#include "settings/settings.h"

#define STEP_MS 200
/* A list of many files takes its time. */
#define ANSWER_LIMIT_MS (10 * 60 * 1000)
#define COLUMNS_MAX 8

/* Values of libpq-fe.h, which never change within libpq.so.5. */
enum
{
	CONNECTION_IS_BAD = 1,
	POLLING_FAILED = 0,
	POLLING_READING = 1,
	POLLING_WRITING = 2,
	POLLING_OK = 3,
	RESULT_COMMAND_OK = 1,
	RESULT_TUPLES_OK = 2,
	ERRORS_VERBOSE = 2
};

static struct
{
	void *(*start)(const char *conninfo);
	int (*poll)(void *connection);
	int (*status)(const void *connection);
	int (*socket)(const void *connection);
	char *(*error)(const void *connection);
	int (*set_verbosity)(void *connection, int verbosity);
	void *(*set_notice_processor)(void *connection, void (*)(void *, const char *), void *argument);
	void (*finish)(void *connection);
	int (*send)(void *connection, const char *query);
	int (*consume)(void *connection);
	int (*is_busy)(void *connection);
	void *(*result)(void *connection);
	int (*result_status)(const void *result);
	char *(*result_field)(const void *result, int code);
	int (*rows)(const void *result);
	int (*columns)(const void *result);
	char *(*value)(const void *result, int row, int column);
	char *(*host)(const void *connection);
	char *(*port)(const void *connection);
	void (*clear)(void *result);
} pq;

static bool
find_libpq(void)
{
	static const struct
	{
		void *at;
		const char *name;
	} functions[] = {{&pq.start, "PQconnectStart"},
					 {&pq.poll, "PQconnectPoll"},
					 {&pq.status, "PQstatus"},
					 {&pq.socket, "PQsocket"},
					 {&pq.error, "PQerrorMessage"},
					 {&pq.set_verbosity, "PQsetErrorVerbosity"},
					 {&pq.set_notice_processor, "PQsetNoticeProcessor"},
					 {&pq.finish, "PQfinish"},
					 {&pq.send, "PQsendQuery"},
					 {&pq.consume, "PQconsumeInput"},
					 {&pq.is_busy, "PQisBusy"},
					 {&pq.result, "PQgetResult"},
					 {&pq.result_status, "PQresultStatus"},
					 {&pq.result_field, "PQresultErrorField"},
					 {&pq.rows, "PQntuples"},
					 {&pq.columns, "PQnfields"},
					 {&pq.value, "PQgetvalue"},
					 {&pq.host, "PQhost"},
					 {&pq.port, "PQport"},
					 {&pq.clear, "PQclear"}};

	for (size_t i = 0; pq.clear == NULL && i < lengthof(functions); i++)
	{
		void *function = dlsym(RTLD_DEFAULT, functions[i].name);

		if (function == NULL)
			return false;
		memcpy(functions[i].at, &function, sizeof(function));
	}
	return true;
}

/* Nothing that a server mentions besides is an answer. */
static void
ignore_notice(void *argument, const char *message)
{
}

/*
 * "... failed: FATAL:  28P01: text", as libpq says it in full; the severity is in the server's language.  The last
 * attempt counts.  But by default libpq repeats a refused login without TLS, and a "hostssl" rule then hides the reason
 * behind 28000.  After 57P03 it goes to the next host instead.
 */
static const char *
find_sqlstate(const char *message, char *sqlstate)
{
	const char *text = NULL;

	for (const char *at = strstr(message, ":  "); at != NULL; at = strstr(at + 1, ":  "))
		if (strspn(at + 3, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") == 5 && at[8] == ':')
		{
			if (text != NULL && strncmp(at + 3, "28000", 5) == 0 && strcmp(sqlstate, "57P03") != 0)
				break;
			strlcpy(sqlstate, at + 3, 6);
			text = at + 10;
		}
	return text;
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

/*
 * A server that starts, stops or is no primary may be one later, or another one is.  55000 is also PostgreSQL's code
 * for a database that allows no connections, so the error's source file tells them apart.
 */
static bool
is_lost(const char *sqlstate, const char *text)
{
	return strncmp(sqlstate, "57P0", 4) == 0 ||
		   (strcmp(sqlstate, "55000") == 0 && strstr(text, ", admission.c:") != NULL);
}

/* Whether libpq itself has refused the server. It has no SQLSTATE for that, but its words are English here. */
static bool
is_denied_by_client(const char *text)
{
	static const char *const subjects[] = {"password",		 "certificate", "SSL was required", "does not support",
										   "authentication", "GSSAPI",		"channel binding",	"definition of service",
										   "invalid ",		 "private key", "could not fork",	"error response"};

	for (size_t i = 0; i < lengthof(subjects); i++)
		if (strstr(text, subjects[i]) != NULL)
			return true;
	/* OpenSSL reports a connection that was cut as an error of its own, too. */
	return strstr(text, "SSL error") != NULL && strstr(text, "unexpected eof") == NULL;
}

/* When TLS fails on this side, libpq tries again without it.  The server's refusal of that attempt is not the cause. */
static bool
follows_tls_error(const char *message, const char *refusal)
{
	const char *before = pgr_sprintf("%.*s", (int) (refusal - message), message);

	return strstr(before, "certificate") != NULL || strstr(before, "private key") != NULL ||
		   strstr(before, "SSL error") != NULL;
}

static bool
refused(PgrQuery *query, const char *message)
{
	const char *text = find_sqlstate(message, query->sqlstate);
	int length;

	if (text == NULL)
	{
		const char *flaw = strstr(message, "no password supplied") != NULL ? pgr_password_file_flaw() : NULL;

		query->refusal = is_denied_by_client(message) ? PGR_REFUSAL_DENIED : PGR_REFUSAL_LOST;
		if (flaw != NULL)
			return pgr_fail(query->problem, sizeof(query->problem), "asks for a password, but %s", flaw);
		return pgr_fail(query->problem, sizeof(query->problem), "cannot be reached: %s", message);
	}
	length = strcspn(text, "\n");
	query->refusal = is_lost(query->sqlstate, text) ? PGR_REFUSAL_LOST : PGR_REFUSAL_DENIED;
	if (query->refusal == PGR_REFUSAL_LOST)
		snprintf(query->problem, sizeof(query->problem), "cannot be used now: %.*s", length, text);
	else if (strcmp(query->sqlstate, "28000") == 0 && follows_tls_error(message, text))
		snprintf(query->problem, sizeof(query->problem), "cannot be reached with TLS: %s", message);
	else
		snprintf(query->problem, sizeof(query->problem), "refuses \"%s\": %s (SQLSTATE %s: %.*s)", pgr_replication_user,
				 what_to_do(query, text), query->sqlstate, length, text);
	return false;
}

/* False when the time is over, or nobody waits any more. */
static bool
wait_for(PgrQuery *query, short events, int64 until)
{
	while (pgr_now_ms() < until && !(query->is_over != NULL && query->is_over()))
	{
		struct pollfd poller = {pq.socket(query->connection), events, 0};

		if (poll(&poller, 1, STEP_MS) > 0)
			return true;
	}
	return false;
}

/*
 * A server that says nothing is cut off after a while, and libpq goes on to
 * the next address, if there is one.
 */
static bool
finish_connecting(PgrQuery *query)
{
	int state = POLLING_WRITING;
	int socket = -1;
	int64 until = 0;

	while (state != POLLING_OK && state != POLLING_FAILED)
	{
		if (pq.socket(query->connection) != socket || until == 0)
		{
			socket = pq.socket(query->connection);
			until = pgr_now_ms() + pgr_conninfo_limit_ms();
		}
		if (!wait_for(query, state == POLLING_READING ? POLLIN : POLLOUT, until))
		{
			if (query->is_over != NULL && query->is_over())
				return false;
			if (state == POLLING_READING)
				pgr_conninfo_limit_was_short();
			(void) shutdown(socket, SHUT_RDWR);
			until = pgr_now_ms() + pgr_conninfo_limit_ms();
		}
		state = pq.poll(query->connection);
	}
	return state == POLLING_OK;
}

static bool
connect_in_english(PgrQuery *query, const char *conninfo)
{
	query->connection = pq.start(conninfo);
	if (query->connection == NULL)
		return pgr_fail(query->problem, sizeof(query->problem), "cannot be asked: out of memory");
	(void) pq.set_verbosity(query->connection, ERRORS_VERBOSE);
	(void) pq.set_notice_processor(query->connection, ignore_notice, NULL);
	if (pq.status(query->connection) != CONNECTION_IS_BAD && finish_connecting(query))
		return true;
	(void) refused(query, pq.error(query->connection));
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
	if (connected || strstr(query->problem, PGR_IS_READ_ONLY) != NULL)
		(void) pgr_password_write(other);
	return connected;
}

bool
pgr_query_connect(PgrQuery *query, const char *conninfo)
{
	char language[64];
	bool connected;

	query->connection = NULL;
	query->refusal = PGR_REFUSAL_LOST;
	query->sqlstate[0] = query->problem[0] = '\0';
	if (!find_libpq())
		return pgr_fail(query->problem, sizeof(query->problem),
						"cannot be asked: libpqwalreceiver has not brought libpq along");
	strlcpy(language, setlocale(LC_MESSAGES, NULL), sizeof(language));
	(void) setlocale(LC_MESSAGES, "C");
	connected = connect_in_english(query, conninfo);
	if (!connected && !query->keeps_password && strcmp(query->sqlstate, "28P01") == 0)
		connected = query->other_site ? connect_with_other_password(query, conninfo)
									  : pgr_password_exchange() && connect_in_english(query, conninfo);
	(void) setlocale(LC_MESSAGES, language);
	if (connected)
		query->refusal = PGR_REFUSAL_NONE;
	return connected;
}

void
pgr_query_close(PgrQuery *query)
{
	if (query->connection != NULL)
		pq.finish(query->connection);
	query->connection = NULL;
}

void
pgr_query_server(const PgrQuery *query, char *host, size_t host_size, char *port, size_t port_size)
{
	strlcpy(host, pq.host(query->connection), host_size);
	strlcpy(port, pq.port(query->connection), port_size);
}

static void
take_rows(const void *result, PgrRow row, void *argument)
{
	int columns = Min(pq.columns(result), COLUMNS_MAX);

	for (int i = 0; row != NULL && i < pq.rows(result); i++)
	{
		char *values[COLUMNS_MAX];

		for (int column = 0; column < columns; column++)
			values[column] = pq.value(result, i, column);
		row(values, argument);
	}
}

/* A query that the server refuses is for an operator; no answer at all means that the server is gone. */
static bool
take_result(PgrQuery *query, const void *result, PgrRow row, void *argument)
{
	int status = pq.result_status(result);
	const char *sqlstate = pq.result_field(result, 'C');
	const char *text = pq.result_field(result, 'M');

	if (status == RESULT_TUPLES_OK)
		take_rows(result, row, argument);
	if (status == RESULT_TUPLES_OK || status == RESULT_COMMAND_OK)
		return true;
	strlcpy(query->sqlstate, sqlstate != NULL ? sqlstate : "", sizeof(query->sqlstate));
	query->refusal = sqlstate == NULL || is_lost(sqlstate, "") ? PGR_REFUSAL_LOST : PGR_REFUSAL_DENIED;
	return pgr_fail(query->problem, sizeof(query->problem), "says: %s",
					text != NULL ? text : pq.error(query->connection));
}

bool
pgr_query_ask(PgrQuery *query, const char *sql, PgrRow row, void *argument)
{
	bool good = pq.send(query->connection, sql) == 1;

	while (good)
	{
		void *result;

		if (pq.is_busy(query->connection))
		{
			good = wait_for(query, POLLIN, pgr_now_ms() + ANSWER_LIMIT_MS) && pq.consume(query->connection);
			continue;
		}
		result = pq.result(query->connection);
		if (result == NULL)
			return true;
		good = take_result(query, result, row, argument);
		pq.clear(result);
		if (!good)
			return false;
	}
	query->refusal = PGR_REFUSAL_LOST;
	return pgr_fail(query->problem, sizeof(query->problem), "does not answer: %s", pq.error(query->connection));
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
