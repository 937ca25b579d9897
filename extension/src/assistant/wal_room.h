/*
 * assistant/wal_room.h
 *		WAL that is kept for nodes that are away does not fill the disk.
 */
#ifndef PGR_WAL_ROOM_H
#define PGR_WAL_ROOM_H

#include "access/xlogdefs.h"

/* In _PG_init. */
extern void pgr_wal_room_init(void);

/* In the assistant, at each turn. */
extern void pgr_wal_room_tend(void);

/* For check(): false if WAL may fill the disk, and why. */
extern bool pgr_wal_room_is_enough(char *value, size_t value_size, char *why, size_t why_size);

/* In any process but the node worker, since a disk may hang: fewer segments than these are free beside what must be. */
extern bool pgr_wal_room_is_short(int segments);

/* The last segment that was removed to make room, which Postgres does not know; 0: none. */
extern XLogSegNo pgr_wal_room_removed(void);

/* Whether this standby's disk holds what a promotion writes first. */
extern bool pgr_wal_room_for_promotion(void);

#endif /* PGR_WAL_ROOM_H */
