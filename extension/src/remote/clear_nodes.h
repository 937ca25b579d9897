/*
 * remote/clear_nodes.h
 *		The first start of this release beside nodes that run without encryption.
 */
#ifndef PGR_CLEAR_NODES_H
#define PGR_CLEAR_NODES_H

/* In the postmaster or a trial of its start.  Why this node could not work with the others as they run, or NULL. */
extern const char *pgr_clear_nodes_obstacle(void);

/* After that: the logical slots of a primary of release 1.8.0, which sends no list of them. */
extern const char *pgr_clear_nodes_slots;

#endif /* PGR_CLEAR_NODES_H */
