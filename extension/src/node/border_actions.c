/*
 * node/border_actions.c
 *		Reads the actions of docs/internals/border.md.
 */
#include "postgres.h"

#include "node/border.h"

static void
take_wishes(PgrReader *from, PgrAction *action)
{
	int32 count = pgr_take_count(from, 13);

	if (count > PGR_SLOT_WISHES)
		from->bad = true;
	for (int i = 0; i < count && !from->bad; i++)
	{
		pgr_take_str(from, action->wishes[i].name, PGR_NAME_SIZE);
		action->wishes[i].restart_lsn = (XLogRecPtr) pgr_take_i64(from);
		action->wishes[i].keeps_old = false;
		action->wishes[i].votes = pgr_take_bool(from);
	}
	action->n_wishes = count;
}

/* An address comes from another node; the file of them takes no other bytes than addresses are made of. */
static void
take_nodes(PgrReader *from, PgrAction *action)
{
	int32 count = pgr_take_count(from, 16);

	action->n_nodes = 0;
	for (int i = 0; i < count && !from->bad; i++)
	{
		PgrNode node;

		memset(&node, 0, sizeof(node));
		pgr_take_str(from, node.name, sizeof(node.name));
		pgr_take_text(from, node.host, sizeof(node.host));
		node.port = pgr_take_u32(from);
		node.raft_port = pgr_take_u32(from);
		if (pgr_is_node_name(node.name) && pgr_nodes_is_host(node.host) && action->n_nodes < PGR_MAX_NODES)
			action->nodes[action->n_nodes++] = node;
	}
}

static void
take_names(PgrReader *from, PgrAction *action)
{
	int32 count = pgr_take_count(from, 4);

	if (count > PGR_ACTION_NAMES_MAX)
		from->bad = true;
	for (int i = 0; i < count && !from->bad; i++)
		pgr_take_str(from, action->names[i], PGR_NAME_SIZE);
	action->n_names = count;
}

static void
skip_strings(PgrReader *from)
{
	int32 count = pgr_take_count(from, 4);
	int32 length;

	for (int i = 0; i < count && !from->bad; i++)
		(void) pgr_take_bytes(from, &length);
}

/* The tables stay as they are: the sessions that show them take them apart. */
static void
take_tables(PgrReader *from, PgrAction *action)
{
	int32 start = from->at;
	int32 tables = pgr_take_count(from, 12);

	for (int i = 0; i < tables && !from->bad; i++)
	{
		int32 length;
		int32 rows;

		(void) pgr_take_bytes(from, &length);
		skip_strings(from);
		rows = pgr_take_count(from, 4);
		for (int k = 0; k < rows && !from->bad; k++)
			skip_strings(from);
	}
	action->content = from->data + start;
	action->length = from->at - start;
}

static uint8
take_within(PgrReader *from, uint8 least, uint8 most)
{
	uint8 value = pgr_take_u8(from);

	if (value < least || value > most)
		from->bad = true;
	return value;
}

/*
 * The kinds of fields in PGR_ACTIONS.  A text for people is cut to the space for it; a setting that was cut would be
 * another one.
 */
#define U8(member, least, most) action->member = take_within(from, least, most);
#define U32(member) action->member = pgr_take_u32(from);
#define I64(member) action->member = pgr_take_i64(from);
#define BOOL(member) action->member = pgr_take_bool(from);
#define STR(member) pgr_take_str(from, action->member, sizeof(action->member));
#define SYNC_SETTING(member) pgr_take_str(from, action->member, PGR_SYNC_TEXT_SIZE);
#define TEXT(member) pgr_take_text(from, action->member, sizeof(action->member));
#define CONTENT action->content = pgr_take_bytes(from, &action->length);
#define WISHES take_wishes(from, action);
#define NODES take_nodes(from, action);
#define NAMES take_names(from, action);
#define TABLES take_tables(from, action);

bool
pgr_action_read(PgrReader *from, PgrAction *action)
{
	action->tag = (PgrActionTag) pgr_take_u8(from);
	switch (action->tag)
	{
#define READ(number, name, fields) \
	case PGR_ACTION_##name:        \
		fields break;
		PGR_ACTIONS(READ)
		default:
			from->bad = true;
			break;
	}
	return !from->bad;
}
