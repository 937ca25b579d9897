/*
 * base/own_session.h
 *		The session of a background worker of ours.
 */
#ifndef PGR_OWN_SESSION_H
#define PGR_OWN_SESSION_H

/*
 * Connects the worker to this database, or, if "name" is NULL, to the one of this
 * number.  Nothing that was set for clients counts in it, for whichever database
 * or role, or for the server.
 */
extern void pgr_session_begin(const char *name, Oid number);

/* A transaction in it, with a snapshot, in which SPI can be used. */
extern void pgr_session_transaction_begin(void);
extern void pgr_session_transaction_end(void);

/*
 * The owner of a database can put operators of its own into the search path of a superuser's session.  This hides them
 * until AtEOXact_GUC() is called with the result.
 */
extern int pgr_session_secure_path(void);

/* In any transaction: the first value that a query gives, palloc'd, or NULL.  "argument" is its $1, if it has one. */
extern char *pgr_session_value(const char *sql, const char *argument);

#endif /* PGR_OWN_SESSION_H */
