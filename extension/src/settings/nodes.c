/*
 * settings/nodes.c
 *		pg_replica.nodes: the list of the cluster's servers, and this one's
 *		place in it.
 */
#include "postgres.h"

#include <ctype.h>

#include "base/compat.h"

#include "postmaster/postmaster.h"

#include "settings/problems.h"

#define NAME_MAX_LENGTH 24 /* leaves room for _i<incarnation>_t<timeline> */

bool
pgr_is_node_name(const char *name)
{
	size_t length = strlen(name);

	if (length == 0 || length > NAME_MAX_LENGTH)
		return false;
	if (strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_") != length)
		return false;
	return name[0] >= 'a' && name[0] <= 'z';
}

#define NAME_RULE \
	"A name begins with a lower-case letter and has at most 24 lower-case letters, digits and underscores."
#define NODE_RULE                                                               \
	"Write each node as name=host:port/raftport, an IPv6 address in brackets: " \
	"n1=10.0.0.1:5432/7432,n2=[fd00::2]:5432/7432."

/* A port number at *text; moves *text behind it.  0 if there is none. */
static int
port_at(const char **text)
{
	char *end;
	long port;

	if (!isdigit((unsigned char) **text))
		return 0;
	port = strtol(*text, &end, 10);
	*text = end;
	return port >= 1 && port <= 65535 ? (int) port : 0;
}

/*
 * Copies the host at *text, without brackets, and moves *text to the
 * colon behind it.  False if it is not one.
 */
static bool
host_at(const char **text, char *host, size_t size)
{
	const char *begin = *text;
	size_t length;

	if (*begin == '[')
	{
		begin++;
		length = strspn(begin, "0123456789abcdefABCDEF:.%abcdefghijklmnopqrstuvwxyz");
		if (begin[length] != ']' || memchr(begin, ':', length) == NULL)
			return false;
		*text = begin + length + 1;
	}
	else
	{
		length = strspn(begin, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_");
		*text = begin + length;
	}
	if (length == 0 || length >= size || **text != ':')
		return false;
	memcpy(host, begin, length);
	host[length] = '\0';
	return true;
}

bool
pgr_nodes_is_host(const char *host)
{
	char text[PGR_HOST_SIZE + 4];
	char copy[PGR_HOST_SIZE];
	const char *at = text;

	snprintf(text, sizeof(text), strchr(host, ':') != NULL ? "[%s]:" : "%s:", host);
	return host_at(&at, copy, sizeof(copy)) && at[1] == '\0';
}

static bool
parse_node(const char *text, PgrNode *node)
{
	const char *equals = strchr(text, '=');

	if (equals == NULL || (size_t) (equals - text) >= sizeof(node->name))
		return false;
	memset(node, 0, sizeof(*node));
	memcpy(node->name, text, equals - text);

	text = equals + 1;
	if (!host_at(&text, node->host, sizeof(node->host)))
		return false;
	text++;
	node->port = port_at(&text);
	if (node->port == 0 || *text++ != '/')
		return false;
	node->raft_port = port_at(&text);
	return node->raft_port != 0 && *text == '\0';
}

/* The next entry of the list without the space around it; false: there is none. */
static bool
next_item(const char **at, char *item, size_t size, bool *fits)
{
	/* An empty entry is none: templates write ", " behind the last one, too. */
	const char *begin = *at + strspn(*at, ", \t\r\n");
	size_t length = strcspn(begin, ",");

	if (*begin == '\0')
		return false;
	*at = begin + length;
	while (length > 0 && isspace((unsigned char) begin[length - 1]))
		length--;
	*fits = length < size;
	strlcpy(item, begin, Min(size, length + 1));
	return true;
}

static void
parse_nodes(PgrProblems *problems, PgrConfig *config)
{
	const char *at = pgr_nodes;
	char item[PGR_NAME_SIZE + PGR_HOST_SIZE + 32];
	bool fits;

	config->n_nodes = 0;
	while (next_item(&at, item, sizeof(item), &fits))
	{
		PgrNode node;

		if (!fits || !parse_node(item, &node))
			pgr_problem_add(problems, true, "pg_replica.nodes", item, NODE_RULE, "an entry cannot be understood");
		else if (!pgr_is_node_name(node.name))
			pgr_problem_add(problems, true, "pg_replica.nodes", item, NAME_RULE, "\"%s\" is not a node name",
							node.name);
		else if (config->n_nodes == PGR_MAX_NODES)
			pgr_problem_add(problems, true, "pg_replica.nodes", item,
							"Remove nodes from the list; clusters have 3 or 5.", "there are more than %d nodes",
							PGR_MAX_NODES);
		else
			config->nodes[config->n_nodes++] = node;
	}
}

int
pgr_nodes_parse(const char *text, PgrNode *nodes, int max)
{
	char item[PGR_NAME_SIZE + PGR_HOST_SIZE + 32];
	bool fits;
	int n = 0;

	while (n < max && next_item(&text, item, sizeof(item), &fits))
		if (fits && parse_node(item, &nodes[n]) && pgr_is_node_name(nodes[n].name))
			n++;
	return n;
}

static void
check_pair(PgrProblems *problems, const PgrNode *one, const PgrNode *other)
{
	if (strcmp(one->name, other->name) == 0)
		pgr_problem_add(problems, true, "pg_replica.nodes", one->name, "Give each node a name of its own.",
						"two nodes have the same name");
	if (strcmp(one->host, other->host) != 0)
		return;
	if (one->raft_port == other->raft_port || one->raft_port == other->port || one->port == other->raft_port ||
		one->port == other->port)
		pgr_problem_add(problems, true, "pg_replica.nodes", one->host,
						"Give each node on one host a Postgres port and a Raft port of its own.",
						"nodes \"%s\" and \"%s\" share a port of one host", one->name, other->name);
}

bool
pgr_nodes_is_loopback(const char *addresses)
{
	static const char between[] = ", ";

	for (addresses += strspn(addresses, between); *addresses != '\0'; addresses += strspn(addresses, between))
	{
		size_t length = strcspn(addresses, between);

		if (strncmp(addresses, "127.", 4) != 0 && !(length == 3 && strncmp(addresses, "::1", length) == 0) &&
			!(length == 9 && pg_strncasecmp(addresses, "localhost", length) == 0))
			return false;
		addresses += length;
	}
	return true;
}

static void
check_nodes(PgrProblems *problems, PgrConfig *config)
{
	config->self = -1;
	config->listen_port = pgr_port;
	for (int i = 0; i < config->n_nodes; i++)
	{
		PgrNode *node = &config->nodes[i];

		if (node->port == node->raft_port)
			pgr_problem_add(problems, true, "pg_replica.nodes", node->name,
							"Use another port for Raft, such as the Postgres port plus 2000.",
							"the node's Postgres port and Raft port are the same");
		for (int j = 0; j < i; j++)
			check_pair(problems, &config->nodes[j], node);
		if (strcmp(node->name, pgr_node_name) == 0 && config->self < 0)
			config->self = i;
	}

	if (pgr_nodes[strspn(pgr_nodes, ", \t\r\n")] == '\0')
		pgr_problem_add(problems, true, "pg_replica.nodes", "", NODE_RULE, "it is not set");
	if (pgr_node_name[0] == '\0')
		pgr_problem_add(problems, true, "pg_replica.node_name", "",
						"Set it to the name that this server has in pg_replica.nodes.", "it is not set");
	else if (!pgr_is_node_name(pgr_node_name))
		pgr_problem_add(problems, true, "pg_replica.node_name", pgr_node_name, NAME_RULE, "it is not a node name");
	else if (config->self < 0 && pgr_nodes[0] != '\0')
		pgr_problem_add(problems, true, "pg_replica.node_name", pgr_node_name,
						"Use one of the names there, or add this server to the list on every node.",
						"pg_replica.nodes has no node of this name");

	if (config->n_nodes == 2)
		pgr_problem_add(problems, false, "pg_replica.nodes", pgr_nodes,
						"Add a third node: of two, neither is a majority when the other is lost.",
						"with two nodes there is no automatic failover");
}

/* How the list names this server, against what the server is. */
static void
check_self(PgrProblems *problems, PgrConfig *config)
{
	PgrNode *self = &config->nodes[config->self];
	bool remote = false;

	for (int i = 0; i < config->n_nodes; i++)
		if (!pgr_nodes_is_loopback(config->nodes[i].host))
			remote = true;

	if (config->listen_port == 0)
		config->listen_port = self->raft_port;
	if (self->port != PostPortNumber)
		pgr_problem_add(problems, false, "pg_replica.nodes", self->name,
						"Ignore this if the port is translated on the way; otherwise correct the list or \"port\".",
						"the list says Postgres port %d, this server listens on %d", self->port, PostPortNumber);
	if (remote && ListenAddresses != NULL && pgr_nodes_is_loopback(ListenAddresses))
		pgr_problem_add(problems, false, "listen_addresses", ListenAddresses,
						"Set listen_addresses to '*' or to this host's addresses.",
						"other nodes cannot connect to this server, but pg_replica.nodes names other hosts");
}

void
pgr_nodes_configure(PgrProblems *problems, PgrConfig *config)
{
	parse_nodes(problems, config);
	check_nodes(problems, config);
	if (config->self >= 0)
		check_self(problems, config);
}
