/*
 * receiver/first_segment.h
 *		A standby does not fill the first segment of a new timeline with zeros.
 */
#ifndef PGR_FIRST_SEGMENT_H
#define PGR_FIRST_SEGMENT_H

/* In _PG_init, after pgr_wal_receiver_wrap(). */
extern void pgr_first_segment_init(void);

#endif /* PGR_FIRST_SEGMENT_H */
