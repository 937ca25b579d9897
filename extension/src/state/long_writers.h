/*
 * state/long_writers.h
 *		The transactions that a switchover would end, for its dry run.
 */
#ifndef PGR_LONG_WRITERS_H
#define PGR_LONG_WRITERS_H

/* The name under which a primary tells them to the other nodes (state/facts.h). */
#define PGR_FACT_LONG_WRITERS "long writers"

/* In words, the oldest writing transaction that has been open for longer than handover_patience; or an empty text. */
extern char *pgr_long_writers_here(void);

#endif /* PGR_LONG_WRITERS_H */
