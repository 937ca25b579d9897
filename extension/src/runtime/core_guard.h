/*
 * runtime/core_guard.h
 *		The Java core, kept from taking the server down with it.
 *
 * Each function answers false, or a negative number, when the core broke an invariant or died
 * (arithmetic fault, stack overflow, abort); "problem" then says how.  The
 * caller must leave the process: the core is never entered again.
 */
#ifndef PGR_CORE_GUARD_H
#define PGR_CORE_GUARD_H

#include "runtime/core.h"

extern bool pgr_core_guard_start(char *problem, size_t size);

/* The length of the actions, or a negative number. */
extern int32 pgr_core_guard_step(const uint8 *event, int32 length, uint8 *actions, int32 capacity, char *problem,
								 size_t size);

/* As pgr_core_rejoin(). */
extern int pgr_core_guard_rejoin(PgrCoreHost host, char *problem, size_t size);

/* As pgr_core_warm(). */
extern int pgr_core_guard_warm(int round, PgrCoreWarmHost host, char *problem, size_t size);

/* The length of the state's encoding, or a negative number. */
extern int32 pgr_core_guard_state(uint8 *out, int32 capacity, char *problem, size_t size);

/*
 * Between two steps: collects garbage if enough of it has piled up, or, when
 * the loop has nothing better to do, if there is any to speak of.
 */
extern bool pgr_core_guard_tidy(bool idle, char *problem, size_t size);

/* In a signal handler: the process leaves, from the middle of a step if need be. */
extern void pgr_core_guard_abandon(void);

#endif /* PGR_CORE_GUARD_H */
