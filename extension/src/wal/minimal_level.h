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

/* Marks a node's data as a copy if its WAL was reset.  Call it before anything raises the level, the only sign of that.
 */
extern void pgr_minimal_level_disown(void);

#endif /* PGR_MINIMAL_LEVEL_H */
