/*
 * peers/address_file.c
 *		Where the nodes can be reached, without asking a name server.
 *
 * A child of the assistant resolves names.  It keeps its last findings in
 * the state directory, so that a node that starts while the name server is
 * down still finds the others: name resolution never decides who is primary.
 */
#include "postgres.h"

#include <netdb.h>

#include "peers/addresses.h"
#include "peers/connections.h"
#include "settings/settings.h"
#include "state/findings.h"
#include "state/state_directory.h"

#define TELL_EVERY_MS 60000

typedef struct Known
{
	PgrAddress addresses[PGR_ADDRESSES_PER_NODE];
	int n;
	char host[PGR_HOST_SIZE]; /* that this is about */
	bool numeric;			  /* the host is an address, so there is nothing to refresh */
} Known;

/* This process's copy of the addresses. */
static Known known[PGR_MAX_NODES];

bool
pgr_address_text(const PgrAddress *address, char *text, size_t size)
{
	return getnameinfo((const struct sockaddr *) &address->address, address->length, text, size, NULL, 0,
					   NI_NUMERICHOST) == 0;
}

static bool
is_numeric(int node)
{
	PgrAddress address;

	if (strcmp(known[node].host, pgr_config.nodes[node].host) != 0)
	{
		memset(&known[node], 0, sizeof(known[node]));
		strlcpy(known[node].host, pgr_config.nodes[node].host, PGR_HOST_SIZE);
		known[node].numeric = pgr_socket_numeric(pgr_config.nodes[node].host, &address);
		if (known[node].numeric)
		{
			known[node].addresses[0] = address;
			known[node].n = 1;
		}
	}
	return known[node].numeric;
}

/* One line of the file: node, its host as configured, one address. */
static void
recall_line(const char *line, PgrResolved *found)
{
	char name[PGR_NAME_SIZE];
	char host[PGR_HOST_SIZE];
	char text[PGR_ADDRESS_TEXT_SIZE];

	if (sscanf(line, "%63s %255s %63s", name, host, text) != 3)
		return;
	for (int i = 0; i < pgr_config.n_nodes; i++)
	{
		if (strcmp(pgr_config.nodes[i].name, name) != 0 || strcmp(pgr_config.nodes[i].host, host) != 0 ||
			found[i].count == PGR_ADDRESSES_PER_NODE)
			continue;
		if (pgr_socket_numeric(text, &found[i].addresses[found[i].count]))
			found[i].count++;
	}
}

void
pgr_addresses_recall(void)
{
	static PgrResolved found[PGR_MAX_NODES];
	char problem[256];
	bool missing;
	int32 length;
	char *rest;
	char *line;
	uint8 *content = pgr_state_directory_read(PGR_STORE_ADDRESSES, &length, &missing, problem, sizeof(problem));

	/* Losing this file costs a look-up, so its damage is nobody's business. */
	if (content == NULL)
		return;
	memset(found, 0, sizeof(found));
	rest = (char *) content;
	while ((line = strsep(&rest, "\n")) != NULL)
		recall_line(line, found);
	free(content);
	for (int i = 0; i < pgr_config.n_nodes; i++)
	{
		strlcpy(found[i].host, pgr_config.nodes[i].host, PGR_HOST_SIZE);
		pgr_addresses_remember(i, &found[i]);
		if (is_numeric(i))
			continue;
		known[i].n = found[i].count;
		memcpy(known[i].addresses, found[i].addresses, sizeof(found[i].addresses));
	}
}

/* Name servers list them in turns, so their order says nothing. */
static bool
has_all(const Known *before, const PgrAddress *found, int n)
{
	for (int i = 0; i < n; i++)
	{
		bool has = false;

		for (int k = 0; k < before->n && !has; k++)
			has = before->addresses[k].length == found[i].length &&
				  memcmp(&before->addresses[k].address, &found[i].address, found[i].length) == 0;
		if (!has)
			return false;
	}
	return true;
}

/* Takes over what was found since this process looked last; was there anything new? */
static bool
look_again(void)
{
	bool changed = false;

	for (int i = 0; i < pgr_config.n_nodes; i++)
	{
		PgrAddress found[PGR_ADDRESSES_PER_NODE];
		int n;

		if (i == pgr_config.self || is_numeric(i))
			continue;
		n = pgr_addresses_of(i, found, PGR_ADDRESSES_PER_NODE);
		if (n == 0)
			continue;
		changed = changed || n != known[i].n || !has_all(&known[i], found, n);
		memcpy(known[i].addresses, found, n * sizeof(PgrAddress));
		known[i].n = n;
	}
	return changed;
}

static bool
save(void)
{
	static char content[PGR_MAX_NODES * PGR_ADDRESSES_PER_NODE * (PGR_NAME_SIZE + PGR_HOST_SIZE + 64)];
	size_t length = 0;
	char problem[256];

	for (int i = 0; i < pgr_config.n_nodes; i++)
	{
		for (int k = 0; k < known[i].n; k++)
		{
			char text[PGR_ADDRESS_TEXT_SIZE];

			if (pgr_address_text(&known[i].addresses[k], text, sizeof(text)))
				length += snprintf(content + length, sizeof(content) - length, "%s %s %s\n", pgr_config.nodes[i].name,
								   pgr_config.nodes[i].host, text);
		}
	}
	return pgr_state_directory_replace(PGR_STORE_ADDRESSES, content, (int32) length, problem, sizeof(problem));
}

/* A failed write is repeated at the next call.  Losing the file costs only a look-up. */
void
pgr_addresses_keep(void)
{
	static bool unsaved = false;

	unsaved = look_again() || unsaved;
	if (unsaved)
		unsaved = !save();
}

/* The first node whose host could not be looked up, in words; empty: there is none. */
static void
describe_failure(char *text, size_t size)
{
	text[0] = '\0';
	for (int i = 0; i < pgr_config.n_nodes && text[0] == '\0'; i++)
	{
		int error = i == pgr_config.self ? 0 : pgr_addresses_lookup_error(i);

		if (error != 0)
			snprintf(text, size, "host \"%s\" of node \"%s\" cannot be looked up: %s%s", pgr_config.nodes[i].host,
					 pgr_config.nodes[i].name, gai_strerror(error),
					 known[i].n > 0 ? "; the addresses found last are used" : "");
	}
}

/* The log has it once for each cause, and not more often than once a minute. */
static void
tell_of_failure(int64 now)
{
	static char told[PGR_FINDING_SIZE] = "";
	static int64 told_ms = 0;
	char text[PGR_FINDING_SIZE];

	describe_failure(text, sizeof(text));
	pgr_finding_set(PGR_FINDING_NAMES, text);
	if (told_ms != 0 && now - told_ms < TELL_EVERY_MS)
		return;
	if (text[0] != '\0' && strcmp(text, told) != 0)
	{
		ereport(LOG, (errmsg("pg_replica: %s", text)));
		told_ms = now;
	}
	strlcpy(told, text, sizeof(told));
}

void
pgr_addresses_refresh(int64 now)
{
	(void) look_again();
	for (int i = 0; i < pgr_config.n_nodes; i++)
		if (i != pgr_config.self)
			pgr_connections_set_addresses(i, known[i].addresses, known[i].n);
	tell_of_failure(now);
}
