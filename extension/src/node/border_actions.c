/*
 * node/border_actions.c
 *		Reads the actions of docs/internals/border.md.
 */
#include "postgres.h"

#include "node/border.h"

static int
take_slots(PgrReader *from, PgrSlotWish *slots)
{
	int32 count = pgr_take_count(from, 13);

	if (count > PGR_SLOT_WISHES)
		from->bad = true;
	for (int i = 0; i < count && !from->bad; i++)
	{
		pgr_take_str(from, slots[i].name, PGR_NAME_SIZE);
		slots[i].restart_lsn = (XLogRecPtr) pgr_take_i64(from);
		slots[i].keeps_old = false;
		slots[i].votes = pgr_take_bool(from);
	}
	return count;
}

/* Addresses come from other nodes and are written to a file, so one with odd characters is left out. */
static int
take_nodes(PgrReader *from, PgrNode *nodes)
{
	int32 count = pgr_take_count(from, 16);
	int n = 0;

	for (int i = 0; i < count && !from->bad; i++)
	{
		PgrNode node = {0};

		pgr_take_str(from, node.name, sizeof(node.name));
		pgr_take_text(from, node.host, sizeof(node.host));
		node.port = pgr_take_u32(from);
		node.raft_port = pgr_take_u32(from);
		if (pgr_is_node_name(node.name) && pgr_nodes_is_host(node.host) && n < PGR_MAX_NODES)
			nodes[n++] = node;
	}
	return n;
}

static int
take_names(PgrReader *from, char names[][PGR_NAME_SIZE])
{
	int32 count = pgr_take_count(from, 4);

	if (count > PGR_NAMES_MAX)
		from->bad = true;
	for (int i = 0; i < count && !from->bad; i++)
		pgr_take_str(from, names[i], PGR_NAME_SIZE);
	return count;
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
static const uint8 *
take_tables(PgrReader *from, int32 *total)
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
	*total = from->at - start;
	return from->data + start;
}

static uint8
take_within(PgrReader *from, uint8 least, uint8 most)
{
	uint8 value = pgr_take_u8(from);

	if (value < least || value > most)
		from->bad = true;
	return value;
}

static void
take_archive_order(PgrReader *from, PgrArchiveOrder *order)
{
	order->primary = pgr_take_u32(from);
	order->note.timeline = pgr_take_u32(from);
	order->note.from = pgr_take_i64(from);
	order->note.to = pgr_take_i64(from);
	order->note.ahead = pgr_take_i64(from);
	order->note.backup = pgr_take_i64(from);
	order->own = pgr_take_bool(from);
	order->gap = pgr_take_bool(from);
	order->archived_from = pgr_take_i64(from);
	order->archived_to = pgr_take_i64(from);
	order->keeps_from = pgr_take_i64(from);
	order->archives_before = pgr_take_i64(from);
	order->verdict = take_within(from, PGR_VERDICT_NONE, PGR_VERDICT_GIVE_UP);
	pgr_take_str(from, order->file, sizeof(order->file));
	order->sample_timeline = pgr_take_u32(from);
	order->sample = pgr_take_i64(from);
	order->histories_to = pgr_take_u32(from);
}

#define FIELD(declaration, reading) reading;
#define READ(number, name, fields)                                   \
	case PGR_ACTION_##name:                                          \
	{                                                                \
		Pgr##name##Action *to pg_attribute_unused() = &action->name; \
		fields break;                                                \
	}

bool
pgr_action_read(PgrReader *from, PgrAction *action)
{
	action->tag = pgr_take_u8(from);
	switch (action->tag)
	{
		PGR_ACTIONS(READ)
		default:
			from->bad = true;
			break;
	}
	return !from->bad;
}
