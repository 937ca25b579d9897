/*
 * fence/sleepers.h
 *		Sessions sleep until the node worker has news for them.
 */
#ifndef PGR_SLEEPERS_H
#define PGR_SLEEPERS_H

typedef enum PgrNews
{
	PGR_NEWS_OF_LEASE = 1,
	PGR_NEWS_OF_DRAIN,
	PGR_NEWS_OF_READS
} PgrNews;

/* In _PG_init, when max_connections is final. */
extern void pgr_sleepers_init(void);

/* In a loop: expect the news, then look at what is waited for, then sleep.  No news is missed in this order. */
extern void pgr_sleepers_expect(PgrNews news);
extern void pgr_sleepers_sleep(int64 limit_ms, uint32 wait_event);

/* For the node worker, after a change.  It takes no lock. */
extern void pgr_sleepers_wake(PgrNews news);

#endif /* PGR_SLEEPERS_H */
