/*
 * actions.c
 *		Fuzz target: a list of actions as the host reads it, and the primitives below.
 *
 * The core made the bytes, so a malformed list is a broken core; the host must
 * see that and must not fall over it.
 */
#include "host.h"

#include "node/border.h"

static bool
ends(const char *text, size_t size)
{
	return memchr(text, '\0', size) != NULL;
}

/* The kinds of fields in PGR_ACTIONS get a third meaning here: what holds for a field that was read. */
#undef STR
#undef SETTING
#undef TEXT
#undef BYTES
#undef TABLES
#undef SLOTS
#undef NAMES
#define FIELD(declaration, reading)
#define STR(name) PROMISE(ends(to->name, sizeof(to->name)));
#define SETTING STR
#define TEXT STR
#define BYTES(name) PROMISE(to->length == 0 || (to->length > 0 && to->name >= in && to->name + to->length <= end));
#define TABLES BYTES
#define SLOTS(name) PROMISE(to->count >= 0 && to->count <= PGR_SLOT_WISHES);
#define NAMES(name)                                        \
	PROMISE(to->count >= 0 && to->count <= PGR_NAMES_MAX); \
	for (int i = 0; i < to->count; i++)                    \
	STR(name[i])
#define LOOK(number, name, fields)                                         \
	case PGR_ACTION_##name:                                                \
	{                                                                      \
		const Pgr##name##Action *to pg_attribute_unused() = &action->name; \
		fields break;                                                      \
	}

static void
look_at(const PgrAction *action, const uint8 *in, const uint8 *end)
{
	switch (action->tag)
	{
		PGR_ACTIONS(LOOK)
	}
}

int
LLVMFuzzerTestOneInput(const uint8 *data, size_t size)
{
	static PgrAction action;
	uint8 *in = exact_copy(data, size);
	PgrReader reader = {in, (int32) size, 0, false};
	int32 count = pgr_take_count(&reader, 1);

	PROMISE(count >= 0 && (size_t) count <= size);
	for (int32 i = 0; i < count && !reader.bad; i++)
	{
		int32 before = reader.at;

		memset(&action, 0, sizeof(action));
		if (!pgr_action_read(&reader, &action))
			break;
		PROMISE(reader.at > before && reader.at <= reader.length);
		look_at(&action, in, in + size);
	}
	free(in);
	return 0;
}
