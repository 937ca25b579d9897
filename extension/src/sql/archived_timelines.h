/*
 * sql/archived_timelines.h
 *		The timelines that the WAL archive knows.
 */
#ifndef PGR_ARCHIVED_TIMELINES_H
#define PGR_ARCHIVED_TIMELINES_H

#include "access/xlogdefs.h"

/* Fetches the history files of later timelines into pg_wal, and returns the highest number; 0 unless data is restored.
 */
extern TimeLineID pgr_archived_timelines_fetch(void);

#endif /* PGR_ARCHIVED_TIMELINES_H */
