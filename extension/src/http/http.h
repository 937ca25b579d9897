/*
 * http/http.h
 *		The health port: a worker of its own that answers HTTP.
 *
 * It reads shared memory, changes nothing, and has nothing to do with the
 * voting loop.
 */
#ifndef PGR_HTTP_H
#define PGR_HTTP_H

#include "http/answer.h"

/* Both families of "*" and "localhost". */
#define PGR_HTTP_ADDRESSES 2

/* In _PG_init: the worker begins now, or with the reload that sets pg_replica.http_listen. */
extern void pgr_http_init(void);
extern PGDLLEXPORT void pgr_http_main(Datum argument);

/* http/listen.c: whether pg_replica.http_listen names an address and a port. */
extern bool pgr_http_listen_is_valid(const char *value);

/* Whether this server could listen with that value instead of the present one.  errno says why not. */
extern bool pgr_http_can_listen(const char *value);

/*
 * Tries to listen where it does not yet, and returns when to try again, or
 * PG_INT64_MAX.  A new listener is added to the epoll set with its number.
 */
extern int64 pgr_http_listen(int epoll_fd, int64 now);
extern int pgr_http_accept(int listener);

/* The setting has changed: nothing is listened on until the next pgr_http_listen(). */
extern void pgr_http_listen_anew(void);

/* http/facts.c: this server at this moment. */
extern void pgr_http_look(PgrHttpFacts *facts);

#endif /* PGR_HTTP_H */
