/*
 * state/shared_memory.h
 *		The memory that all processes of this server share with each other.
 *
 * It is a mapping of our own, made in _PG_init: it exists before Postgres's
 * shared memory does and after it is gone, survives a crash restart inside
 * the postmaster, and is new after each start of the postmaster.
 *
 * Each module has its part and a pointer to it, which is NULL unless
 * pg_replica is preloaded and configured.
 */
#ifndef PGR_SHARED_H
#define PGR_SHARED_H

/* In _PG_init: the part of one module, all zero; FATAL if there is no memory. */
extern void *pgr_shared_part(size_t size);

#endif /* PGR_SHARED_H */
