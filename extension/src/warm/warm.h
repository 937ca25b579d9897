/*
 * warm/warm.h
 *		Keeps a standby ready to run at full speed: the primary's pages, and autovacuum's counters.
 */
#ifndef PGR_WARM_H
#define PGR_WARM_H

#include "lib/stringinfo.h"
#include "port/atomics.h"

/* Backups and pg_rewind leave this directory out. */
#define PGR_WARM_PAGES "pg_stat_tmp/pg_replica.pages"
#define PGR_WARM_COUNTERS "pg_stat_tmp/pg_replica.counters"

/* Round, Host.Call and Host.Slot of pgreplica.warm say what these mean. */
/* clang-format off */
typedef enum PgrWarmRound
{
	WARM_LIST_COUNTERS, WARM_FETCH_COUNTERS, WARM_LIST_PAGES, WARM_LOAD_PAGES
} PgrWarmRound;

typedef enum PgrWarmCall
{
	WARM_RECALL, WARM_NOTE, WARM_NOW, WARM_CPU, WARM_SLEEP, WARM_TEXT, WARM_VARIABLE, WARM_SCAN, WARM_NAME,
	WARM_BUFFERED, WARM_APPEND, WARM_FINISH, WARM_FETCHED,
	WARM_KEEP, WARM_OPEN, WARM_CACHED, WARM_READ, WARM_TOUCH, WARM_FORGET
} PgrWarmCall;

typedef enum PgrWarmSlot
{
	WARM_COUNTERS_DUE, WARM_COUNTERS_SOONEST, WARM_PAGES_DUE, WARM_PAGES_SOONEST, WARM_ACTIVE_AT, WARM_LAG_BYTES,
	WARM_PAGE_BYTES, WARM_PERCENT, WARM_RESTS_UNTIL, WARM_KEPT, WARM_LOSSES, WARM_HOUR_ENDS, WARM_SPENT
} PgrWarmSlot;
/* clang-format on */

/* All that the worker shares with its children. */
typedef struct PgrWarmMemory
{
	int64 slots[WARM_SPENT + 1];
	uint32 checksum; /* of the counters that were stored last */
	int64 scans;	 /* the primary's, in those counters */
} PgrWarmMemory;

extern volatile PgrWarmMemory *pgr_warm;

/* worker.c */
extern void pgr_warm_init(void);   /* in _PG_init */
extern int pgr_warm_percent(void); /* of the primary's pages that are in memory here; -1: not known */

/* calls.c, in a child.  "list" is what was fetched or collected, which has taken "spent_us" of the worker's time. */
extern bool pgr_warm_run(PgrWarmRound round, StringInfo list, int64 spent_us);
extern void pgr_warm_detach(void);
extern bool pgr_warm_store(const char *path, const StringInfoData *list);

/* counters.c.  All but the check are for the worker. */
extern void pgr_counters_collect(StringInfo list);
extern bool pgr_counters_are_whole(const char *list, size_t length, uint32 *checksum, int64 *scans);
extern void pgr_counters_forget(void);
extern void pgr_counters_restore(void);

#endif /* PGR_WARM_H */
