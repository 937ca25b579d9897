/*
 * state/published_tables.h
 *		The tables that the node worker publishes, taken apart.
 */
#ifndef PGR_PUBLISHED_H
#define PGR_PUBLISHED_H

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

#endif /* PGR_PUBLISHED_H */
