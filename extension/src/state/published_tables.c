/*
 * state/published_tables.c
 *		The tables that the node worker publishes, taken apart.
 */
#include "postgres.h"

#include "base/compat.h"

#include "base/bytes.h"
#include "settings/settings.h"
#include "state/mailbox.h"
#include "state/published_tables.h"

static char *
take_string(PgrReader *from)
{
	int32 length;
	const uint8 *taken = pgr_take_bytes(from, &length);

	return taken == NULL ? pstrdup("") : pnstrdup((const char *) taken, length);
}

static char **
take_strings(PgrReader *from, int *count)
{
	char **strings;

	*count = pgr_take_count(from, 4);
	strings = palloc0(sizeof(char *) * Max(*count, 1));
	for (int i = 0; i < *count; i++)
		strings[i] = take_string(from);
	return strings;
}

static bool
find_on(PgrPublished *page, const char *name, PgrTable *table)
{
	int32 length;
	uint8 *data = pgr_published_read(page, &length);
	PgrReader reader = {data, data != NULL ? length : 0, 0, false};
	int32 count;

	if (data == NULL)
		return false;
	count = pgr_take_count(&reader, 12);
	for (int i = 0; i < count && !reader.bad; i++)
	{
		char *found = take_string(&reader);

		table->columns = take_strings(&reader, &table->n_columns);
		table->n_rows = pgr_take_count(&reader, 4);
		table->rows = palloc0(sizeof(char **) * Max(table->n_rows, 1));
		for (int k = 0; k < table->n_rows; k++)
		{
			int n;

			table->rows[k] = take_strings(&reader, &n);
			if (n != table->n_columns)
				reader.bad = true;
		}
		if (!reader.bad && strcmp(found, name) == 0)
			return true;
	}
	return false;
}

bool
pgr_table_find(const char *name, PgrTable *table)
{
	for (int i = 0; pgr_published != NULL && pgr_config.configured && i < PGR_PUBLISHED_TABLES; i++)
		if (find_on(&pgr_published[i], name, table))
			return true;
	memset(table, 0, sizeof(*table));
	return false;
}
