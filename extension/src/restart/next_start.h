/*
 * restart/next_start.h
 *		What sessions ask about the next start of this server.
 */
#ifndef PGR_NEXT_START_H
#define PGR_NEXT_START_H

/* Whether the value that the files have for a setting is in effect, in the words of pg_replica.set(). */
extern const char *pgr_next_start_state_of(const char *name);

/* What the operator has planned for max_connections, or for another number that pg_replica may raise. */
extern int pgr_next_start_number(const char *name);

#endif /* PGR_NEXT_START_H */
