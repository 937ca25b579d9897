/*
 * fence/marks.c
 *		A WAL sender tells its standby how far commits may be shown there (decision 56).
 *
 * A mark goes out before the next WAL or keepalive, in the same packet.  So it also precedes the WAL that it limits,
 * when k rises (A8) and when this node votes.  A standby that needs one sooner asks for a keepalive.
 *
 * WAL that comes after a quiet moment is likely to be followed by another one, and each standby would ask.  So the
 * sender promises the mark for such WAL, and sends it as soon as the standbys have confirmed.
 */
#include "postgres.h"

#include "base/compat.h"

#include "libpq/libpq.h"
#include "miscadmin.h"
#include "replication/syncrep.h"
#include "replication/walsender.h"
#include "replication/walsender_private.h"

#include "base/bytes.h"
#include "fence/confirmed.h"
#include "fence/fence.h"
#include "settings/settings.h"
#include "state/shared_memory.h"

/* A message of WAL begins with 'w', its position, the end of the server's WAL and the time in microseconds. */
#define WAL_END_AT 9
#define WAL_TIME_AT 17

/* A standby that works answers each second (receiver/dead_stream.c). */
#define SILENCE_IN_A_STOP_MS 3000

static const PQcommMethods *original = NULL;
static PQcommMethods marking;
static uint64 told = PGR_MARK_OWN_FLUSH;
static XLogRecPtr promised = InvalidXLogRecPtr;

/* In shared memory, for each WAL sender: its latch while it owes a mark.  One that is left over is only set in vain. */
static Latch *volatile *owing = NULL;

void
pgr_marks_init(void)
{
	owing = pgr_shared_part(Max(max_wal_senders, 1) * sizeof(Latch *));
}

/* The position is read first.  If the core still vouches after that, this node's next report includes it. */
static uint64
mark_now(void)
{
	static bool has_vouched = false;
	XLogRecPtr confirmed = *(volatile XLogRecPtr *) &WalSndCtl->lsn[SYNC_REP_WAIT_FLUSH];

	pg_memory_barrier();
	if (pgr_sync_mode == PGR_SYNC_OFF)
		return PGR_MARK_OWN_FLUSH;
	/* The lowest position confirms nothing new. */
	if (pg_atomic_read_u32(&pgr_confirmed->for_standbys) == 0)
		return has_vouched ? PGR_MARK_NOT_YET + 1 : PGR_MARK_NOT_YET;
	has_vouched = true;
	if (pg_atomic_read_u32(&pgr_fence->quorum) == 0 ||
		(SyncRepConfig != NULL && SyncRepConfig->num_sync == 1 && MyWalSnd->sync_standby_priority > 0))
		return PGR_MARK_OWN_FLUSH;
	return confirmed;
}

/* CopyBothResponse begins the stream of each timeline.  A mark behind the end of the last one has reached nobody. */
static int
putmessage(char type, const char *message, size_t length)
{
	if (type == 'W')
		told = PGR_MARK_OWN_FLUSH;
	return original->putmessage(type, message, length);
}

static void
put_mark(uint64 mark)
{
	uint8 keepalive[PGR_MARK_SIZE] = {'k', [PGR_MARK_HAS_PROMISE_AT] = true};

	pgr_store_u64(keepalive + PGR_MARK_PROMISE_AT, promised);
	pgr_store_u64(keepalive + PGR_MARK_POSITION_AT, ~mark);
	original->putmessage_noblock('d', (const char *) keepalive, sizeof(keepalive));
	told = mark;
}

/* True: the WAL of this message comes alone and is not confirmed yet, and its mark is promised now. */
static bool
makes_promise(const uint8 *message, uint64 mark)
{
	static uint64 sent_us = 0;
	uint64 before_us = sent_us;
	XLogRecPtr end = pgr_load_u64(message + WAL_END_AT);

	sent_us = pgr_load_u64(message + WAL_TIME_AT);
	if (sent_us - before_us < PGR_MARK_BUSY_MS * UINT64CONST(1000) || mark == PGR_MARK_NOT_YET || mark >= end)
		return false;
	promised = end;
	return true;
}

/* PostgreSQL sends WAL, keepalives and the end of the stream through this function. */
static void
putmessage_noblock(char type, const char *message, size_t length)
{
	if (type == 'd' && length >= PGR_MARK_SIZE)
	{
		uint64 mark = mark_now();

		if ((message[0] == 'w' && makes_promise((const uint8 *) message, mark)) || mark != told)
			put_mark(mark);
	}
	else
		promised = InvalidXLogRecPtr;
	original->putmessage_noblock(type, message, length);
}

/* The sender whose standby completes the quorum moves the confirmed position, and the others sleep meanwhile. */
static void
wake_those_who_owe(void)
{
	static XLogRecPtr seen = InvalidXLogRecPtr;
	XLogRecPtr before = seen;

	seen = *(volatile XLogRecPtr *) &WalSndCtl->lsn[SYNC_REP_WAIT_FLUSH];
	for (int i = 0; seen != before && i < max_wal_senders; i++)
	{
		Latch *latch = owing[i];

		if (latch != NULL && latch != MyLatch)
			SetLatch(latch);
	}
}

/* The latch is noted before the position is read.  So a later change of the position wakes this sender. */
static void
keep_promise(void)
{
	Latch *volatile *mine = &owing[MyWalSnd - WalSndCtl->walsnds];

	if (told < promised)
	{
		uint64 mark;

		*mine = MyLatch;
		pg_memory_barrier();
		mark = mark_now();
		if (mark > told)
			put_mark(mark);
	}
	if (told >= promised && *mine != NULL)
		*mine = NULL;
}

/* PostgreSQL calls this in each turn of a WAL sender: after it has read the replies, and before it sleeps. */
static int
flush_if_writable(void)
{
	wake_those_who_owe();
	keep_promise();
	/* A shutdown that has not waited for a silent standby to confirm commits would now wait for its last reply. */
	if (pg_atomic_read_u32(&pgr_fence->left_commits) != 0)
		wal_sender_timeout = SILENCE_IN_A_STOP_MS;
	return original->flush_if_writable();
}

void
pgr_marks_begin(void)
{
	original = PqCommMethods;
	marking = *original;
	marking.putmessage = putmessage;
	marking.putmessage_noblock = putmessage_noblock;
	marking.flush_if_writable = flush_if_writable;
	PqCommMethods = &marking;
}
