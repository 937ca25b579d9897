/*
 * state/mailbox.h
 *		Requests of SQL sessions to the node worker.
 */
#ifndef PGR_MAILBOX_H
#define PGR_MAILBOX_H

#include "port/atomics.h"

#include "settings/settings.h"

#define PGR_MAILBOX_SLOTS 16
#define PGR_REQUEST_WITHIN_MS Max(10000, 10 * pgr_election_timeout) /* the core answers earlier */
#define PGR_VERB_SIZE 32
#define PGR_ARGUMENTS_MAX 8
#define PGR_ARGUMENTS_SIZE 1024
#define PGR_REPLY_SIZE 2048
#define PGR_NOTICE_SIZE 128

typedef enum PgrRequestState
{
	PGR_REQUEST_FREE = 0,
	PGR_REQUEST_WRITING,   /* a session fills it */
	PGR_REQUEST_POSTED,	   /* the worker has not seen it yet */
	PGR_REQUEST_HELD,	   /* the worker copies the request out, or the answer in */
	PGR_REQUEST_WITHDRAWN, /* the same, and the session has left: the worker frees the slot */
	PGR_REQUEST_TAKEN,	   /* the core has it */
	PGR_REQUEST_ANSWERED   /* the session reads it */
} PgrRequestState;

typedef struct PgrRequest
{
	pg_atomic_uint32 state;		 /* PgrRequestState */
	pg_atomic_uint64 expires_ms; /* later, anybody may free the slot of a session that has died */
	uint64 id;
	int asker; /* index of the session's PGPROC */
	int asker_pid;
	int n_arguments;
	size_t arguments_size;
	pg_atomic_uint32 notice_version;
	char notice[PGR_NOTICE_SIZE]; /* what the request waits for */
	char verb[PGR_VERB_SIZE];
	char arguments[PGR_ARGUMENTS_SIZE]; /* each ended by a zero byte */
	bool ok;
	char reply[PGR_REPLY_SIZE];
} PgrRequest;

/* In _PG_init. */
extern void pgr_mailbox_init(void);

/* Session side: asks and waits, interruptibly.  False: "reply" says why not. */
extern bool pgr_mailbox_ask(const char *verb, int n_arguments, const char **arguments, int timeout_ms, char *reply,
							size_t size);

/* Worker side: a copy of the next unseen request, valid until the next call; or NULL. */
extern PgrRequest *pgr_mailbox_take(void);
extern void pgr_mailbox_answer(uint64 id, bool ok, const char *text);
extern void pgr_mailbox_notice(uint64 id, const char *text);

/* The id of a request whose statement was canceled since the last call, or 0. */
extern uint64 pgr_mailbox_take_canceled(void);

/*
 * A client that asked lately does not have its answer yet.  Takes no lock, so
 * it may err for a session of the same moment.
 */
extern bool pgr_mailbox_owes_answer(void);

/* The session at this place in allProcs waits for an answer. */
extern bool pgr_mailbox_has_request_of(int asker);

/* At the start of a worker: nobody will answer what the last one took. */
extern void pgr_mailbox_disown(void);

#endif /* PGR_MAILBOX_H */
