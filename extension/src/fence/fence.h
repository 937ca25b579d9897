/*
 * fence/fence.h
 *		The fence decides whether sessions may write here, and until when.
 */
#ifndef PGR_FENCE_H
#define PGR_FENCE_H

#include "access/xlogdefs.h"
#include "nodes/parsenodes.h"
#include "port/atomics.h"

#define PGR_REASON_SIZE 256
#define PGR_MAX_ADMITTED 32

typedef struct PgrFenceShared
{
	/* CLOCK_BOOTTIME nanoseconds; in the past or 0: closed */
	pg_atomic_uint64 deadline;
	pg_atomic_uint64 term;

	/* raised at each change between open and closed that the worker makes */
	pg_atomic_uint32 changes;

	/* a client has committed since the node worker last looked */
	pg_atomic_uint32 committed;

	/* a commit is acknowledged only when standbys have confirmed it */
	pg_atomic_uint32 quorum;
	/* those that a session's synchronous_commit spared, since the start */
	pg_atomic_uint64 weaker_commits;
	pg_atomic_uint64 weaker_until; /* a failover can lose one until standbys have confirmed this position */
	pg_atomic_uint32 commits;	   /* of sessions that were told to end, and cannot be rolled back */
	pg_atomic_uint32 crowded;	   /* half of all sessions wait for standbys that confirm nothing */

	/* a fast shutdown goes on without the confirmation of the commits that wait */
	pg_atomic_uint32 left_commits;

	/* the fence has been closed since a planned handover */
	pg_atomic_uint32 handed_over;

	/* when the node worker of this primary last stalled for lack of CPU time; 0: never */
	pg_atomic_uint64 starved_ms;

	/* when a lease that has run out was last expected to be renewed, in nanoseconds */
	pg_atomic_uint64 expected;

	/* ordinary users may read in a synchronous mode */
	pg_atomic_uint32 reads;
	/* of the action KeepReaders */
	pg_atomic_uint64 readers_until_ms;
	/* since when no application can read here, or 0; and the unconfirmed commit that was the reason then, if any */
	pg_atomic_uint64 unreadable_ms;
	pg_atomic_uint64 unreadable_commit;

	pg_atomic_uint32 why_version; /* see base/shared_text.h */
	char why[PGR_REASON_SIZE];

	/* physical replication that may connect */
	pg_atomic_uint32 admitted_version;
	uint32 n_admitted;
	char admitted[PGR_MAX_ADMITTED][NAMEDATALEN];
} PgrFenceShared;

extern PgrFenceShared *pgr_fence;

/* In _PG_init. */
extern void pgr_fence_init(void);
extern void pgr_fence_statements_init(void);

/*
 * For the node worker only.  A deadline of 0 closes; when the function
 * returns, every check that starts from now on finds the fence closed.  With a
 * deadline in the past writes are held instead of refused: each waits up to
 * one election timeout for the fence to be opened again.
 */
extern void pgr_fence_set_lease(int64 deadline_ms, int64 term, const char *why, bool quorum);

/*
 * Back to closed, nobody admitted, no reads: at each start.  A crash restart
 * inside the postmaster keeps our memory, and with it the rest of a lease.
 * Nobody may write, or read what was waiting for a standby, before the cluster
 * has confirmed this node again (rule B19).
 */
extern void pgr_fence_reset(void);

extern bool pgr_fence_is_open(void);

/* Whether the node worker has stalled for lack of CPU time lately.  It may then be late with the lease again. */
extern bool pgr_fence_was_starved(void);

/* So long a write waits for a lease that has run out. */
extern int64 pgr_fence_renewal_patience_ms(void);

/* While the node still leads, sessions wait for a lease that has run out.  It closes the fence when it gives up. */
extern void pgr_fence_expect_renewal(void);

/* Gives a lease that has run out a moment to be renewed, without serving interrupts.  True: the fence is open. */
extern bool pgr_fence_reopens(void);

/* It is closed, and not only for a moment in which the lease is late. */
extern bool pgr_fence_stays_closed(void);

/* Why writes are refused, as the clients are told; always a text. */
extern void pgr_fence_reason(char *out, size_t size);

/* For the commit: the client is never told, or only after one more look. */
extern void pgr_fence_suppress_answer(const char *why);
extern void pgr_fence_watch_answer(void);

/* At the login of a session. */
extern void pgr_fence_watch_connection(void);

/* The SQLSTATE of a refused write, which ends this session after its transaction; or 0. */
extern int pgr_fence_refusal;

/* ERROR unless this server may write now.  A session that has known it as the primary ends after that transaction. */
extern void pgr_fence_require(void);
extern void pgr_fence_require_second_phase(void);
extern void pgr_fence_require_answer(void);
extern void pgr_fence_await_election(int64 age_ms);

/* The client is told, or has been, whether this server is the primary. */
extern void pgr_fence_note_role(void);

/* The client of this session may take the server for the primary. */
extern bool pgr_fence_known_as_primary;

/* fence/functions.c: the built-in functions that write without a transaction id. */
extern void pgr_fence_functions_init(void);
extern bool pgr_fence_function_writes(Oid function);
extern bool pgr_fence_function_asks_for_data(Oid function);

/* This transaction has used one of them. */
extern bool pgr_fence_function_has_written;

/* Between fence/fence.c, fence/lease.c and fence/statements.c. */
extern void pgr_lease_init(void);

/*
 * fence/commit.c: what standbys must have confirmed.  A commit begins before
 * its WAL is flushed, and is forgotten when it has ended either way.
 */
extern void pgr_commit_begins(bool prepare);
extern void pgr_commit_prepared_begins(void);
extern void pgr_commit_prepared_ended(void);
extern bool pgr_commit_ended_prepared(void);
extern bool pgr_commit_is_confirmed(bool prepare);
extern void pgr_commit_forget(void);

/* The same for a subscription's worker, which commits and answers in its own way. */
extern bool pgr_commit_reached_standbys(XLogRecPtr end);
extern bool pgr_commit_may_be_weaker(void);

/* fence/subscription.c */
extern void pgr_fence_subscription_init(void);

/* fence/wait.c: from where it cannot be rolled back, a commit waits to the end. */
extern void pgr_wait_begins(bool writes);
extern void pgr_wait_remove_callback(void);
extern void pgr_wait_ends(void);
extern bool pgr_wait_has_hung_up(void);
extern bool pgr_commits_wait(void);

/* restart/restart.c says how long such a wait may sleep in a fast shutdown.  0: it may end.  Negative: none runs. */
extern long (*pgr_wait_in_shutdown)(void);

/* For the node worker of a primary, several times in an election timeout. */
extern void pgr_wait_look(void);

/* fence/reads.c */
extern void pgr_reads_allow(bool allowed);
extern bool pgr_reads_are_allowed(void);
extern bool pgr_reads_must_wait(void);
extern void pgr_reads_require(List *relations, bool with_children);
extern void pgr_reads_require_function(Oid function);
extern void pgr_reads_require_copy(CopyStmt *statement);
extern int64 pgr_reads_look(void); /* the node worker calls it several times in an election timeout */
struct Port;
extern void pgr_reads_admit(struct Port *port);

/* fence/login.c */
extern void pgr_login_is_of_a_node(void);
extern void pgr_login_begins(void);
extern void pgr_login_is_over(void);

/* fence/admission.c */
extern void pgr_admission_init(void);
extern void (*pgr_admission_of_logical_reader)(void); /* runs at such a login, and must be set before the first */
extern void pgr_admission_allow(const char **names, int n);

/*
 * Does the name say it comes from a node, of this cluster or another: is it <node>_i... or
 * ..._i<letters and digits>_t<digits>?  A WAL receiver with such a name was admitted under that name.
 */
extern bool pgr_admission_is_of_a_node(const char *name);

extern bool pgr_admission_is_of_a_clone(const char *name);

#endif /* PGR_FENCE_H */
