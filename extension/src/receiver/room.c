/*
 * receiver/room.c
 *		A standby that cannot replay WAL does not fill its disk with it.
 *
 * WAL stays on a standby until it is replayed.  Where replay has stopped, or waits
 * for a query, what is received would take the whole disk, and a node whose state
 * directory is there would have no vote any more.  So nothing is received while
 * room is short, unless replay has nothing else to do.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "replication/walreceiver.h"

#include "assistant/slots/wal_room.h"
#include "receiver/gate.h"
#include "receiver/room.h"

static uint64
unreplayed_segments(void)
{
	XLogRecPtr received = GetWalRcvFlushRecPtr(NULL, NULL);
	XLogRecPtr replayed = GetXLogReplayRecPtr(NULL);

	return received > replayed ? (received - replayed) / wal_segment_size : 0;
}

/* A receiver that has stopped goes on only with room for two more segments, or with nothing left to replay. Otherwise
 * it would stop at each segment. */
bool
pgr_receiver_lacks_room(void)
{
	bool waits = pgr_receiver_waits_for_room();
	bool lacks = unreplayed_segments() >= (waits ? 1 : 2) && pgr_wal_room_is_short(waits ? 2 : 0);

	if (lacks != waits)
		pg_atomic_write_u32(&pgr_gate->waits_for_room, lacks);
	return lacks;
}

bool
pgr_receiver_waits_for_room(void)
{
	return pg_atomic_read_u32(&pgr_gate->waits_for_room) != 0;
}
