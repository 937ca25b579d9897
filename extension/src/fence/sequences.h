/*
 * fence/sequences.h
 *		A statement that has taken a number from a sequence ends only when no failover gives it again.
 */
#ifndef PGR_SEQUENCES_H
#define PGR_SEQUENCES_H

/* This transaction has set up a call of nextval(), other than for a column's default. */
extern bool pgr_sequences_are_used;
extern void pgr_sequences_note_use(void);

/* A plan does not tell a call of nextval() from a default, but the statement's text does. */
extern bool pgr_sequences_are_asked_for(const char *statement);

/* In such a transaction, before each message to the client.  It may wait, and raise an ERROR. */
extern void pgr_sequences_check_message(char type, const char *message);

#endif /* PGR_SEQUENCES_H */
