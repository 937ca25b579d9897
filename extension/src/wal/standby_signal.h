/*
 * wal/standby_signal.h
 *		The file that has a server start as a standby.
 */
#ifndef PGR_STANDBY_SIGNAL_H
#define PGR_STANDBY_SIGNAL_H

#include "access/xlogdefs.h"

/*
 * In the postmaster, before recovery: the file is there.  "is_node" says whether
 * this data belongs to a cluster already.  False: errno says why it is not there.
 */
extern bool pgr_standby_signal_ensure(bool is_node);

/*
 * In the assistant, now and then: a promotion has removed the file, and the next
 * start needs it, also one without pg_replica.
 */
extern void pgr_standby_signal_tend(void);

/* In the assistant: notes that the data is on this timeline, or is about to be, and that the file is there. */
extern void pgr_standby_signal_guards(TimeLineID timeline);

/* Before a start: whether the server has last run as a primary without pg_replica, because the file was removed. */
extern bool pgr_standby_signal_was_evaded(void);

/*
 * For a server that cannot be a standby, as pg_upgrade and "postgres --single"
 * start it: until it ends the file is away, if this data was a primary's.
 */
extern void pgr_standby_signal_lift(void);

/* Whether the server was a primary before this start, or when it was no node yet. */
extern bool pgr_standby_signal_is_of_a_primary(void);

#endif /* PGR_STANDBY_SIGNAL_H */
