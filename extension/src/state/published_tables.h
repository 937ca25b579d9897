/*
 * state/published_tables.h
 *		Pages of shared memory that one process writes and all may read: the tables of
 *		the node worker and of the check worker, and the facts of this server.
 */
#ifndef PGR_PUBLISHED_H
#define PGR_PUBLISHED_H

#include "port/atomics.h"

#include "base/bytes.h"

#define PGR_PUBLISHED_SIZE (128 * 1024)
#define PGR_PUBLISHED_PAGES 2	 /* what moves, what is settled */
#define PGR_PUBLISHED_MOVING 0	 /* written once per election timeout at least */
#define PGR_PUBLISHED_SETTLED 1	 /* written when it changes */
#define PGR_PUBLISHED_FINDINGS 2 /* what check() found last, by its own worker */
#define PGR_PUBLISHED_TABLES 3
/* Texts, for the comparison of nodes (state/facts.h). */
#define PGR_PUBLISHED_SETTINGS 3
#define PGR_PUBLISHED_FILES 4
#define PGR_PUBLISHED_EXTENSIONS 5
#define PGR_PUBLISHED_SHARED 6 /* shared_settings/shared_settings.c */
#define PGR_PUBLISHED_SLOTS 7  /* the primary's logical slots, as a standby has heard them */
#define PGR_PUBLISHED_ALL 8

/* One page.  Tables are encoded as in the action Publish. */
typedef struct PgrPublished
{
	pg_atomic_uint32 version; /* see base/shared_text.h */
	pg_atomic_uint64 at_ms;	  /* 0: nothing was ever published */
	uint32 length;
	uint8 data[PGR_PUBLISHED_SIZE];
} PgrPublished;

extern PgrPublished *pgr_published; /* PGR_PUBLISHED_ALL of them; PGR_PUBLISHED_PAGES are the core's */

/* In _PG_init. */
extern void pgr_published_init(void);

extern void pgr_published_write(PgrPublished *page, const uint8 *data, int32 length);

/* A consistent copy of the data, in the current memory context; NULL if there is none. */
extern uint8 *pgr_published_read(PgrPublished *page, int32 *length);

/* All values are texts; an empty one stands for nothing. */
typedef struct PgrTable
{
	int n_columns;
	char **columns;
	int n_rows;
	char ***rows;
} PgrTable;

/* Empty where the table has no such column. */
static inline char *
pgr_table_value(const PgrTable *table, int row, const char *column)
{
	for (int i = 0; i < table->n_columns; i++)
		if (strcmp(table->columns[i], column) == 0)
			return table->rows[row][i];
	return "";
}

/* The last one of that name, palloc'd; false, and an empty table: there is none. */
extern bool pgr_table_find(const char *name, PgrTable *table);

/* The words before the cluster's ID, in a refusal by fence/admission.c. */
#define PGR_REFUSER "This node's cluster_id is "

/* The column cluster_id of status(), cut to this size; empty while the node is in no cluster. */
extern void pgr_table_cluster_id(char *out, size_t size);

/* A table of the host's own, for pgr_table_find(). */
typedef struct PgrTableWriter
{
	PgrWriter bytes;
	int n_columns;
	int32 count_at;
	uint32 n_rows;
} PgrTableWriter;

/* The buffer is palloc'd, and freed when the table is published. */
extern void pgr_table_begin(PgrTableWriter *to, const char *name, const char *const *columns, int n_columns);

/* NULL stands for nothing.  A row that does not fit any more is left out. */
extern void pgr_table_add(PgrTableWriter *to, char *const *values);
extern void pgr_table_publish(PgrTableWriter *to, PgrPublished *page);

#endif /* PGR_PUBLISHED_H */
