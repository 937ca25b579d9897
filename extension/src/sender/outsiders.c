/*
 * sender/outsiders.c
 *		A reader outside the cluster gets no WAL, and no change, that a failover can discard (decision 58).
 *
 * A physical WAL sender waits before each message.  Logical decoding waits before each record, in whichever process it
 * runs.  So the positions that a logical reader is told, and those of its slot, are confirmed ones too.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "libpq/libpq.h"
#include "libpq/pqformat.h"
#include "postmaster/interrupt.h"
#include "replication/decode.h"
#include "replication/syncrep.h"
#include "replication/walsender_private.h"
#include "utils/timestamp.h"

#include "base/bytes.h"
#include "base/clock.h"
#include "fence/confirmed.h"
#include "fence/fence.h"
#include "fence/sync_readers.h"
#include "receiver/failover_slots.h"
#include "remote/other_cluster.h"
#include "restart/restart.h"
#include "sender/outsiders.h"

/* A message of WAL begins with 'w', its position, the end of the server's WAL and the time. */
#define WAL_HEADER_SIZE (1 + 8 + 8 + 8)
#define KEEPALIVE_EVERY_MS 500
/* Standbys that work confirm WAL within this time, and a busy primary flushes more. */
#define USUAL_WAIT_MS 100

static const PQcommMethods *original = NULL;
static void (*next_decode[RM_MAX_ID + 1])(LogicalDecodingContext *decoding, XLogRecordBuffer *buffer);

/* The WAL sender of the base backup whose WAL this process streams. */
static volatile WalSnd *backup = NULL;
static pid_t backup_pid = 0;
static bool feeds_other_site = false;

static bool
may_leave(XLogRecPtr end)
{
	return (pgr_confirmed_includes(end) && !pgr_failover_slots_hold(end)) ||
		   (backup != NULL && backup->pid == backup_pid) ||
		   (feeds_other_site && pg_atomic_read_u32(&pgr_confirmed->for_own_wal) != 0);
}

/* PostgreSQL would do this between two messages.  A reader that has gone is noticed when the keepalive fails. */
static void
tend_sender(void)
{
	static int64 kept_alive_ms = 0;
	StringInfoData keepalive;

	if (ConfigReloadPending)
	{
		ConfigReloadPending = false;
		ProcessConfigFile(PGC_SIGHUP);
		SyncRepInitConfig();
	}
	if (MyWalSnd->state < WALSNDSTATE_CATCHUP || pq_flush_if_writable() != 0 || pq_is_send_pending() ||
		pgr_now_ms() - kept_alive_ms < KEEPALIVE_EVERY_MS)
		return;
	kept_alive_ms = pgr_now_ms();
	pq_beginmessage(&keepalive, 'd');
	pq_sendbyte(&keepalive, 'k');
	pq_sendint64(&keepalive, MyWalSnd->sentPtr);
	pq_sendint64(&keepalive, GetCurrentTimestamp());
	pq_sendbyte(&keepalive, false);
	pq_endmessage(&keepalive);
}

/* A shutdown waits for each WAL sender.  The readers of a primary that was replaced must go to its successor. */
static bool
waits_in_vain(int64 waited_ms)
{
	bool stops = pg_atomic_read_u32(&pgr_restart->operator_stop) != 0 || pgr_restart_server_is_stopping();

	if (stops && pg_atomic_read_u32(&pgr_confirmed->for_standbys) == 0)
		return true;
	return waited_ms > pgr_election_timeout && !RecoveryInProgress() && pgr_fence_stays_closed();
}

/* With a timeline: the reader is to get the beginning of a record, which any later timeline may lack. */
static void
hold(XLogRecPtr end, TimeLineID timeline)
{
	for (int64 since_ms = pgr_now_ms();; pgr_confirmed_pause(since_ms))
	{
		bool is_free = may_leave(end);
		TimeLineID present = 0;

		if (timeline != 0)
			(void) pgr_confirmed_own_flush(&present);
		if (present != timeline)
			pgr_confirmed_give_up();
		if (is_free)
			return;
		if (pgr_now_ms() - since_ms < USUAL_WAIT_MS)
			continue;
		if (waits_in_vain(pgr_now_ms() - since_ms))
			pgr_confirmed_give_up();
		if (timeline != 0 && !RecoveryInProgress())
			XLogFlush(end);
		if (am_walsender)
			tend_sender();
	}
}

/*
 * WAL is flushed and sent up to the end of a record or of a page.  If a record that goes on in the next page is not
 * confirmed whole, the next timeline may begin where that record does, and the reader could not follow.
 */
static XLogRecPtr
end_of_last_record(const char *wal, XLogRecPtr start, XLogRecPtr end)
{
	XLogRecPtr at = Max(start, end - XLOG_BLCKSZ);
	XLogPageHeaderData page;
	uint32 length;

	if (end % XLOG_BLCKSZ != 0)
		return end;
	if (at % XLOG_BLCKSZ == 0)
	{
		memcpy(&page, wal + (at - start), SizeOfXLogShortPHD);
		at += XLogPageHeaderSize(&page) + MAXALIGN(page.xlp_rem_len);
	}
	for (; at + sizeof(length) <= end; at += MAXALIGN(length))
	{
		memcpy(&length, wal + (at - start), sizeof(length));
		/* Zeros fill a segment that was switched. */
		if (length == 0)
			return end;
	}
	for (XLogRecPtr next = end; next < at; next += XLOG_BLCKSZ)
		at += next % wal_segment_size == 0 ? SizeOfXLogLongPHD : SizeOfXLogShortPHD;
	return Max(at, end);
}

/* PostgreSQL sends WAL and keepalives through this function, and the files of a base backup through another. */
static void
putmessage_noblock(char type, const char *message, size_t length)
{
	if (type == 'd' && length > WAL_HEADER_SIZE && message[0] == 'w' &&
		(MyReplicationSlot == NULL || SlotIsPhysical(MyReplicationSlot)))
	{
		XLogRecPtr start = pgr_load_u64((const uint8 *) message + 1);
		XLogRecPtr end = start + length - WAL_HEADER_SIZE;
		XLogRecPtr whole = end_of_last_record(message + WAL_HEADER_SIZE, start, end);
		TimeLineID timeline = 0;

		if (whole > end)
			(void) pgr_confirmed_own_flush(&timeline);
		hold(whole, timeline);
	}
	original->putmessage_noblock(type, message, length);
}

/* A backup opens its stream of WAL after it has begun, under the same name, and keeps its first connection. */
static void
admit(const char *name)
{
	static PQcommMethods holding;

	for (volatile WalSnd *sender = WalSndCtl->walsnds; sender < WalSndCtl->walsnds + max_wal_senders; sender++)
	{
		pid_t pid = sender->pid;
		const PgrSyncReader *other = pid != 0 && sender->state == WALSNDSTATE_BACKUP ? pgr_sync_reader_of(pid) : NULL;

		if (!am_db_walsender && other != NULL && strncmp(other->name, name, sizeof(other->name) - 1) == 0)
		{
			backup = sender;
			backup_pid = pid;
		}
	}
	feeds_other_site = !am_db_walsender && strncmp(name, PGR_FOLLOWER_PREFIX, strlen(PGR_FOLLOWER_PREFIX)) == 0;
	original = PqCommMethods;
	holding = *original;
	holding.putmessage_noblock = putmessage_noblock;
	PqCommMethods = &holding;
}

/* A standby that only advances a slot hands nothing out, and a promotion waits for the worker that does that. */
static void
decode(LogicalDecodingContext *decoding, XLogRecordBuffer *buffer)
{
	RmgrId kind = XLogRecGetRmid(buffer->record);

	if (!may_leave(buffer->endptr) && !(decoding->fast_forward && RecoveryInProgress()))
		hold(buffer->endptr, 0);
	if (next_decode[kind] != NULL)
		next_decode[kind](decoding, buffer);
	else
		ReorderBufferProcessXid(decoding->reorder, XLogRecGetXid(buffer->record), buffer->origptr);
}

void
pgr_outsiders_init(void)
{
	pgr_admission_of_outsider = admit;
	for (int kind = 0; kind <= RM_MAX_ID; kind++)
	{
		if (!RmgrIdExists(kind) || RmgrTable[kind].rm_decode == decode)
			continue;
		next_decode[kind] = RmgrTable[kind].rm_decode;
		RmgrTable[kind].rm_decode = decode;
	}
}
