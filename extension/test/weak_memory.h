/*
 * weak_memory.h
 *		Runs a few processes of the host on a model of a processor that
 *		reorders accesses to memory, as arm64 does and no emulator on x86-64.
 *
 * The code under test is compiled with -fsanitize=thread and linked with
 * weak_memory.c instead of the sanitizer.  So the compiler tells the model of
 * every load and store.
 */
#ifndef PGR_WEAK_MEMORY_H
#define PGR_WEAK_MEMORY_H

#include <stdbool.h>
#include <stddef.h>

#define WEAK_PROCESSES 3

typedef enum WeakBarrier
{
	WEAK_READ = 1,
	WEAK_WRITE = 2,
	WEAK_FULL = 4
} WeakBarrier;

typedef struct WeakStory
{
	const char *name;
	void (*begin)(void); /* before each run, alone */
	void (*processes[WEAK_PROCESSES])(void);
	int deviations; /* the most stale loads and preemptions in one run */
} WeakStory;

/*
 * Tries every run of the story, with the barriers of the kinds in "ignored"
 * taken out.  Returns what the first bad run violates, or NULL.
 */
extern const char *weak_explore(const WeakStory *story, int ignored, long *runs);

/* Shared memory, zeroed before each run. */
extern void *weak_shared(size_t size);

/* In "begin": these bytes belong to one process at a time, so two accesses that nothing orders are a violation. */
extern void weak_owned(const void *from, const void *to);

/* For the processes. */
extern int weak_me(void);
extern void weak_require(bool holds, const char *what);
extern void weak_barrier(WeakBarrier kind);

/* The accesses between these two are one step, and a full barrier. */
extern void weak_atomic_begin(void);
extern void weak_atomic_end(void);

/* Lets another process run, if one can. */
extern void weak_pause(void);

/* A latch for each process.  A run in which all sleep is a violation. */
extern void weak_sleep(void);
extern void weak_wake(int process);

#endif /* PGR_WEAK_MEMORY_H */
