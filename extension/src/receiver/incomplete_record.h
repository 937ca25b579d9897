/*
 * receiver/incomplete_record.h
 *		A standby gives up an incomplete record at the end of a timeline's last segment.
 */
#ifndef PGR_RECEIVER_INCOMPLETE_RECORD_H
#define PGR_RECEIVER_INCOMPLETE_RECORD_H

/* In the postmaster, after libpqwalreceiver was loaded. */
extern void pgr_incomplete_record_init(void);

#endif /* PGR_RECEIVER_INCOMPLETE_RECORD_H */
