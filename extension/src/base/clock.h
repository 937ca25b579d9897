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

#endif /* PGR_CLOCK_H */
