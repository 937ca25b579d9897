/*
 * receiver/incomplete_record.c
 *		A standby gives up an incomplete record at the end of a timeline's last segment.
 *
 * The next timeline begins where that record does.  But the startup process waits for the rest of the record, and asks
 * for the new timeline from the next segment on.  It gets nothing until the primary has written that far, and then
 * ends with a PANIC for lack of the segment before.
 *
 * It gives a record up only on a page that does not continue it, and it ignores a segment without a valid header.  So
 * the next segment gets an empty first page, which streaming overwrites later.
 */
#include "postgres.h"
#include "base/compat.h"

#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "replication/walreceiver.h"

#include "receiver/incomplete_record.h"

static walrcv_identify_system_fn previous_identify_system;

/* A segment that has WAL stays as it is.  No sync is needed: after a crash the page is written again. */
static void
write_empty_first_page(TimeLineID timeline, XLogRecPtr start)
{
	union
	{
		char bytes[XLOG_BLCKSZ];
		XLogLongPageHeaderData header;
	} page;
	int file = XLogFileInit(start / wal_segment_size, timeline);
	bool good = pread(file, &page, sizeof(page), 0) == (ssize_t) sizeof(page);

	if (good && (page.header.std.xlp_magic != XLOG_PAGE_MAGIC || page.header.std.xlp_pageaddr != start))
	{
		memset(page.bytes, 0, sizeof(page.bytes));
		page.header.std.xlp_magic = XLOG_PAGE_MAGIC;
		page.header.std.xlp_info = XLP_LONG_HEADER;
		page.header.std.xlp_tli = timeline;
		page.header.std.xlp_pageaddr = start;
		page.header.xlp_sysid = GetSystemIdentifier();
		page.header.xlp_seg_size = wal_segment_size;
		page.header.xlp_xlog_blcksz = XLOG_BLCKSZ;
		good = pwrite(file, &page, sizeof(page), 0) == (ssize_t) sizeof(page);
	}
	if (!good)
		ereport(FATAL, (errcode_for_file_access(),
						errmsg("pg_replica could not prepare the WAL segment at %X/%X on timeline %u: %m",
							   LSN_FORMAT_ARGS(start), timeline)));
	close(file);
}

/* The startup process asks for a later timeline only when it has replayed up to the fork. */
static void
leave_if_fork_is_skipped(void)
{
	TimeLineID replayed_on, asked_on;
	XLogRecPtr replayed = GetXLogReplayRecPtr(&replayed_on);
	XLogRecPtr asked;
	bool skips;

	SpinLockAcquire(&WalRcv->mutex);
	asked = WalRcv->receiveStart;
	asked_on = WalRcv->receiveStartTLI;
	skips = !XLogRecPtrIsInvalid(replayed) && asked_on > replayed_on && asked > replayed;
	/* Postgres counts all WAL before the first request on a timeline as received. */
	if (skips && WalRcv->flushedUpto == asked)
		WalRcv->flushedUpto = WalRcv->latestChunkStart = replayed - XLogSegmentOffset(replayed, wal_segment_size);
	SpinLockRelease(&WalRcv->mutex);
	if (!skips)
		return;
	write_empty_first_page(asked_on, asked);
	/* When the WAL receiver has ended, the startup process looks into pg_wal again. */
	ereport(FATAL, (errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					errmsg("pg_replica restarts streaming, because timeline %u ends with an incomplete record at %X/%X",
						   replayed_on, LSN_FORMAT_ARGS(replayed))));
}

/* The WAL receiver calls this before each request for WAL. */
static char *
identify_system(PGR_WALRCV_IDENTIFY_ARGUMENTS)
{
	if (PgrAmWalReceiver())
		leave_if_fork_is_skipped();
	return previous_identify_system(PGR_WALRCV_IDENTIFY_VALUES);
}

void
pgr_incomplete_record_init(void)
{
	previous_identify_system = WalReceiverFunctions->walrcv_identify_system;
	WalReceiverFunctions->walrcv_identify_system = identify_system;
}
