/*
 * receiver/gate.c
 *		The gate in the WAL receiver, as the node worker opens and closes it.
 */
#include "postgres.h"
#include "base/compat.h"

#include <signal.h>

#include "miscadmin.h"
#include "replication/walreceiver.h"

#include "base/clock.h"
#include "base/process.h"
#include "remote/conninfo.h"
#include "receiver/gate.h"
#include "receiver/hold.h"
#include "receiver/replay.h"
#include "state/findings.h"
#include "state/shared_memory.h"

/* After a shorter loss of the connection, TCP repeats soon enough. */
#define LONG_BREAK_MS 1000

PgrGateShared *pgr_gate = NULL;

/* In the node worker: the epoch of a connection that was kept after a network outage, and what it had received. */
static uint64 kept_in = 0;
static XLogRecPtr kept_at;

void
pgr_gate_init(void)
{
	pgr_gate = pgr_shared_part(sizeof(PgrGateShared));
	SpinLockInit(&pgr_gate->mutex);
}

static pid_t
walreceiver_pid(void)
{
	pid_t pid;

	SpinLockAcquire(&WalRcv->mutex);
	pid = WalRcv->pid;
	SpinLockRelease(&WalRcv->mutex);
	return pid;
}

/* Nothing wakes a WAL receiver that waits for a silent host but a signal. */
static void
end_connecting(void)
{
	pid_t pid = pg_atomic_read_u32(&pgr_gate->connecting_pid);

	if (pid != 0 && pid == walreceiver_pid())
		(void) kill(pid, SIGTERM);
}

static void
end_old_connection(void)
{
	if (pgr_is_before_start || WalRcv == NULL)
		return;
	end_connecting();
	/* The attempt to reply makes it notice; a waiting one looks again. */
	WalRcvForceReply();
}

void
pgr_gate_close(void)
{
	pid_t slotsync;

	if (!pgr_gate_is_open())
		return;
	pg_atomic_fetch_add_u64(&pgr_gate->epoch, 1);
	pg_memory_barrier();
	pgr_hold_end();
	end_old_connection();
	pgr_finding_set(PGR_FINDING_UPSTREAM, "");
	/* The slot sync worker may wait for a host that never answers, and would not ask the new primary. */
	slotsync = pg_atomic_read_u32(&pgr_gate->slotsync_pid);
	if (slotsync != 0)
		(void) kill(slotsync, SIGTERM);
	pgr_replay_tend(false, false);
}

bool
pgr_gate_is_drained(void)
{
	pid_t sender = pg_atomic_read_u32(&pgr_gate->sender_pid);

	/* A WAL receiver that died inside a send is no longer Postgres's. */
	return sender == 0 || pgr_is_before_start || WalRcv == NULL || sender != walreceiver_pid();
}

static bool
is_same_connection(const PgrUpstream *a, const PgrUpstream *b)
{
	return strcmp(a->node, b->node) == 0 && strcmp(a->slot, b->slot) == 0 &&
		   strcmp(a->application_name, b->application_name) == 0 && a->timeline == b->timeline;
}

void
pgr_gate_open(const PgrUpstream *upstream)
{
	PgrGateShared *gate = pgr_gate;

	if (pgr_gate_is_open() && is_same_connection(&gate->upstream, upstream))
	{
		gate->upstream.term = upstream->term;
		return;
	}
	pgr_gate_close();
	SpinLockAcquire(&gate->mutex);
	gate->upstream = *upstream;
	SpinLockRelease(&gate->mutex);
	pg_atomic_write_u32(&gate->attempts, 0);
	pg_atomic_write_u64(&gate->last_log_ms, 0);
	pg_atomic_fetch_add_u64(&gate->epoch, 1);
	if (!pgr_is_before_start && WalRcv != NULL)
		WalRcvForceReply();
}

static void
connect_anew(void)
{
	pg_atomic_write_u32(&pgr_gate->attempts, 0);
	pg_atomic_fetch_add_u64(&pgr_gate->epoch, 2); /* closed and opened */
	end_old_connection();
}

/*
 * After a network outage the WAL connection may be silent for as long again, because TCP doubles its pauses.  So the
 * WAL receiver connects anew when the upstream can be reached again.  But PostgreSQL starts the next one only when
 * replay has used up its WAL: while replay lags, waits for a query or is paused, the old connection is the better
 * chance.  That changes if commits wait for it: see pgr_gate_hurry().
 */
void
pgr_gate_note_contact(const char *node, bool connected)
{
	static uint64 lost_in = 0; /* the gate's epoch */
	static int64 lost_ms;
	uint64 epoch = pg_atomic_read_u64(&pgr_gate->epoch);

	if (!pgr_gate_epoch_is_open(epoch) || strcmp(node, pgr_gate->upstream.node) != 0)
		return;
	if (lost_in != epoch)
		lost_ms = pgr_now_ms();
	lost_in = connected ? 0 : epoch;
	if (!connected || pgr_now_ms() - lost_ms < LONG_BREAK_MS || pgr_is_before_start || WalRcv == NULL)
		return;
	kept_in = epoch;
	kept_at = pg_atomic_read_u64(&WalRcv->writtenUpto);
	if (pgr_replay_waits_for_wal() || pgr_hold_age_ms() >= 0)
		connect_anew();
}

void
pgr_gate_hurry(void)
{
	if (pgr_gate_is_open() && kept_in == pg_atomic_read_u64(&pgr_gate->epoch) &&
		kept_at == pg_atomic_read_u64(&WalRcv->writtenUpto))
		connect_anew();
}

bool
pgr_gate_is_open(void)
{
	return pgr_gate_epoch_is_open(pg_atomic_read_u64(&pgr_gate->epoch));
}

bool
pgr_gate_is_streaming(void)
{
	uint64 epoch = pg_atomic_read_u64(&pgr_gate->epoch);

	return pgr_gate_epoch_is_open(epoch) && !pgr_is_before_start && WalRcv != NULL &&
		   pg_atomic_read_u64(&pgr_gate->streaming_epoch) == epoch &&
		   pg_atomic_read_u32(&pgr_gate->streaming_pid) == (uint32) walreceiver_pid();
}

/*
 * pgr_gate_tend
 *		End an attempt to connect that takes too long.  A host that is gone is
 *		worth no more patience, but a server that looks its clients up, or asks
 *		another one about a password, may need more: attempts have once, twice and
 *		four times the limit in turn.
 */
void
pgr_gate_tend(void)
{
	static uint64 epoch = 0;
	static int ended = 0;

	pgr_replay_tend(pgr_gate_is_open(), pgr_gate_is_streaming());
	if (pgr_is_before_start || WalRcv == NULL || pg_atomic_read_u32(&pgr_gate->connecting_pid) == 0)
		return;
	pg_read_barrier(); /* connecting_ms was set before connecting_pid */
	if (epoch != pg_atomic_read_u64(&pgr_gate->epoch))
	{
		epoch = pg_atomic_read_u64(&pgr_gate->epoch);
		ended = 0;
	}
	if (pgr_now_ms() - (int64) pg_atomic_read_u64(&pgr_gate->connecting_ms) < (int64) pgr_conninfo_limit_ms()
																				  << (ended % 3))
		return;
	ended++;
	pg_atomic_write_u64(&pgr_gate->connecting_ms, pgr_now_ms());
	end_connecting();
}

bool
pgr_gate_upstream(PgrUpstream *out)
{
	memset(out, 0, sizeof(*out));
	if (!pgr_gate_is_open())
		return false;
	SpinLockAcquire(&pgr_gate->mutex);
	*out = pgr_gate->upstream;
	SpinLockRelease(&pgr_gate->mutex);
	return true;
}
