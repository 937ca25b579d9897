/*
 * assistant/slots/wal_room.h
 *		WAL that slots keep does not fill the disk.
 */
#ifndef PGR_WAL_ROOM_H
#define PGR_WAL_ROOM_H

#include "access/xlogdefs.h"

#include "settings/settings.h"

#define PGR_ROOM_SLOTS 32 /* of more slots, a look has those that keep the most */

/* These two are Event.KeptWal and Event.WalKept, which say what the fields mean.  Amounts are in bytes. */
typedef struct PgrKeptWal
{
	char name[PGR_NAME_SIZE];
	int64 bytes, unread_ms;
	bool ours, for_node, connected;
} PgrKeptWal;

typedef struct PgrRoomLook
{
	int64 id; /* its time; 0: nobody keeps old WAL */
	int64 size, available, wal, least, segment, max_wal, keep_size, archive, since_checkpoint;
	bool limit_is_set;
	int n_slots;
	PgrKeptWal slots[PGR_ROOM_SLOTS];
} PgrRoomLook;

/* In _PG_init. */
extern void pgr_wal_room_init(void);

/* In the assistant, at each turn. */
extern void pgr_wal_room_tend(void);

/* In the node worker: replaces "look" if there is a newer one, and passes on the core's answer.  Neither waits. */
extern bool pgr_wal_room_take_look(PgrRoomLook *look);
extern void pgr_wal_room_answer(int64 look_id, const char (*slots)[PGR_NAME_SIZE], int n_slots, bool at_once,
								const char *warning);

/* For check(): false if WAL may fill the disk, and why. */
extern bool pgr_wal_room_is_enough(char *value, size_t value_size, char *why, size_t why_size);

/* In any process but the node worker, since a disk may hang: fewer segments than these are free beside what must be. */
extern bool pgr_wal_room_is_short(int segments);

/* The last segment that was removed to make room, which Postgres does not know; 0: none. */
extern XLogSegNo pgr_wal_room_removed(void);

/* Whether this standby's disk holds what a promotion writes first. */
extern bool pgr_wal_room_for_promotion(void);

#endif /* PGR_WAL_ROOM_H */
