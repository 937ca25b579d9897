/*
 * wal/minimal_level.h
 *		Data of a server that ran with wal_level = minimal.
 */
#ifndef PGR_MINIMAL_LEVEL_H
#define PGR_MINIMAL_LEVEL_H

/*
 * Before the start as a standby, which Postgres refuses such data.  True: the
 * data was changed so that it can start, and the postmaster has to execute
 * itself again, because it has read pg_control already.  FATAL, before
 * anything is changed, where only an operator can help.
 */
extern bool pgr_minimal_level_leave(void);

/* Whether pg_control has that level. */
extern bool pgr_minimal_level_is_set(void);

#endif /* PGR_MINIMAL_LEVEL_H */
