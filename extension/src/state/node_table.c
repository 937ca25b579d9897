/*
 * state/node_table.c
 *		Where the nodes are, in shared memory and in the state directory.
 */
#include "postgres.h"

#include "base/shared_text.h"
#include "state/node_table.h"
#include "state/shared_memory.h"
#include "state/state_directory.h"

/* The setting and the table. */
#define TEXT_SIZE (2 * PGR_MAX_NODES * (PGR_NAME_SIZE + PGR_HOST_SIZE + 32))

typedef struct NodeTable
{
	pg_atomic_uint32 version;
	bool is_of_core; /* said by the core, in this start or an earlier one */
	int n_nodes;
	PgrNode nodes[PGR_MAX_NODES];
} NodeTable;

static NodeTable *table = NULL;

/* The version of the table that this process has copied. */
static uint32 seen = 0;

static void
publish(bool is_of_core)
{
	pgr_shared_text_begin(&table->version);
	table->is_of_core = is_of_core;
	table->n_nodes = pgr_config.n_nodes;
	memcpy(table->nodes, pgr_config.nodes, sizeof(table->nodes));
	pgr_shared_text_end(&table->version);
	seen = pg_atomic_read_u32(&table->version);
}

void
pgr_nodes_init(void)
{
	table = pgr_shared_part(sizeof(NodeTable));
	publish(false);
}

void
pgr_nodes_refresh(void)
{
	static NodeTable copy;
	uint32 version;

	if (table == NULL || (version = pg_atomic_read_u32(&table->version)) == seen ||
		!pgr_shared_text_copy(&table->version, &copy, table, sizeof(copy)))
		return;
	/* A change right after the copy is taken over the next time. */
	seen = version;
	pgr_config.n_nodes = copy.n_nodes;
	memcpy(pgr_config.nodes, copy.nodes, sizeof(copy.nodes));
}

static int
find(const char *name)
{
	for (int i = 0; i < pgr_config.n_nodes; i++)
		if (strcmp(pgr_config.nodes[i].name, name) == 0)
			return i;
	return -1;
}

int
pgr_node_number(const char *name)
{
	pgr_nodes_refresh();
	return name[0] != '\0' ? find(name) : -1;
}

int
pgr_node_count(void)
{
	int count = 0;

	pgr_nodes_refresh();
	for (int i = 0; i < pgr_config.n_nodes; i++)
		count += pgr_config.nodes[i].name[0] != '\0';
	return count;
}

/* This node is where its own settings say. */
static void
put(const PgrNode *node)
{
	int place = find(node->name);

	if (place < 0)
		place = find("");
	if (place < 0 && pgr_config.n_nodes < PGR_MAX_NODES)
		place = pgr_config.n_nodes++;
	if (place >= 0 && place != pgr_config.self)
		pgr_config.nodes[place] = *node;
}

static bool
is_among(const char *name, const PgrNode *nodes, int n)
{
	for (int i = 0; i < n; i++)
		if (strcmp(nodes[i].name, name) == 0)
			return true;
	return false;
}

void
pgr_nodes_set(const PgrNode *nodes, int n)
{
	for (int i = 0; i < pgr_config.n_nodes; i++)
		if (i != pgr_config.self && !is_among(pgr_config.nodes[i].name, nodes, n))
			memset(&pgr_config.nodes[i], 0, sizeof(PgrNode));
	for (int i = 0; i < n; i++)
		put(&nodes[i]);
	publish(true);
}

/* The setting as it is now, then the nodes in its format. */
static void
describe(char *text, size_t size)
{
	size_t length = snprintf(text, size, "%s\n", pgr_nodes);
	const char *comma = "";

	for (int i = 0; i < pgr_config.n_nodes && length < size; i++)
	{
		const PgrNode *node = &pgr_config.nodes[i];
		bool colons = strchr(node->host, ':') != NULL;

		if (node->name[0] == '\0')
			continue;
		length += snprintf(text + length, size - length, "%s%s=%s%s%s:%d/%d", comma, node->name, colons ? "[" : "",
						   node->host, colons ? "]" : "", node->port, node->raft_port);
		comma = ",";
	}
}

/* The content of the file, or NULL. */
static char *
read_file(void)
{
	char problem[256];
	bool missing;
	int32 length;

	return (char *) pgr_state_directory_read(PGR_STORE_NODES, &length, &missing, problem, sizeof(problem));
}

void
pgr_nodes_keep(void)
{
	static char kept[TEXT_SIZE];
	static char text[TEXT_SIZE];
	char problem[256];
	char *content;

	pgr_nodes_refresh();
	if (table == NULL || !table->is_of_core)
		return;
	describe(text, sizeof(text));
	if (kept[0] == '\0' && (content = read_file()) != NULL)
	{
		strlcpy(kept, content, sizeof(kept));
		free(content);
	}
	if (strcmp(text, kept) != 0 &&
		pgr_state_directory_replace(PGR_STORE_NODES, text, strlen(text), problem, sizeof(problem)))
		strlcpy(kept, text, sizeof(kept));
}

/*
 * An address that an operator has written since then counts.  An unchanged setting may be older than
 * the address that the node itself has told.
 */
void
pgr_nodes_recall(void)
{
	static PgrNode nodes[PGR_MAX_NODES];
	char *content = read_file();
	char *list;

	/* A lost file costs only a moment, since each node tells its address when it connects. */
	if (content == NULL)
		return;
	list = strchr(content, '\n');
	if (list != NULL)
	{
		int n = pgr_nodes_parse(list + 1, nodes, PGR_MAX_NODES);
		bool same;

		*list = '\0';
		same = strcmp(content, pgr_nodes) == 0;
		for (int i = 0; i < n; i++)
			if (same || find(nodes[i].name) < 0)
				put(&nodes[i]);
		publish(true);
	}
	free(content);
}
