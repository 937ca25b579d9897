/*
 * state/restored.h
 *		A base backup that an operator has restored.
 */
#ifndef PGR_RESTORED_H
#define PGR_RESTORED_H

#include "access/xlogdefs.h"

/* Sets pgr_config.restored, and gives a copy the name of the node in whose place it is.  Writes nothing. */
extern void pgr_restored_look(bool has_foreign_label);

/* Before a start: marks a backup as such for later starts, or forgets a restore that has ended. */
extern void pgr_restored_prepare(void);

/* Before the promotion to this timeline.  Durable when it returns true. */
extern bool pgr_restored_note_promotion(TimeLineID timeline);

/* The next start is an ordinary one.  Raises errors.  With other processes about, the caller holds AutoFileLock. */
extern void pgr_restored_forget(void);

/* In the assistant: forgets the restore after the promotion. */
extern void pgr_restored_tend(void);

#endif /* PGR_RESTORED_H */
