/*
 * fence/sequences.h
 *		A statement that has taken a number from a sequence ends only when no failover gives it again.
 */
#ifndef PGR_SEQUENCES_H
#define PGR_SEQUENCES_H

#include "executor/execdesc.h"

/* This transaction has set up a call of nextval(), other than for a column's default. */
extern bool pgr_sequences_are_used;
extern void pgr_sequences_note_use(void);

/* In such a transaction, ask this before a plan is set up, and hand the answer to the next function afterwards. */
extern uint64 pgr_sequences_loose_calls(void);
extern void pgr_sequences_note_plan(QueryDesc *query, uint64 loose_calls_before);

/* In such a transaction, before and after each run of a plan. */
extern void pgr_sequences_note_run(QueryDesc *query);
extern void pgr_sequences_note_end_of_run(QueryDesc *query);

/* While this callback is the innermost context of errors, a call of nextval() is set up to fill rows. */
extern void pgr_sequences_fill_rows(void *unused);

/* In such a transaction, before each message to the client.  It may wait, and raise an ERROR. */
extern void pgr_sequences_check_message(char type, const char *message);

#endif /* PGR_SEQUENCES_H */
