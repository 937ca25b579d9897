/*
 * start_children.h
 *		The children that the postmaster has while there is no server.
 */
#ifndef PGR_START_CHILDREN_H
#define PGR_START_CHILDREN_H

/* Both end with FATAL when an operator stops the server. */

/* Waits until the helper has done its work on the data directory.  The node votes meanwhile. */
extern void pgr_children_work(void);

/* Lets the node vote until the time has come, or until "is_over", if there is one, says so. */
extern void pgr_children_vote(int64 until_ms, bool (*is_over)(void));

#endif /* PGR_START_CHILDREN_H */
