/*
 * fence/commit_token.h
 *		The token by which a client can ask, after a lost connection, whether its transaction was committed.
 */
#ifndef PGR_COMMIT_TOKEN_H
#define PGR_COMMIT_TOKEN_H

#include "access/timeline.h"

#define PGR_TOKEN_SIZE 80

typedef struct PgrToken
{
	unsigned long long xid; /* of the top transaction, with its epoch */
	unsigned long long end; /* of a WAL record that carries this ID or a later one */
	TimeLineID timeline;
	unsigned long long mark; /* see pgr_token_mark() */
} PgrToken;

/* Gives the transaction an ID, and writes a WAL record that carries it.  Returns the end of that record. */
extern XLogRecPtr pgr_token_log(void);

/* A hash of this cluster's ID, or 0 if the node worker has not published one. */
extern uint64 pgr_token_cluster(void);

/*
 * What tells a timeline of this server's history from another one with its number: where it began, and when its primary
 * was appointed.  Machines that were restored from snapshots give numbers again.  False: nothing is published.
 */
extern bool pgr_token_mark(const TimeLineHistoryEntry *timeline, unsigned long long *mark);

/* Writes a token of the running transaction to "text".  False: the node worker has published no cluster. */
extern bool pgr_token_make(char *text);

typedef enum PgrTokenKind
{
	PGR_TOKEN_GENUINE,
	PGR_TOKEN_FOREIGN, /* the checksum is wrong: the token is damaged, or of another cluster */
	PGR_TOKEN_MALFORMED
} PgrTokenKind;

/* White space around the token is ignored. */
extern PgrTokenKind pgr_token_read(const char *text, uint64 cluster, PgrToken *token);

/* This transaction has declared a cursor WITH HOLD.  The commit runs its query, which may write. */
extern bool pgr_token_cursor_is_held;

/* The client has been told something about the running transaction, which must be taken back at its end. */
extern bool pgr_token_is_reported;

/* Call it before a ReadyForQuery, with the transaction status in that message. */
extern void pgr_token_report(char status);

#endif /* PGR_COMMIT_TOKEN_H */
