/*
 * wal/later_commits.c
 *		Whether this server's WAL has a commit after a given position (decision 42).
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/timeline.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "access/xlogrecovery.h"

#include "base/guard.h"
#include "wal/later_commits.h"
#include "wal/wal_reader.h"

#define MOST_BYTES ((uint64) 80 * 1024 * 1024)

typedef struct Search
{
	TimeLineID timeline;
	XLogRecPtr end; /* of the records that are known to commit nothing */
	bool ran_out;	/* of records, before a commit and before MOST_BYTES */
	bool reached_fork;
} Search;

/* Every step of a two-phase commit counts: the client was told that it is durable. */
static bool
is_commit(XLogReaderState *reader)
{
	uint8 operation = XLogRecGetInfo(reader) & XLOG_XACT_OPMASK;

	return XLogRecGetRmid(reader) == RM_XACT_ID && operation != XLOG_XACT_ABORT && operation != XLOG_XACT_ASSIGNMENT &&
		   operation != XLOG_XACT_INVALIDATIONS;
}

static void
read_to_first_commit(XLogReaderState *reader, Search *search)
{
	uint64 bytes = 0;

	while (pgr_wal_reader_next(reader))
	{
		bytes += XLogRecGetTotalLen(reader);
		if (is_commit(reader) || bytes > MOST_BYTES)
			return;
		search->end = reader->EndRecPtr;
	}
	search->ran_out = true;
}

static void
run_search(void *argument)
{
	Search *search = argument;
	XLogReaderState *reader = pgr_wal_reader_begin(search->timeline, search->end, GetSystemIdentifier());

	PG_TRY();
	{
		read_to_first_commit(reader, search);
	}
	PG_FINALLY();
	{
		pgr_wal_reader_end(reader);
	}
	PG_END_TRY();
}

/* With archiving, the old timeline's last segment is renamed.  The new timeline begins with a copy of it. */
static void
run_search_to_fork(void *argument)
{
	Search *search = argument;
	XLogRecPtr fork = tliSwitchPoint(search->timeline, readTimeLineHistory(GetWALInsertionTimeLine()), NULL);

	run_search(search);
	search->timeline = GetWALInsertionTimeLine();
	if (search->end < fork)
		run_search(search);
	search->reached_fork = !XLogRecPtrIsInvalid(fork) && search->end >= fork;
}

bool
pgr_wal_has_no_commit_after(TimeLineID timeline, XLogRecPtr from)
{
	Search search = {.timeline = timeline, .end = from};
	TimeLineID replayed_on;
	XLogRecPtr replayed;
	char error[256];
	bool primary = !RecoveryInProgress();

	if (XLogRecPtrIsInvalid(from))
		return false;
	if (!pgr_guarded(primary ? run_search_to_fork : run_search, &search, error, sizeof(error)))
		ereport(LOG, (errmsg("pg_replica could not read the WAL after %X/%X: %s", LSN_FORMAT_ARGS(from), error)));
	if (primary)
		return search.reached_fork;
	/* The records also run out at a segment that a checkpoint has removed.  Recovery has then come further. */
	replayed = GetXLogReplayRecPtr(&replayed_on);
	return search.ran_out && search.end > from && replayed_on == timeline && search.end >= replayed;
}
