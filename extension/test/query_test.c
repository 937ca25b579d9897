/*
 * query_test.c
 *		What another server says is understood in whatever language it speaks,
 *		and what it mentions besides is no answer.
 *
 * A plain program: it links remote/query.c and the real libpq, and plays the
 * server on a socket of its own.  See run.sh beside it.
 */
#include "postgres.h"

#include <arpa/inet.h>
#include <dlfcn.h>
#include <netdb.h>
#include <netinet/in.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "check.h"
#include "remote/conninfo.h"
#include "remote/other_servers.h"
#include "remote/password.h"
#include "remote/query.h"
#include "settings/settings.h"

#define CANCEL_OR_ENCRYPTION 80877102
#define LIMIT_MS 10000
#define SHORT_LIMIT_MS 500

char *pgr_replication_user = "replicator";
char *pgr_conninfo_options = "sslmode=prefer gssencmode=disable";
char *pgr_passfile = "";
char *pgr_other_cluster;
int pgr_election_timeout = 1000;

static int limit_ms = LIMIT_MS;

/* run.sh puts this and the next function in the place of those of conninfo.c. */
int
__wrap_pgr_conninfo_limit_ms(void)
{
	return limit_ms;
}

static int silences = 0;

void
__wrap_pgr_conninfo_limit_was_short(void)
{
	silences++;
}

const char *
pgr_password_file_flaw(void)
{
	return NULL;
}

bool
pgr_password_is_made(void)
{
	return false;
}

/* There is no other one. */
bool
pgr_password_exchange(void)
{
	return false;
}

bool
pgr_password_other(char other[PGR_PASSWORD_SIZE])
{
	other[0] = '\0';
	return false;
}

bool
pgr_password_write(const char *password)
{
	return false;
}

/* A message of the server: its letter, its length, its content. */
static void
tell(int to, char letter, const char *content, size_t length)
{
	uint32 size = htonl(length + 4);

	if (write(to, &letter, 1) != 1 || write(to, &size, 4) != 4 || write(to, content, length) != (ssize_t) length)
		_exit(1);
}

/* The literal with its zeros. */
#define TELL(to, letter, content) tell(to, letter, content, sizeof(content) - 1)

static void
tell_failure(int to, char letter, const char *sqlstate, const char *text, const char *file)
{
	char content[512];
	int length = snprintf(content, sizeof(content), "SFATAL%cVFATAL%cC%s%cM%s%cF%s%cL1%cRsomething%c", 0, 0, sqlstate,
						  0, text, 0, file != NULL ? file : "postinit.c", 0, 0, 0);

	tell(to, letter, content, length + 1);
}

/* Declines every request that comes before the startup message. */
static void
hear_start(int from)
{
	uint32 head[2];
	char rest[4096];

	while (recv(from, head, sizeof(head), MSG_WAITALL) == sizeof(head))
	{
		size_t length = ntohl(head[0]) - sizeof(head);

		if (ntohl(head[1]) > CANCEL_OR_ENCRYPTION && write(from, "N", 1) == 1)
			continue;
		if (length > sizeof(rest) || recv(from, rest, length, MSG_WAITALL) != (ssize_t) length)
			break;
		return;
	}
	_exit(1);
}

typedef struct Server
{
	const char *sqlstate; /* of its refusal, or NULL: it lets everybody in */
	const char *text;
	bool silent;	  /* never says anything */
	const char *file; /* of the source code that refuses, or NULL: one of PostgreSQL */
	const char *raw;  /* its answer to the request for TLS, and what follows it; or NULL */
	size_t raw_length;
	bool standby;
} Server;

static void
serve(int client, const Server *server)
{
	char query[4096];

	if (server->raw != NULL)
	{
		(void) read(client, query, sizeof(query));
		if (server->raw_length == 0)
			_exit(0);
		(void) write(client, server->raw, 1);
		if (server->raw[0] == 'S')
			(void) read(client, query, sizeof(query));
		(void) write(client, server->raw + 1, server->raw_length - 1);
		_exit(0);
	}
	hear_start(client);
	if (server->silent)
	{
		(void) pause();
	}
	if (server->sqlstate != NULL)
	{
		tell_failure(client, 'E', server->sqlstate, server->text, server->file);
		_exit(0);
	}
	TELL(client, 'R', "\0\0\0\0");
	if (server->standby)
	{
		TELL(client, 'S', "in_hot_standby\0on\0");
		TELL(client, 'S', "default_transaction_read_only\0off\0");
	}
	tell_failure(client, 'N', "01000", "Datenbank »postgres« hat keine tatsächliche Sortierfolgenversion", NULL);
	TELL(client, 'Z', "I");
	if (read(client, query, sizeof(query)) <= 0)
		_exit(1);
	tell_failure(client, 'N', "00000", "1663|t|/no/tablespace", NULL);
	TELL(client, 'T',
		 "\0\2"
		 "a\0"
		 "\0\0\0\0\0\0"
		 "\0\0\0\31\377\377\377\377\377\377\0\0"
		 "b\0"
		 "\0\0\0\0\0\0"
		 "\0\0\0\31\377\377\377\377\377\377\0\0");
	TELL(client, 'D',
		 "\0\2"
		 "\0\0\0\5"
		 "16384"
		 "\0\0\0\11"
		 "/a\nb/ \303\244c");
	TELL(client, 'C', "SELECT 1\0");
	TELL(client, 'Z', "I");
	(void) read(client, query, sizeof(query));
	_exit(0);
}

/* Listens, and answers one client in a process of its own. */
static pid_t
start(const Server *server, char *conninfo, size_t size)
{
	struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t length = sizeof(address);
	int listener = socket(AF_INET, SOCK_STREAM, 0);
	pid_t pid;

	if (bind(listener, (struct sockaddr *) &address, length) != 0 || listen(listener, 1) != 0 ||
		getsockname(listener, (struct sockaddr *) &address, &length) != 0)
		abort();
	snprintf(conninfo, size,
			 "host=localhost hostaddr=127.0.0.1 port=%d user=replicator dbname=postgres gssencmode=disable",
			 ntohs(address.sin_port));
	pid = fork();
	if (pid == 0)
	{
		int client;

		(void) alarm(20);
		client = accept(listener, NULL, NULL);
		if (client >= 0)
			serve(client, server);
		_exit(1);
	}
	close(listener);
	return pid;
}

static void
end(pid_t pid)
{
	(void) kill(pid, SIGKILL);
	(void) waitpid(pid, NULL, 0);
}

static void
knows_a_refusal_by_its_sqlstate(void)
{
	static const struct
	{
		Server server;
		PgrOutcome means;
		const char *advice;
	} cases[] = {
		{{"28P01", "Passwort-Authentifizierung für Benutzer »replicator« fehlgeschlagen"},
		 PGR_OUTCOME_REFUSED,
		 "pg_replica.passfile"},
		{{"28000", "kein pg_hba.conf-Eintrag für Host »h«"}, PGR_OUTCOME_REFUSED, "pg_hba.conf"},
		{{"42501", "keine Berechtigung für Datenbank »postgres«"}, PGR_OUTCOME_REFUSED, "GRANT CONNECT"},
		{{"42501", "does not admit", .file = "admission.c"}, PGR_OUTCOME_REFUSED, "allow_other_replication"},
		{{"53300", "tut mir leid, schon zu viele Verbindungen"}, PGR_OUTCOME_REFUSED, "in use"},
		{{"55000", "Datenbank »postgres« akzeptiert gegenwärtig keine Verbindungen"},
		 PGR_OUTCOME_REFUSED,
		 "ALLOW_CONNECTIONS"},
		{{"57P03", "das Datenbanksystem startet"}, PGR_OUTCOME_NOT_NOW, "startet"},
		{{"57P03", "the database system is shutting down"}, PGR_OUTCOME_NOT_NOW, "shutting down"},
		{{"55000", "\"n2\" does not admit \"pg_replica_rewind\"", .file = "admission.c"}, PGR_OUTCOME_NOT_NOW, "n2"}};

	for (size_t i = 0; i < lengthof(cases); i++)
	{
		char conninfo[256];
		PgrQuery query = {0};
		pid_t server = start(&cases[i].server, conninfo, sizeof(conninfo));

		CHECK_OR_SAY(!pgr_query_connect(&query, conninfo), " with %s", cases[i].server.sqlstate);
		CHECK_OR_SAY(query.outcome == cases[i].means, ": %d with %s", query.outcome, cases[i].server.text);
		CHECK_OR_SAY(strcmp(query.sqlstate, cases[i].server.sqlstate) == 0, ": \"%s\"", query.sqlstate);
		CHECK_OR_SAY(strstr(query.problem, cases[i].advice) != NULL, ": \"%s\"", query.problem);
		end(server);
	}
}

static void
a_server_that_is_gone_or_silent_is_lost(void)
{
	char conninfo[256];
	PgrQuery query = {0};
	int64 began = pgr_now_ms();

	end(start(&(Server){0}, conninfo, sizeof(conninfo)));
	CHECK_OR_SAY(!pgr_query_connect(&query, conninfo) && query.outcome == PGR_OUTCOME_NO_ANSWER, ": %s", query.problem);
	CHECK_OR_SAY(pgr_now_ms() - began < LIMIT_MS, " at once");
	CHECK_OR_SAY(silences == 0, ", and is not slow");
	{
		pid_t server = start(&(Server){.silent = true}, conninfo, sizeof(conninfo));

		limit_ms = SHORT_LIMIT_MS;
		CHECK_OR_SAY(!pgr_query_connect(&query, conninfo) && query.outcome == PGR_OUTCOME_NO_ANSWER, ": %s",
					 query.problem);
		CHECK_OR_SAY(pgr_now_ms() - began < 10 * SHORT_LIMIT_MS, " in time");
		CHECK_OR_SAY(silences == 1, ": %d", silences);
		limit_ms = LIMIT_MS;
		end(server);
	}
}

/* These answers have no SQLSTATE. */
static void
a_server_that_fails_before_the_login_is_not_lost(void)
{
	static const struct
	{
		Server server;
		PgrOutcome means;
	} cases[] = {{{.raw = "N", .raw_length = 1}, PGR_OUTCOME_REFUSED},
				 {{.raw = "Ecould not fork new process for connection\n", .raw_length = 44}, PGR_OUTCOME_REFUSED},
				 /* The alert "protocol version" of TLS. */
				 {{.raw = "S\25\3\3\0\2\2\106", .raw_length = 8}, PGR_OUTCOME_REFUSED},
				 /* It ends the connection during the handshake, which a server that runs may do as well. */
				 {{.raw = "S", .raw_length = 1}, PGR_OUTCOME_REFUSED},
				 /* A proxy without a server behind it. */
				 {{.raw = "", .raw_length = 0}, PGR_OUTCOME_NO_ANSWER}};

	for (size_t i = 0; i < lengthof(cases); i++)
	{
		char conninfo[256];
		PgrQuery query = {0};
		pid_t server = start(&cases[i].server, conninfo, sizeof(conninfo));

		strlcat(conninfo, " sslmode=require", sizeof(conninfo));
		CHECK_OR_SAY(!pgr_query_connect(&query, conninfo) && query.outcome == cases[i].means, ": %s", query.problem);
		end(server);
	}
}

static void
only_what_was_tried_is_known(void)
{
	static const struct
	{
		const char *options;
		PgrOutcome means;
	} cases[] = {{"", PGR_OUTCOME_STANDBY},
				 {" target_session_attrs=read-write", PGR_OUTCOME_STANDBY},
				 {" sslmode=require,", PGR_OUTCOME_UNKNOWN},
				 {" require", PGR_OUTCOME_UNKNOWN},
				 {" port=1,2", PGR_OUTCOME_UNKNOWN},
				 {" hostaddr='' host=/no/such/directory", PGR_OUTCOME_NO_ANSWER}};

	for (size_t i = 0; i < lengthof(cases); i++)
	{
		char conninfo[256];
		PgrQuery query = {0};
		pid_t server = start(&(Server){.standby = true}, conninfo, sizeof(conninfo));

		strlcat(conninfo, cases[i].options, sizeof(conninfo));
		(void) pgr_query_connect(&query, conninfo);
		CHECK_OR_SAY(query.outcome == cases[i].means, ": %d with%s: %s", query.outcome, cases[i].options,
					 query.problem);
		pgr_query_close(&query);
		end(server);
	}
}

/* The name "site" has two addresses, for libpq too. */
int
getaddrinfo(const char *name, const char *service, const struct addrinfo *wanted, struct addrinfo **found)
{
	__typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");

	if (name == NULL || strcmp(name, "site") != 0)
		return real(name, service, wanted, found);
	return real("127.0.0.2", service, wanted, found) || real("127.0.0.1", service, wanted, &(*found)->ai_next);
}

/* The kernel takes the connections to 127.0.0.2, and nobody reads from them. */
static void
a_server_that_hangs_hides_no_other(void)
{
	static const char *const lists[] = {"host=127.0.0.2,127.0.0.1", "hostaddr=127.0.0.2,127.0.0.1",
										"host=a,b hostaddr=127.0.0.2,127.0.0.1", "service=first", "host=site"};
	static const char service[] = "[first]\nhost=a,b\nhostaddr=127.0.0.2,127.0.0.1\n";
	char path[] = "/tmp/query_test.XXXXXX";
	int file = mkstemp(path);

	if (write(file, service, strlen(service)) < 0 || close(file) != 0 || setenv("PGSERVICEFILE", path, 1) != 0)
		abort();
	limit_ms = SHORT_LIMIT_MS;
	for (size_t i = 0; i < lengthof(lists); i++)
	{
		char conninfo[256];
		pid_t pid = start(&(Server){0}, conninfo, sizeof(conninfo));
		int port = atoi(strstr(conninfo, "port=") + strlen("port="));
		struct sockaddr_in address = {AF_INET, htons(port), {inet_addr("127.0.0.2")}};
		int hanging = socket(AF_INET, SOCK_STREAM, 0);
		PgrOtherServer server;
		PgrQuery query = {0};
		bool found = false;

		if (bind(hanging, (struct sockaddr *) &address, sizeof(address)) != 0 || listen(hanging, 8) != 0)
			abort();
		snprintf(conninfo, sizeof(conninfo), "%s port=%d", lists[i], port);
		pgr_other_cluster = conninfo;
		for (int place = 0; !found && pgr_other_server(place, &server); place++)
			found = pgr_other_connect(&query, &server, "postgres", "test", false);
		CHECK_OR_SAY(found && strcmp(pgr_query_server(&query).address, "127.0.0.1") == 0, " with %s: %s", lists[i],
					 query.problem);
		pgr_query_close(&query);
		close(hanging);
		end(pid);
	}
	limit_ms = LIMIT_MS;
	(void) unlink(path);
}

static int rows = 0;

static void
take(char *const *values, void *argument)
{
	rows++;
	CHECK_OR_SAY(strcmp(values[0], "16384") == 0, ": \"%s\"", values[0]);
	CHECK_OR_SAY(strcmp(values[1], "/a\nb/ \303\244c") == 0, ": \"%s\"", values[1]);
}

static void
takes_rows_and_nothing_else(void)
{
	char conninfo[256];
	PgrQuery query = {0};
	pid_t server = start(&(Server){0}, conninfo, sizeof(conninfo));

	CHECK_OR_SAY(pgr_query_connect(&query, conninfo), ": %s", query.problem);
	CHECK_OR_SAY(query.connection != NULL && pgr_query_ask(&query, "select a, b", take, NULL), ": %s", query.problem);
	CHECK_OR_SAY(rows == 1, ": %d", rows);
	pgr_query_close(&query);
	end(server);
}

int
main(int argc, char **argv)
{
	knows_a_refusal_by_its_sqlstate();
	a_server_that_is_gone_or_silent_is_lost();
	a_server_that_fails_before_the_login_is_not_lost();
	only_what_was_tried_is_known();
	a_server_that_hangs_hides_no_other();
	takes_rows_and_nothing_else();
	return verdict("query_test");
}
