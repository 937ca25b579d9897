/*
 * fence/confirmed.h
 *		How far a standby may show commits: those that no failover discards (promise P19, decision 56).
 */
#ifndef PGR_CONFIRMED_H
#define PGR_CONFIRMED_H

#include "access/xlogdefs.h"
#include "port/atomics.h"

/*
 * A mark is a keepalive whose time is an inverted position, and so negative.  If its last byte is set, its first field
 * is a promise: marks for the WAL up to there will come without being asked for.
 */
#define PGR_MARK_SIZE (1 + 8 + 8 + 1)
#define PGR_MARK_PROMISE_AT 1
#define PGR_MARK_POSITION_AT 9
#define PGR_MARK_HAS_PROMISE_AT 17

/* A busy primary sends the mark with its next WAL within this time, so it needs neither a promise nor a question. */
#define PGR_MARK_BUSY_MS 2

/* The position of a primary that has not served yet.  It needs replay to go on, so nothing is held back. */
#define PGR_MARK_NOT_YET ((uint64) 0)
/* What the standby flushes before its gate closes is safe.  A stream begins with this, unless a mark comes first. */
#define PGR_MARK_OWN_FLUSH ((uint64) PG_INT64_MAX)

typedef struct PgrConfirmedShared
{
	/* what the core has decided: the action Vouch */
	pg_atomic_uint32 for_standbys;
	pg_atomic_uint32 for_own_wal;
	pg_atomic_uint32 has_primary;
	pg_atomic_uint64 last_vouched; /* what the standbys had confirmed when "for_standbys" ended */

	pg_atomic_uint64 last_commit; /* the end of the last one that replay has begun to show; 0: none since the start */
	pg_atomic_uint64 end;		  /* commits up to here are safe */
	pg_atomic_uint64 credit;	  /* and up to here, as far as they are flushed before the gate closes */
	pg_atomic_uint32 asks;		  /* the WAL receiver is to ask for a mark */
} PgrConfirmedShared;

extern PgrConfirmedShared *pgr_confirmed;

/* In _PG_init. */
extern void pgr_confirmed_init(void);
extern void pgr_marks_init(void);

/* For the node worker. */
extern void pgr_confirmed_vouch(bool for_standbys, bool for_own_wal, bool has_primary);

/* No snapshot that was taken here until now has a commit behind this position. */
extern XLogRecPtr pgr_confirmed_last_commit(void);
extern bool pgr_confirmed_covers(XLogRecPtr commit);
extern void pgr_confirmed_raise(XLogRecPtr end);

/* For who waits for a mark: asks the primary, and returns how long to sleep before asking again. */
extern long pgr_confirmed_ask(int64 since_ms);

/* Whether no automatic failover discards this node's WAL up to here, or no mode promises that. */
extern bool pgr_confirmed_includes(XLogRecPtr end);
extern XLogRecPtr pgr_confirmed_own_flush(TimeLineID *timeline);

/*
 * For who waits for that: sleeps between two looks, and serves interrupts.  A session's wait ends with an ERROR when no
 * more is confirmed for long.
 */
extern void pgr_confirmed_pause(int64 since_ms);
extern void pgr_confirmed_give_up(void);

/* fence/admission.c runs this at the login of any other physical reader than a node.  It must be set before. */
extern void (*pgr_admission_of_outsider)(const char *name);

/* fence/marks.c, at the login of a node's WAL receiver. */
extern void pgr_marks_begin(void);

#endif /* PGR_CONFIRMED_H */
