/*
 * state/published_tables.c
 *		Writes and reads the published pages, and the tables on them.
 */
#include "postgres.h"

#include "base/compat.h"

#include "miscadmin.h"
#include "utils/memutils.h"

#include "base/bytes.h"
#include "base/clock.h"
#include "base/shared_text.h"
#include "settings/settings.h"
#include "state/published_tables.h"
#include "state/shared_memory.h"

#define READ_ATTEMPTS 1000

PgrPublished *pgr_published = NULL;

void
pgr_published_init(void)
{
	pgr_published = pgr_shared_part(PGR_PUBLISHED_ALL * sizeof(PgrPublished));
}

void
pgr_published_write(PgrPublished *page, const uint8 *data, int32 length)
{
	static bool said = false;

	if (length > PGR_PUBLISHED_SIZE)
	{
		if (!said)
			ereport(LOG, (errmsg("pg_replica cannot show its state: it takes %d bytes, more than %d", (int) length,
								 PGR_PUBLISHED_SIZE)));
		said = true;
		return;
	}
	pgr_shared_text_begin(&page->version);
	memcpy(page->data, data, length);
	page->length = (uint32) length;
	pg_atomic_write_u64(&page->at_ms, (uint64) pgr_now_ms());
	pgr_shared_text_end(&page->version);
}

uint8 *
pgr_published_read(PgrPublished *page, int32 *length)
{
	uint8 *copy = palloc(PGR_PUBLISHED_SIZE);

	for (int i = 0; i < READ_ATTEMPTS; i++)
	{
		uint32 version = pgr_shared_text_version(&page->version);

		*length = (int32) Min(page->length, PGR_PUBLISHED_SIZE);
		memcpy(copy, page->data, *length);
		if (pgr_shared_text_is_whole(&page->version, version))
			return pg_atomic_read_u64(&page->at_ms) != 0 ? copy : NULL;
		CHECK_FOR_INTERRUPTS();
		pg_usleep(100);
	}
	return NULL;
}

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

/* Each health check of a standby reads a table that lies behind the history. */
static void
skip_strings(PgrReader *from)
{
	int32 length;

	for (int left = pgr_take_count(from, 4); left > 0; left--)
		(void) pgr_take_bytes(from, &length);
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
		if (strcmp(take_string(&reader), name) != 0)
		{
			skip_strings(&reader);
			for (int rows = pgr_take_count(&reader, 4); rows > 0; rows--)
				skip_strings(&reader);
			continue;
		}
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
		return !reader.bad;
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

void
pgr_table_cluster_id(char *out, size_t size)
{
	MemoryContext scratch = AllocSetContextCreate(CurrentMemoryContext, "pg_replica status", ALLOCSET_SMALL_SIZES);
	MemoryContext before = MemoryContextSwitchTo(scratch);
	PgrTable status;
	bool known = pgr_table_find("status", &status) && status.n_rows > 0;

	strlcpy(out, known ? pgr_table_value(&status, 0, "cluster_id") : "", size);
	MemoryContextSwitchTo(before);
	MemoryContextDelete(scratch);
}

void
pgr_table_begin(PgrTableWriter *to, const char *name, const char *const *columns, int n_columns)
{
	to->bytes = (PgrWriter){.data = palloc(PGR_PUBLISHED_SIZE), .capacity = PGR_PUBLISHED_SIZE};
	to->n_columns = n_columns;
	to->n_rows = 0;
	pgr_put_u32(&to->bytes, 1);
	pgr_put_text(&to->bytes, name);
	pgr_put_u32(&to->bytes, n_columns);
	for (int i = 0; i < n_columns; i++)
		pgr_put_text(&to->bytes, columns[i]);
	to->count_at = to->bytes.length;
	pgr_put_u32(&to->bytes, 0);
}

void
pgr_table_add(PgrTableWriter *to, char *const *values)
{
	PgrWriter before = to->bytes;

	pgr_put_u32(&to->bytes, to->n_columns);
	for (int i = 0; i < to->n_columns; i++)
		pgr_put_text(&to->bytes, values[i] != NULL ? values[i] : "");
	if (to->bytes.full)
		to->bytes = before;
	else
		to->n_rows++;
}

void
pgr_table_publish(PgrTableWriter *to, PgrPublished *page)
{
	pgr_store_u32(to->bytes.data + to->count_at, to->n_rows);
	pgr_published_write(page, to->bytes.data, to->bytes.length);
	pfree(to->bytes.data);
}
