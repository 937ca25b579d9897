/*
 * http/request.h
 *		A request to the health port.
 *
 * Like http/answer.h it needs no server, so strangers' bytes are tried on it
 * by tests and a fuzzer.
 */
#ifndef PGR_HTTP_REQUEST_H
#define PGR_HTTP_REQUEST_H

/* The request line and all headers; browsers send a few hundred bytes. */
#define PGR_HTTP_REQUEST_MAX 8192
#define PGR_HTTP_TARGET_MAX 256

typedef enum PgrHttpMethod
{
	PGR_HTTP_GET,
	PGR_HTTP_HEAD,	 /* the same answer without its body */
	PGR_HTTP_OPTIONS /* what HAProxy's httpchk sends */
} PgrHttpMethod;

typedef struct PgrHttpRequest
{
	PgrHttpMethod method;
	char path[PGR_HTTP_TARGET_MAX];	 /* as it came, up to the question mark */
	char query[PGR_HTTP_TARGET_MAX]; /* what is behind it */

	/* 0, or the status of a refusal and its reason */
	int refused;
	const char *problem;
} PgrHttpRequest;

/*
 * Looks at all that has come so far.  False: a request may still come of it.
 * PGR_HTTP_REQUEST_MAX bytes always give a request or a refusal.
 */
extern bool pgr_http_request_read(const char *bytes, size_t length, PgrHttpRequest *request);

#endif /* PGR_HTTP_REQUEST_H */
