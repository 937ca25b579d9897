/*
 * http/answer.h
 *		The answers of the health port, and the facts that they are made from.
 *
 * None of this needs a server, so tests and a fuzzer try strangers' bytes on it.
 */
#ifndef PGR_HTTP_ANSWER_H
#define PGR_HTTP_ANSWER_H

/* The request line and all headers.  Request.java refuses a request that is not complete with so many bytes. */
#define PGR_HTTP_REQUEST_MAX 8192

/* This server at this moment, from shared memory. */
typedef struct PgrHttpFacts
{
	const char *node;
	const char *version;
	const char *server_version;
	const char *sync_mode;
	const char *cluster_id; /* empty unless this is a primary that can commit */
	int64 started_us;		/* pg_postmaster_start_time(), since 1970 */
	int64 now_ms;			/* by the wall clock, since 1970 */

	bool stopping;
	bool recovering; /* a standby, or one that is still starting */
	bool takes_sessions;
	bool fence_open;		/* a commit that begins now is acknowledged */
	char fence_reason[256]; /* why not */
	int64 lease_left_ms;
	bool reads_allowed;
	bool streaming;
	bool keeps_readers;	  /* this standby may be read without a stream, as during a failover */
	bool excluded;		  /* pg_replica.load_balance is off */
	bool sorts_otherwise; /* than the data is sorted, and pg_replica.allow_collation_mismatch is off */
	bool synchronous;	  /* commits may wait for this standby */
	int64 lag_bytes;	  /* of what is replayed; -1: not known */

	int64 heartbeat_age_ms; /* of the node worker */
	bool worker_alive;
	uint32 worker_starts;
	int64 leader_silence_ms;
	uint64 weaker_commits;

	uint32 timeline;
	uint64 flushed_lsn;
	uint64 replayed_lsn;

	int64 findings_age_ms; /* since the check worker published its table */
} PgrHttpFacts;

/* The second word of a request.  Whether the request is valid is decided in Java. */
typedef struct PgrHttpTarget
{
	char text[256];
	char *path;
	char *query; /* what follows the question mark; NULL: nothing does */
} PgrHttpTarget;

/* http/verdict.c */
extern void pgr_http_target(const char *request, PgrHttpTarget *target);

/*
 * Does the answer need the published tables?  To read them may take a moment when the
 * node worker was frozen while it wrote them, and a no must not wait for that.
 */
extern bool pgr_http_needs_tables(const PgrHttpTarget *target);

/* The status of a health check, and why it is not 200.  0: the path is not that of a health check. */
extern int pgr_http_verdict(const PgrHttpTarget *target, const PgrHttpFacts *facts, const char **why);

/* http/answer.c: starts the Java runtime, and collects its garbage between requests. */
extern void pgr_http_answers_start(void);
extern void pgr_http_answers_tidy(void);

/* True when Java has failed in this process.  Only health checks are answered then, without a body. */
extern bool pgr_http_answers_are_bare(void);

/* The whole response and its length, valid until the next call.  0: the request is not complete yet. */
extern int32 pgr_http_answer(const char *request, int32 length, const PgrHttpTarget *target, const PgrHttpFacts *facts,
							 const char **response);

#endif /* PGR_HTTP_ANSWER_H */
