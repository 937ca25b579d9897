/*
 * install/node_list.c
 *		The servers of a cluster as an operator writes them: db1, db2, db3.
 *
 * Lists come out of mails, tables and editors of other systems, so blanks,
 * line ends, capitals and a byte order mark are no mistakes.
 */
#include "postgres.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/compat.h"

#include "postmaster/postmaster.h"

#include "base/text.h"
#include "install/installation.h"
#include "settings/problems.h"

#define POSTGRES_PORT 5432
#define RAFT_PORT_DISTANCE 2000

#define LIST_HINT                                                                                           \
	"Name each server once, by a host name or as name=address: db1, db2, db3 or n1=10.0.0.1, n2=10.0.0.2, " \
	"n3=10.0.0.3."

/* Small letters, one blank for all that separates, none around "=". */
static char *
plain_text(const char *list)
{
	char *out = palloc(strlen(list) + 1);
	char *to = out;

	for (const char *at = list; *at != '\0'; at++)
	{
		unsigned char c = *at;

		if (strncmp(at, "\xEF\xBB\xBF", 3) == 0 || strncmp(at, "\xE2\x80\x8B", 3) == 0)
			at += 2; /* byte order mark, blank without width */
		else if (strncmp(at, "\xC2\xA0", 2) == 0 || strncmp(at, "\xE2\x80\xAF", 3) == 0 || isspace(c) || c == ',' ||
				 c == ';')
		{
			at += c == 0xC2 ? 1 : c == 0xE2 ? 2 : 0; /* blanks where no line may end */
			if (to > out && to[-1] != ' ' && to[-1] != '=')
				*to++ = ' ';
		}
		else
		{
			if (c == '=' && to > out && to[-1] == ' ')
				to--;
			*to++ = pg_ascii_tolower(c);
		}
	}
	while (to > out && to[-1] == ' ')
		to--;
	*to = '\0';
	return out;
}

static bool
is_address(const char *host)
{
	struct in6_addr any;

	return inet_pton(AF_INET, host, &any) == 1 || inet_pton(AF_INET6, host, &any) == 1;
}

/* A name server writes the end of a whole name so, and a sentence ends so. */
static void
drop_last_dot(char *host)
{
	size_t length = strlen(host);

	if (length > 1 && host[length - 1] == '.')
		host[length - 1] = '\0';
}

/* The host's first label, which is the node's name if none was written. */
static char *
name_of_host(const char *host)
{
	char *name = pnstrdup(host, strcspn(host, "."));

	for (char *at = name; *at != '\0'; at++)
		if (*at == '-')
			*at = '_';
	return name;
}

typedef struct Entry
{
	char *name;
	char *shortest;
	char *whole; /* as pg_replica.nodes has it */
} Entry;

/*
 * [name=]host[:port[/raftport]].  The parser of pg_replica.nodes finds mistakes in host and ports
 * later.
 */
static Entry
read_entry(char *entry)
{
	char *equals = strchr(entry, '=');
	char *host = equals == NULL ? entry : equals + 1;
	char *ports;
	char *name;
	char *raft;
	int port = POSTGRES_PORT;
	bool is_named;

	/* an IPv6 address without its brackets has no port */
	if (host[0] != '[' && is_address(host) && strchr(host, ':') != NULL)
		host = psprintf("[%s]", host);
	ports = strchr(host[0] == '[' ? host + strcspn(host, "]") : host, ':');
	if (ports != NULL)
		*ports++ = '\0';
	drop_last_dot(host);
	if (equals != NULL)
		name = pnstrdup(entry, equals - entry);
	else if (host[0] == '[' || is_address(host))
		ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE), errmsg("the server at %s has no name", host),
						errhint("Write a name before it: n1=%s.", host)));
	else
		name = name_of_host(host);
	if (equals == NULL && pgr_nodes_is_host(host) && !pgr_is_node_name(name))
		ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE), errmsg("host name \"%s\" gives no node name", host),
						errdetail("A node name begins with a letter and has at most 24 characters."),
						errhint("Write a name before it: n1=%s.", host)));

	if (ports != NULL)
		port = atoi(ports);
	raft = ports == NULL ? NULL : strchr(ports, '/');
	is_named = equals != NULL && strcmp(name, name_of_host(host)) != 0;
	if (ports == NULL)
		ports = psprintf("%d", port);
	return (Entry){
		.name = name,
		.shortest = psprintf("%s%s%s%s%s", is_named ? name : "", is_named ? "=" : "", host,
							 port != POSTGRES_PORT || raft != NULL ? ":" : "",
							 port != POSTGRES_PORT || raft != NULL ? ports : ""),
		.whole =
			psprintf("%s=%s:%s%s", name, host, ports,
					 raft != NULL ? ""
								  : psprintf("/%d", port + RAFT_PORT_DISTANCE <= 65535 ? port + RAFT_PORT_DISTANCE
																					   : port - RAFT_PORT_DISTANCE)),
	};
}

static int
compare_names(const void *a, const void *b)
{
	return strcmp(((const Entry *) a)->name, ((const Entry *) b)->name);
}

/* Nodes that found a cluster must have the same list, and operators write it in any order. */
static int
read_list(PgrInstallation *it, const char *list)
{
	char *rest = plain_text(list);
	Entry entries[PGR_MAX_NODES];
	StringInfoData shortest;
	StringInfoData nodes;
	char *entry;
	int n = 0;

	while ((entry = strsep(&rest, " ")) != NULL)
		if (entry[0] != '\0' && n == PGR_MAX_NODES)
			ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE),
							errmsg("the list of servers cannot be used: it has more than %d", PGR_MAX_NODES)));
		else if (entry[0] != '\0')
			entries[n++] = read_entry(entry);
	qsort(entries, n, sizeof(Entry), compare_names);
	initStringInfo(&shortest);
	initStringInfo(&nodes);
	for (int i = 0; i < n; i++)
	{
		appendStringInfo(&shortest, "%s%s", i > 0 ? ", " : "", entries[i].shortest);
		appendStringInfo(&nodes, "%s%s", i > 0 ? "," : "", entries[i].whole);
	}
	it->list = shortest.data;
	it->nodes = nodes.data;
	return n;
}

/* Does the host's name lead to an address of this machine? */
static bool
is_local(const char *host)
{
	struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
	struct addrinfo *found = NULL;
	struct ifaddrs *own = NULL;
	bool local = false;

	if (getaddrinfo(host, NULL, &hints, &found) != 0 || getifaddrs(&own) != 0)
		own = NULL;
	for (struct addrinfo *at = found; at != NULL; at = at->ai_next)
		for (struct ifaddrs *here = own; here != NULL; here = here->ifa_next)
		{
			if (here->ifa_addr == NULL || here->ifa_addr->sa_family != at->ai_family)
				continue;
			if (at->ai_family == AF_INET)
				local = local || ((struct sockaddr_in *) here->ifa_addr)->sin_addr.s_addr ==
									 ((struct sockaddr_in *) at->ai_addr)->sin_addr.s_addr;
			else if (at->ai_family == AF_INET6)
				local =
					local || memcmp(&((struct sockaddr_in6 *) here->ifa_addr)->sin6_addr,
									&((struct sockaddr_in6 *) at->ai_addr)->sin6_addr, sizeof(struct in6_addr)) == 0;
		}
	if (own != NULL)
		freeifaddrs(own);
	if (found != NULL)
		freeaddrinfo(found);
	return local;
}

/* "'a', 'b' or 'c'" */
static char *
all_names(const PgrConfig *config)
{
	char *names = "";

	for (int i = 0; i < config->n_nodes; i++)
		names = psprintf("%s%s'%s'", names,
						 i == 0					   ? ""
						 : i < config->n_nodes - 1 ? ", "
												   : " or ",
						 config->nodes[i].name);
	return names;
}

/* An operator names a node as the list does: by its name, or by the host from which it has that. */
static const char *
name_meant(const PgrConfig *config, char *given)
{
	drop_last_dot(given);
	for (int i = 0; i < config->n_nodes; i++)
		if (strcmp(config->nodes[i].name, name_of_host(given)) == 0)
			return config->nodes[i].name;
	return given;
}

/* Its name: that of the host, or the one whose address and port are this server's. */
static const char *
own_name(const PgrConfig *config)
{
	char host[PGR_HOST_SIZE] = "";
	const char *found = NULL;
	char *name;

	(void) gethostname(host, sizeof(host) - 1);
	name = name_of_host(plain_text(host));
	for (int i = 0; i < config->n_nodes; i++)
		if (strcmp(config->nodes[i].name, name) == 0)
			return config->nodes[i].name;
	for (int i = 0; i < config->n_nodes; i++)
	{
		if (config->nodes[i].port != PostPortNumber || !is_local(config->nodes[i].host))
			continue;
		if (found != NULL)
			return NULL;
		found = config->nodes[i].name;
	}
	if (found == NULL)
		ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE),
						errmsg("this server is not in the list: its host name is \"%s\", its port is %d", host,
							   PostPortNumber),
						errhint("Add it to the list. If it is there by another name, name it: node_name => %s.",
								all_names(config))));
	return found;
}

/*
 * The list is looked at as pg_replica.nodes is, which must have what it says
 * there at the next start.  Without a name the list alone is; what is said of
 * this server's settings besides may be mended by then.
 */
static void
examine(PgrInstallation *it, const char *name)
{
	PgrProblems *problems = palloc0(sizeof(PgrProblems));
	const PgrProblem *found = problems->all;
	char *nodes = pgr_nodes;
	char *node_name = pgr_node_name;

	pgr_nodes = it->nodes;
	pgr_node_name = unconstify(char *, name);
	pgr_nodes_configure(problems, &it->config);
	pgr_nodes = nodes;
	pgr_node_name = node_name;
	for (int i = 0; i < problems->n; i++)
		if (found[i].fatal && strcmp(found[i].setting, "pg_replica.node_name") != 0)
			ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE),
							errmsg("the list of servers cannot be used: %s", found[i].problem),
							found[i].value[0] != '\0' ? errdetail("The value is \"%s\".", found[i].value) : 0,
							errhint("%s", found[i].fix)));
	for (int i = 0; i < problems->n && name[0] == '\0'; i++)
		if (!found[i].fatal)
			ereport(WARNING, (errmsg("%s", found[i].problem), errhint("%s", found[i].fix)));
}

uint32
pgr_install_list_number(const PgrConfig *config)
{
	StringInfoData text;

	initStringInfo(&text);
	for (int i = 0; i < config->n_nodes; i++)
		appendStringInfo(&text, "%s=%s:%d/%d,", config->nodes[i].name, config->nodes[i].host, config->nodes[i].port,
						 config->nodes[i].raft_port);
	return Max(pgr_text_checksum(text.data, text.len), 1);
}

void
pgr_install_nodes(PgrInstallation *it, const char *list, const char *name)
{
	int servers = read_list(it, list);

	if (servers < 2)
		ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE),
						errmsg("a cluster needs three servers, and the list has %d", servers), errhint(LIST_HINT)));
	examine(it, "");

	name = name != NULL ? pstrdup(name_meant(&it->config, plain_text(name))) : own_name(&it->config);
	if (name != NULL)
		examine(it, name);
	if (name == NULL || it->config.self < 0)
		ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE),
						name == NULL ? errmsg("more than one server in the list may be this one")
									 : errmsg("there is no \"%s\" in the list of servers", name),
						errhint("Say which one this server is: node_name => %s.", all_names(&it->config))));
	if (it->config.nodes[it->config.self].port != PostPortNumber)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("the list says that \"%s\", which is this server, listens on port %d, but its port is %d",
						it->config.nodes[it->config.self].name, it->config.nodes[it->config.self].port, PostPortNumber),
				 errhint("Write the port into the list, on every server: %s:%d.",
						 it->config.nodes[it->config.self].host, PostPortNumber)));
}
