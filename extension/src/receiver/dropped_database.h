/*
 * receiver/dropped_database.h
 *		Frees the logical slots of a database before replay drops it.
 */
#ifndef PGR_DROPPED_DATABASE_H
#define PGR_DROPPED_DATABASE_H

/* In _PG_init. */
extern void pgr_dropped_database_init(void);

#endif /* PGR_DROPPED_DATABASE_H */
