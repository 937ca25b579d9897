/*
 * receiver/hold.h
 *		Takes the primary's marks, and holds the replay of a commit back until one covers it.
 */
#ifndef PGR_HOLD_H
#define PGR_HOLD_H

/* In _PG_init. */
extern void pgr_hold_init(void);

/* In the WAL receiver.  True: the message was a mark, and is not for PostgreSQL. */
extern void pgr_hold_stream_begins(void);
extern bool pgr_hold_take_mark(const char *message, int length);

/* In the WAL receiver, when it may have nothing left to flush. */
extern void pgr_hold_wake(void);

/* The gate has left the stream's epoch, and this node has not reported its WAL yet. */
extern void pgr_hold_end(void);

/* For how long replay has waited for the present commit; negative if it does not. */
extern int64 pgr_hold_age_ms(void);

#endif /* PGR_HOLD_H */
