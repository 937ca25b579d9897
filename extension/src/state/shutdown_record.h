/*
 * state/shutdown_record.h
 *		Where the last shutdown checkpoint ends that this server has replayed.
 */
#ifndef PGR_SHUTDOWN_RECORD_H
#define PGR_SHUTDOWN_RECORD_H

#include "access/xlogdefs.h"

/* In _PG_init. */
extern void pgr_shutdown_record_init(void);

/* Invalid if there was none since the server started. */
extern XLogRecPtr pgr_shutdown_record_end(void);

#endif /* PGR_SHUTDOWN_RECORD_H */
