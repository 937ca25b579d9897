/*
 * receiver/first_segment.c
 *		A standby does not fill the first segment of a new timeline with zeros.
 *
 * A new primary's commits wait until a standby has flushed that file, and the zeros
 * would take a quarter of the failover.  So "wal_init_zero" is off while the first
 * message of the timeline is written.  The file cannot be made earlier: replay would
 * take it for WAL while it still lacks the end of the old timeline.
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "replication/walreceiver.h"

#include "assistant/wal_room.h"
#include "receiver/first_segment.h"
#include "settings/settings.h"

static walrcv_receive_fn previous_receive;

static int
receive(WalReceiverConn *conn, char **buffer, pgsocket *wait_fd)
{
	static TimeLineID begun = 0;
	static bool lowered = false;
	int length = previous_receive(conn, buffer, wait_fd);
	TimeLineID replayed_on;

	if (lowered)
		wal_init_zero = true;
	lowered = false;
	if (!PgrAmWalReceiver() || length <= 0 || (*buffer)[0] != 'w' || begun == WalRcv->receiveStartTLI)
		return length;
	begun = WalRcv->receiveStartTLI;
	(void) GetXLogReplayRecPtr(&replayed_on);
	/* Without the zeros a full disk shows only at a write, where it is a PANIC. */
	lowered = wal_init_zero && replayed_on < begun && pgr_sync_mode != PGR_SYNC_OFF && !pgr_wal_room_is_short(1);
	if (lowered)
		wal_init_zero = false;
	return length;
}

void
pgr_first_segment_init(void)
{
	previous_receive = WalReceiverFunctions->walrcv_receive;
	WalReceiverFunctions->walrcv_receive = receive;
}
