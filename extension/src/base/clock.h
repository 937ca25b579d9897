/*
 * base/clock.h
 *		The clock of leases and time limits: CLOCK_BOOTTIME, which goes on while
 *		the machine is suspended.
 */
#ifndef PGR_CLOCK_H
#define PGR_CLOCK_H

#include <time.h>

static inline int64
pgr_now_ns(void)
{
	struct timespec now;

	clock_gettime(CLOCK_BOOTTIME, &now);
	return (int64) now.tv_sec * INT64CONST(1000000000) + now.tv_nsec;
}

static inline int64
pgr_now_ms(void)
{
	return pgr_now_ns() / 1000000;
}

/* The pause before the next attempt: "first", doubled so many times, and at most "most". */
static inline int64
pgr_clock_backoff(uint32 doublings, int64 first, int64 most)
{
	return Min(first << Min(doublings, 20), most);
}

#endif /* PGR_CLOCK_H */
