/*
 * base/shared_text.h
 *		A text, or another piece of shared memory, with one writer at a time and
 *		readers that never block it: "version" is odd while the text changes.
 */
#ifndef PGR_SHARED_TEXT_H
#define PGR_SHARED_TEXT_H

#include "port/atomics.h"

/* Bracket a change. */
extern void pgr_shared_text_begin(pg_atomic_uint32 *version);
extern void pgr_shared_text_end(pg_atomic_uint32 *version);

/* Bracket a reading.  It is whole if the second answers true for the result of the first. */
extern uint32 pgr_shared_text_version(pg_atomic_uint32 *version);
extern bool pgr_shared_text_is_whole(pg_atomic_uint32 *version, uint32 before);

/* False: it has been changing for too long, or its writer died. */
extern bool pgr_shared_text_copy(pg_atomic_uint32 *version, void *to, const void *from, size_t size);

#endif /* PGR_SHARED_TEXT_H */
