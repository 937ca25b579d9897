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
#include "fence/confirmed.h"
#include "receiver/dead_stream.h"
#include "receiver/gate.h"
#include "remote/conninfo.h"
#include "remote/other_cluster.h"

#define PING_EVERY_MS 1000

static char last_status[PGR_STATUS_SIZE];
static int64 last_ping_ms = 0;

/* The answer also brings the next mark (fence/marks.c). */
static bool
is_ping_due(void)
{
	return pgr_now_ms() - last_ping_ms >= PING_EVERY_MS || pg_atomic_read_u32(&pgr_confirmed->asks) != 0;
}

const char *
pgr_dead_stream_ping(const char *message, int length)
{
	static char ping[PGR_STATUS_SIZE];

	if (length != PGR_STATUS_SIZE || message[0] != 'r')
		return message;
	memmove(last_status, message, PGR_STATUS_SIZE);
	if (!is_ping_due())
		return message;
	last_ping_ms = pgr_now_ms();
	pg_atomic_write_u32(&pgr_confirmed->asks, 0);
	memcpy(ping, message, PGR_STATUS_SIZE);
	ping[PGR_STATUS_SIZE - 1] = 1;
	if (pg_atomic_read_u64(&pgr_gate->pinged_ms) == 0)
		pg_atomic_write_u64(&pgr_gate->pinged_ms, pgr_now_ms());
	return ping;
}

/* Since 19, a WAL receiver that is asked for a reply sends none unless a position has moved. */
const char *
pgr_dead_stream_status_to_repeat(void)
{
	return PG_VERSION_NUM >= 190000 && last_status[0] != '\0' && is_ping_due() ? last_status : NULL;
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
	{
		last_ping_ms = pgr_now_ms();
		WalRcvForceReply();
	}
	return pgr_is_other_cluster(pgr_gate->upstream.node) && pgr_dead_stream_is_silent() && pgr_other_is_silent();
}
