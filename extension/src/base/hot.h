/*
 * base/hot.h
 *		Keeps the code and data that every statement uses in few pages.
 *
 * Many processors forget where pages are each time a process enters the kernel,
 * and to find one page again costs more than what is done there.
 */
#ifndef PGR_HOT_H
#define PGR_HOT_H

/* a function */
#define PGR_HOT __attribute__((hot))

/* a variable */
#define PGR_HOT_DATA __attribute__((section("pgr_hot_data")))

#endif /* PGR_HOT_H */
