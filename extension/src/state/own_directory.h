/*
 * state/own_directory.h
 *		The state directory's note of the data directory that it belongs to.
 */
#ifndef PGR_OWN_DIRECTORY_H
#define PGR_OWN_DIRECTORY_H

#include "state/data_verdict.h"

typedef struct PgrNotedPlace
{
	const char *node;
	const char *path;
} PgrNotedPlace;

/* Fills in the identity and what the state directory knows.  Writes nothing, and needs no open state directory. */
extern PgrNotedPlace pgr_own_directory_gather(PgrDataFacts *facts);

/* Whether a copy of some node's data has taken the place of this node's own. */
extern bool pgr_own_directory_is_copy(void);

/* After the next note, every copy made so far is known to be older.  A failure is ignored: the disk may be full. */
extern void pgr_own_directory_next_generation(void);

/* Notes that this is the node's data directory.  A failure is ignored: a later move then costs a clone. */
extern void pgr_own_directory_note(bool has_stopped);

#endif /* PGR_OWN_DIRECTORY_H */
