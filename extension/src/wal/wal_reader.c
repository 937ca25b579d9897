/*
 * wal/wal_reader.c
 *		Reads the records of one timeline in pg_wal, with PostgreSQL's own reader.
 */
#include "postgres.h"
#include "base/compat.h"

#include <fcntl.h>
#include <unistd.h>

#include "wal/wal_position.h"
#include "wal/wal_reader.h"

typedef struct Segments
{
	TimeLineID timeline;
	XLogSegNo number; /* of the file that is open */
	int file;
} Segments;

static int
read_page(XLogReaderState *reader, XLogRecPtr page, int wanted, XLogRecPtr record, char *out)
{
	Segments *segments = reader->private_data;
	XLogSegNo number;

	XLByteToSeg(page, number, wal_segment_size);
	if (segments->file < 0 || segments->number != number)
	{
		if (segments->file >= 0)
			close(segments->file);
		segments->file = pgr_wal_open(segments->timeline, page, O_RDONLY);
		segments->number = number;
	}
	reader->seg.ws_tli = segments->timeline;
	if (segments->file < 0 ||
		pread(segments->file, out, XLOG_BLCKSZ, XLogSegmentOffset(page, wal_segment_size)) != (ssize_t) XLOG_BLCKSZ)
		return -1;
	return XLOG_BLCKSZ;
}

XLogReaderState *
pgr_wal_reader_begin(TimeLineID timeline, XLogRecPtr at, uint64 system_identifier)
{
	XLogReaderRoutine routine = {.page_read = read_page};
	Segments *segments = palloc(sizeof(Segments));
	XLogReaderState *reader;

	segments->timeline = timeline;
	segments->file = -1;
	reader = XLogReaderAllocate(wal_segment_size, NULL, &routine, segments);
	if (reader == NULL)
		ereport(FATAL, (errcode(ERRCODE_OUT_OF_MEMORY), errmsg("out of memory")));
	reader->system_identifier = system_identifier;
	XLogBeginRead(reader, pgr_wal_record_after(at));
	return reader;
}

void
pgr_wal_reader_end(XLogReaderState *reader)
{
	Segments *segments = reader->private_data;

	if (segments->file >= 0)
		close(segments->file);
	pfree(segments);
	XLogReaderFree(reader);
}

bool
pgr_wal_reader_next(XLogReaderState *reader)
{
	char *why;

	return XLogReadRecord(reader, &why) != NULL;
}
