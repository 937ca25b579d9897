/*
 * receiver/dead_stream.c
 *		Tells a stream whose packets are dropped from one whose primary is idle.
 *
 * A stream keeps its standby in the read pools and holds promote_cluster() up, and PostgreSQL keeps a dead one until
 * wal_receiver_timeout.  An idle primary is silent too, but it answers a status message that asks for a reply.  The
 * connection stays open in any case, so a link that comes back costs nothing.
 */
#include "postgres.h"

#include "replication/walreceiver.h"

#include "base/clock.h"
#include "receiver/dead_stream.h"
#include "receiver/gate.h"
#include "remote/conninfo.h"
#include "remote/other_cluster.h"

#define PING_EVERY_MS 1000

/* A standby status update: 'r', three positions, the time, and whether the sender is to reply. */
#define STATUS_SIZE (1 + 4 * 8 + 1)

static bool
is_ping_due(void)
{
	static int64 last_ms = 0;

	if (pgr_now_ms() - last_ms < PING_EVERY_MS)
		return false;
	last_ms = pgr_now_ms();
	return true;
}

const char *
pgr_dead_stream_ping(const char *message, int length)
{
	static char ping[STATUS_SIZE];

	if (length != STATUS_SIZE || message[0] != 'r' || !is_ping_due())
		return message;
	memcpy(ping, message, STATUS_SIZE);
	ping[STATUS_SIZE - 1] = 1;
	if (pg_atomic_read_u64(&pgr_gate->pinged_ms) == 0)
		pg_atomic_write_u64(&pgr_gate->pinged_ms, pgr_now_ms());
	return ping;
}

void
pgr_dead_stream_heard(void)
{
	if (pg_atomic_read_u64(&pgr_gate->pinged_ms) != 0)
		pg_atomic_write_u64(&pgr_gate->pinged_ms, 0);
}

bool
pgr_dead_stream_is_silent(void)
{
	int64 pinged = (int64) pg_atomic_read_u64(&pgr_gate->pinged_ms);

	return pinged != 0 && pgr_now_ms() - pinged > pgr_conninfo_limit_ms() && pgr_gate_is_streaming();
}

/* A dead stream alone may mean a failover there, so all servers of that site must be silent, too. */
bool
pgr_dead_stream_look(void)
{
	if (pg_atomic_read_u64(&pgr_gate->pinged_ms) == 0 && is_ping_due())
		WalRcvForceReply();
	return pgr_is_other_cluster(pgr_gate->upstream.node) && pgr_dead_stream_is_silent() && pgr_other_is_silent();
}
