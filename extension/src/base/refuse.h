/*
 * base/refuse.h
 *		The error of an SQL function that the state of the server does not allow.
 */
#ifndef PGR_REFUSE_H
#define PGR_REFUSE_H

/* The server is not as this call needs it.  The arguments are those of ereport(). */
#define REFUSE(...) ereport(ERROR, errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE), __VA_ARGS__)

#endif /* PGR_REFUSE_H */
