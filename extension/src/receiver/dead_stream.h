/*
 * receiver/dead_stream.h
 *		Tells a stream whose packets are dropped from one whose primary is idle.
 */
#ifndef PGR_DEAD_STREAM_H
#define PGR_DEAD_STREAM_H

/* A standby status update: 'r', three positions, the time, and whether the sender is to reply. */
#define PGR_STATUS_SIZE (1 + 4 * 8 + 1)

/* In the WAL receiver, with a message for its upstream: returns it, or a copy that asks for an answer. */
extern const char *pgr_dead_stream_ping(const char *message, int length);

/* In the WAL receiver, when nothing has come: the status update that it is to send again as a ping, or NULL. */
extern const char *pgr_dead_stream_status_to_repeat(void);

/* In the WAL receiver: a stream has begun, or something has come over it. */
extern void pgr_dead_stream_heard(void);

/* Whether the gate streams, and that stream has owed an answer for some seconds. */
extern bool pgr_dead_stream_is_silent(void);

/* In the node worker, at each observation while the gate streams: whether that stream is from a site that is lost. */
extern bool pgr_dead_stream_look(void);

#endif /* PGR_DEAD_STREAM_H */
