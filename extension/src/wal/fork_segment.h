/*
 * wal/fork_segment.h
 *		The WAL segments in which a timeline left another one.
 */
#ifndef PGR_SEGMENTS_H
#define PGR_SEGMENTS_H

/*
 * Each of them holds all that was written before the fork, as on the primary.
 * The WAL receiver may go on writing meanwhile.  Needs no shared memory.
 * Returns how many were incomplete; what cannot be read stays as it is.
 */
extern int pgr_segments_complete(void);

#endif /* PGR_SEGMENTS_H */
