/*
 * http/answer.h
 *		The answers of the health port, and the facts that they are made from.
 */
#ifndef PGR_HTTP_ANSWER_H
#define PGR_HTTP_ANSWER_H

#include "lib/stringinfo.h"

#include "http/request.h"
#include "state/published_tables.h"

/*
 * This server at this moment, from shared memory, not from what was published;
 * only the tables are the node worker's last word.
 */
typedef struct PgrHttpFacts
{
	const char *node;
	const char *version;
	const char *server_version;
	const char *sync_mode;
	int64 now_ms; /* by the wall clock, since 1970 */

	bool stopping;
	bool recovering; /* a standby, or one that is still starting */
	bool takes_sessions;
	bool fence_open;		/* a commit that begins now is acknowledged */
	char fence_reason[256]; /* why not */
	int64 lease_left_ms;
	bool reads_allowed;
	bool streaming;
	bool synchronous; /* commits may wait for this standby */
	int64 lag_bytes;  /* of what is replayed; -1: not known */

	int64 heartbeat_age_ms; /* of the node worker */
	bool worker_alive;
	uint32 worker_starts;
	uint64 weaker_commits;

	uint32 timeline;
	uint64 flushed_lsn;
	uint64 replayed_lsn;

	PgrTable status; /* as the SQL functions of these names */
	PgrTable members;
	PgrTable history;
	PgrTable findings;	   /* what check() said when it was looked at last */
	int64 findings_age_ms; /* -1: it was not yet */
	PgrTable rules;
} PgrHttpFacts;

/*
 * Does the answer need the tables?  To read them may take a moment when the
 * node worker was frozen while it wrote them, and a no must not wait for that.
 */
extern bool pgr_http_needs_tables(const PgrHttpRequest *request);

/* The whole answer, headers and all, into an empty text. */
extern void pgr_http_answer(StringInfo out, const PgrHttpRequest *request, const PgrHttpFacts *facts);

/* http/metrics.c */
extern void pgr_http_metrics(StringInfo out, const PgrHttpFacts *facts);

#endif /* PGR_HTTP_ANSWER_H */
