/*
 * wal/wal_reader.h
 *		Reads the records of one timeline in pg_wal, with PostgreSQL's own reader.
 */
#ifndef PGR_WAL_READER_H
#define PGR_WAL_READER_H

#include "access/xlogreader.h"

/* "at" is where the first record begins, or where the one before it ends. */
extern XLogReaderState *pgr_wal_reader_begin(TimeLineID timeline, XLogRecPtr at, uint64 system_identifier);

/* False at the end of the WAL, but also at a missing file or a damaged record. */
extern bool pgr_wal_reader_next(XLogReaderState *reader);

extern void pgr_wal_reader_end(XLogReaderState *reader);

#endif /* PGR_WAL_READER_H */
