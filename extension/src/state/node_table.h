/*
 * state/node_table.h
 *		Where the nodes are: what pg_replica.nodes says at the start, and what
 *		the core has said since, for all processes.
 *
 * pgr_config.nodes is each process's copy.  A node keeps its number; that of
 * one that has left belongs to nobody until another takes it, and has no name.
 */
#ifndef PGR_NODE_TABLE_H
#define PGR_NODE_TABLE_H

#include "settings/settings.h"

/* In _PG_init. */
extern void pgr_nodes_init(void);

/* Before the server starts: what the core said in an earlier start. */
extern void pgr_nodes_recall(void);

/* For a process that may wait for a disk: writes it down when it has changed. */
extern void pgr_nodes_keep(void);

/* For the node worker: from now on these, and nobody else. */
extern void pgr_nodes_set(const PgrNode *nodes, int n);

/* Takes over what the node worker was told; call it before using a node's number from an earlier moment. */
extern void pgr_nodes_refresh(void);

/* In pgr_config.nodes, which is refreshed; -1: none of this name. */
extern int pgr_node_number(const char *name);

/* How many there are. */
extern int pgr_node_count(void);

#endif /* PGR_NODE_TABLE_H */
