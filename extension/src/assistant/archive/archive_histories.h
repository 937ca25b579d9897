/*
 * assistant/archive/archive_histories.h
 *		The history files that a new primary hands to its archiver.
 */
#ifndef PGR_ARCHIVE_HISTORIES_H
#define PGR_ARCHIVE_HISTORIES_H

#include "access/xlogdefs.h"
#include "nodes/pg_list.h"

extern void pgr_archive_histories_inherit(List *history, XLogSegNo first, TimeLineID known);

#endif /* PGR_ARCHIVE_HISTORIES_H */
