/*
 * fence/stale_answers.h
 *		A session that has known this server as the primary gets no answer without the lease.
 */
#ifndef PGR_STALE_ANSWERS_H
#define PGR_STALE_ANSWERS_H

#include "nodes/plannodes.h"

/* Before each of them runs, also inside of a function.  They raise an ERROR if no answer could be given. */
extern void pgr_stale_note_plan(PlannedStmt *plan, bool seen_open); /* the caller has just looked at the fence */
extern void pgr_stale_note_function(Oid function, bool asks_for_data);
extern void pgr_stale_note_utility(Node *utility, bool of_client);

/* The client's statement has made a transaction durable. */
extern void pgr_stale_note_commit(void);

/* Before a message goes into the send buffer: an ERROR if it is part of an answer that must not be given. */
extern void pgr_stale_check_message(char type, const char *message, size_t length);

#endif /* PGR_STALE_ANSWERS_H */
