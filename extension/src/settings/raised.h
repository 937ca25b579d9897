/*
 * settings/raised.h
 *		Settings that pg_replica raises, where a reload finds them in the files.
 */
#ifndef PGR_RAISED_H
#define PGR_RAISED_H

/* In _PG_init, when the setting has its new value: what it was, and how much of the new one comes on top of any. */
extern void pgr_number_is_raised(const char *name, int planned, int more);

/* In the startup process alone, between its choice of a timeline and its end: what it then writes into WAL. */
extern void pgr_raised_numbers_to_report(void);

/* How much each start adds to the planned value. */
extern int pgr_raised_on_top(const char *name);

/* The same for wal_level, which is at least replica. */
extern void pgr_wal_level_is_raised(void);

#endif /* PGR_RAISED_H */
