/*
 * state/shared_memory.h
 *		The memory that all processes of this server share with each other.
 *
 * It is a mapping of our own, made in _PG_init: it exists before Postgres's
 * shared memory does and after it is gone.  After a crash it is set back to
 * what it held at the start.
 *
 * Each module has its part and a pointer to it, which is NULL unless
 * pg_replica is preloaded and configured.
 */
#ifndef PGR_SHARED_H
#define PGR_SHARED_H

/* In _PG_init: the part of one module, all zero, so an atomic that begins with 0 needs no pg_atomic_init. */
extern void *pgr_shared_part(size_t size);

/* The same for a part that keeps its content through a crash. */
extern void *pgr_shared_lasting_part(size_t size);

/* In _PG_init, when all parts have their first content. */
extern void pgr_shared_remember(void);

/* In the postmaster, when it has no children: all parts get that content again, and no lock stays held. */
extern void pgr_shared_reset(void);

#endif /* PGR_SHARED_H */
