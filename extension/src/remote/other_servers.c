/*
 * remote/other_servers.c
 *		Logins to the servers that pg_replica.other_cluster names, one by one.
 *
 * Given a list, libpq stops at the first server that refuses the login or hangs, and so never finds a primary behind
 * it.  Its message does not tell a lost site from a site that refuses, either.
 */
#include "postgres.h"

#include <netdb.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include "libpq-fe.h"

#include "base/process.h"
#include "base/text.h"
#include "remote/conninfo.h"
#include "remote/other_servers.h"

/* A standby admits replication connections of this name only while it streams (fence/admission.c). */
#define ADMITTED_WHILE_STREAMING "pg_replica_clone"
#define SCOUT_STEP_MS 200

static const char *
value_of(const PQconninfoOption *options, const char *keyword)
{
	for (; options != NULL && options->keyword != NULL; options++)
		if (strcmp(options->keyword, keyword) == 0 && options->val != NULL)
			return options->val;
	return "";
}

/* Copies an entry of a list with commas; false if the list has fewer. */
static bool
take_entry(const char *list, int place, char *out, size_t size)
{
	for (; place > 0; place--, list++)
		if ((list = strchr(list, ',')) == NULL)
			return false;
	snprintf(out, size, "%.*s", (int) strcspn(list, ","), list);
	return true;
}

/* Only a connection has the options of a service.  The wrong target keeps libpq from opening it. */
static PQconninfoOption *
options_of_other_cluster(void)
{
	char conninfo[PGR_CONNINFO_SIZE + 32];
	PQconninfoOption *options;
	PGconn *connection;

	if (!pgr_conninfo_elsewhere(conninfo, PGR_CONNINFO_SIZE, pgr_other_cluster, &(PgrServer){0}, NULL, ""))
		return NULL;
	strlcat(conninfo, " target_session_attrs=none", sizeof(conninfo));
	connection = PQconnectStart(conninfo);
	options = PQconninfo(connection);
	PQfinish(connection);
	return options;
}

bool
pgr_other_server(int place, PgrOtherServer *server)
{
	PQconninfoOption *options = options_of_other_cluster();
	const char *hosts = value_of(options, "host"), *ports = value_of(options, "port");
	const char *addresses = value_of(options, "hostaddr");
	PgrServer *at = &server->at;
	bool exists = place == 0;

	*server = (PgrOtherServer){.name = "one of its addresses"};
	if (hosts[0] != '\0' || addresses[0] != '\0')
	{
		exists = take_entry(hosts, place, at->host, sizeof(at->host));
		exists |= take_entry(addresses, place, at->address, sizeof(at->address));
		if (at->host[0] == '\0')
			strlcpy(at->host, at->address, sizeof(at->host));
		if (!take_entry(ports, strchr(ports, ',') != NULL ? place : 0, at->port, sizeof(at->port)) ||
			at->port[0] == '\0')
			strlcpy(at->port, DEF_PGPORT_STR, sizeof(at->port));
		snprintf(server->name, sizeof(server->name), "%s:%s", at->host, at->port);
	}
	PQconninfoFree(options);
	return exists;
}

static bool
can_be_parsed(const char *conninfo)
{
	PQconninfoOption *options = PQconninfoParse(conninfo, NULL);

	PQconninfoFree(options);
	return options != NULL;
}

static bool
log_in(PgrQuery *query, const PgrServer *server, const char *dbname, const char *application_name, bool only_primary)
{
	char conninfo[PGR_CONNINFO_SIZE + 128];

	/* A setting that cannot be used does not show that the other site is lost. */
	*query = (PgrQuery){.is_over = query->is_over,
						.keeps_password = query->keeps_password,
						.other_site = true,
						.outcome = PGR_OUTCOME_UNKNOWN};
	if (strstr(pgr_other_cluster, "://") != NULL)
		return pgr_fail(query->problem, sizeof(query->problem),
						"cannot be asked: write pg_replica.other_cluster as host=... port=..., not as a URI");
	if (!pgr_conninfo_elsewhere(conninfo, PGR_CONNINFO_SIZE, pgr_other_cluster, server, dbname, application_name))
		return pgr_fail(query->problem, sizeof(query->problem),
						"cannot be asked: pg_replica.other_cluster is too long");
	if (!can_be_parsed(pgr_other_cluster))
		return pgr_fail(
			query->problem, sizeof(query->problem),
			"cannot be asked: write pg_replica.other_cluster as host=a,b,c port=..., with no space in a list");
	strlcat(conninfo, dbname == NULL ? " dbname=replication replication=true" : "", sizeof(conninfo));
	strlcat(conninfo, only_primary ? "" : " target_session_attrs=any", sizeof(conninfo));
	return pgr_query_connect(query, conninfo);
}

/* One name can stand for several servers.  Its addresses of the other family are taken for those of the same ones. */
bool
pgr_other_connect(PgrQuery *query, const PgrOtherServer *server, const char *dbname, const char *application_name,
				  bool only_primary)
{
	PgrServer next = server->at;
	bool connected = log_in(query, &next, dbname, application_name, only_primary);
	const PgrQuery first = *query;
	struct addrinfo wanted = {.ai_family = strchr(first.hung, ':') ? AF_INET6 : AF_INET, .ai_socktype = SOCK_STREAM};
	struct addrinfo *all;

	if (connected || first.hung[0] == '\0' || next.address[0] != '\0' ||
		getaddrinfo(next.host, NULL, &wanted, &all) != 0)
		return connected;
	for (const struct addrinfo *one = all; one != NULL && !connected; one = one->ai_next)
	{
		PgrQuery attempt = first;

		if (getnameinfo(one->ai_addr, one->ai_addrlen, next.address, sizeof(next.address), NULL, 0, NI_NUMERICHOST) !=
				0 ||
			strcmp(next.address, first.hung) == 0)
			continue;
		connected = log_in(&attempt, &next, dbname, application_name, only_primary);
		if (connected || query->outcome == PGR_OUTCOME_NO_ANSWER || pgr_outcome_leaves_doubt(attempt.outcome))
			*query = attempt;
	}
	freeaddrinfo(all);
	return connected;
}

/*
 * A standby that does not stream says why.  It is counted in "following" if its cluster follows another one.  A list
 * for both sites, or a name that was moved, also leads to this cluster's own nodes, which say the same.
 */
static bool
other_server_streams(const PgrQuery *patience, const PgrOtherServer *server, const char *own_cluster, int *following)
{
	PgrQuery query = {.is_over = patience->is_over};
	bool admitted = pgr_other_connect(&query, server, NULL, ADMITTED_WHILE_STREAMING, false);

	pgr_query_close(&query);
	*following += !admitted && query.follows && strcmp(query.refuser, own_cluster) != 0;
	return admitted;
}

/* A child that logs in to one server, so that the waits for several silent ones overlap. */
typedef struct Scout
{
	pid_t pid; /* 0: there is none */
	int pipe;  /* gets the problem if the server does not answer */
} Scout;

/* A postmaster with PID 1 may inherit a scout, and would take its end by a signal for a crash. */
static void
end_scout(int number)
{
	_exit(0);
}

/* The scout exits with 1 if the server may only be slow. */
static void
send_scout(Scout *scout, const PgrOtherServer *server)
{
	PgrQuery query = {.keeps_password = true};
	int limit = pgr_conninfo_limit_ms();
	pid_t parent = getpid();
	int ends[2];

	if (pipe(ends) != 0)
		return;
	if ((scout->pid = fork()) == 0)
	{
		pgr_child_begins(parent, SIGTERM);
		(void) signal(SIGTERM, end_scout);
		(void) signal(SIGINT, end_scout);
		(void) signal(SIGQUIT, end_scout);
		(void) pgr_other_connect(&query, server, PGR_DATABASE, PGR_OTHER_APPLICATION, true);
		pgr_query_close(&query);
		_exit(query.outcome == PGR_OUTCOME_NO_ANSWER && write(ends[1], query.problem, sizeof(query.problem)) > 0 &&
			  limit != pgr_conninfo_limit_ms());
	}
	close(ends[1]);
	scout->pipe = ends[0];
	if (scout->pid < 0)
		close(ends[0]);
}

/* Waits for the scout.  If its server is silent, "query" gets that as if it had tried by itself. */
static bool
scout_found_silence(const Scout *scout, PgrQuery *query)
{
	struct pollfd poller = {scout->pipe, POLLIN, 0};

	while (scout->pid > 0 && !(query->is_over != NULL && query->is_over()))
		if (poll(&poller, 1, SCOUT_STEP_MS) > 0)
		{
			query->outcome = PGR_OUTCOME_NO_ANSWER;
			return read(scout->pipe, query->problem, sizeof(query->problem)) == sizeof(query->problem);
		}
	return false;
}

/* Returns whether one of them has met a server that may only be slow. */
static bool
collect_scouts(const Scout *scouts, bool early)
{
	bool slow = false;

	for (const Scout *scout = scouts; scout < scouts + PGR_MAX_NODES; scout++)
	{
		int status = 0;

		if (scout->pid <= 0)
			continue;
		if (early)
			(void) kill(scout->pid, SIGTERM);
		(void) waitpid(scout->pid, &status, 0);
		close(scout->pipe);
		slow = slow || (WIFEXITED(status) && WEXITSTATUS(status) == 1);
	}
	return slow;
}

/* A server that starts, stops or is a standby without a primary takes no commits, and so leaves no doubt. */
static bool
find_primary(PgrQuery *query, const Scout *scouts, bool has_own_primary, PgrOtherStandbys *standbys)
{
	char doubt[sizeof(query->problem)] = "";
	char others[sizeof(query->problem)] = "";
	PgrOutcome of_all = PGR_OUTCOME_NO_ANSWER;
	PgrOtherServer server;
	int following = 0, i;

	for (i = 0; pgr_other_server(i, &server); i++)
	{
		if (!(i < PGR_MAX_NODES && scout_found_silence(&scouts[i], query)) &&
			pgr_other_connect(query, &server, PGR_DATABASE, PGR_OTHER_APPLICATION, true))
			return true;
		if (doubt[0] != '\0')
			continue;
		if (query->outcome == PGR_OUTCOME_STANDBY)
			of_all = PGR_OUTCOME_STANDBY;
		if (pgr_outcome_leaves_doubt(query->outcome))
			snprintf(doubt, sizeof(doubt), "has a server at %s that %s", server.name, query->problem);
		/* The standbys of a cluster that follows this one stream from the primary here. */
		else if (!has_own_primary && query->outcome == PGR_OUTCOME_STANDBY &&
				 other_server_streams(query, &server, standbys->own_cluster, &following))
		{
			standbys->still_stream = true;
			snprintf(doubt, sizeof(doubt),
					 "has a server at %s that still streams from a primary that is not reached from here: wait a "
					 "minute, or see that pg_replica.other_cluster lists all nodes",
					 server.name);
		}
		else
		{
			strlcat(others, others[0] != '\0' ? "; " : "", sizeof(others));
			strlcat(others, query->problem, sizeof(others));
		}
	}
	/* A node that is cut off can have missed that its cluster follows no more.  The former primary may be restarting.
	 */
	if (doubt[0] == '\0' && following > 0)
	{
		standbys->one_follows = true;
		standbys->follow = 2 * following >= i;
	}
	query->outcome = doubt[0] != '\0' ? PGR_OUTCOME_UNKNOWN : of_all;
	return pgr_fail(query->problem, sizeof(query->problem), "%s", doubt[0] != '\0' ? doubt : others);
}

bool
pgr_other_connect_to_primary(PgrQuery *query, bool at_once, bool has_own_primary, PgrOtherStandbys *standbys)
{
	Scout scouts[PGR_MAX_NODES] = {0};
	int limit = pgr_conninfo_limit_ms();
	PgrOtherServer server;
	bool found;

	for (int i = 1; at_once && i < PGR_MAX_NODES && pgr_other_server(i, &server); i++)
		send_scout(&scouts[i], &server);
	found = find_primary(query, scouts, has_own_primary, standbys);
	if (collect_scouts(scouts, found || (query->is_over != NULL && query->is_over())) &&
		limit == pgr_conninfo_limit_ms())
		pgr_conninfo_limit_was_short();
	return found;
}
