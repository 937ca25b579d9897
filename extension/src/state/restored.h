/*
 * state/restored.h
 *		A base backup that an operator has restored.
 */
#ifndef PGR_RESTORED_H
#define PGR_RESTORED_H

#include "access/xlogdefs.h"

#include "state/data_verdict.h"

/* Fills in what the signal files and the recovery settings ask for.  Writes nothing. */
extern void pgr_restored_gather(PgrDataFacts *facts);

extern void pgr_restored_drop_job(void);

/* Before each start of a backup that recovers from the archive.  The first one marks it for those that follow. */
extern void pgr_restored_prepare(bool is_first_start);

/* Before the promotion to this timeline.  Durable when it returns true. */
extern bool pgr_restored_note_promotion(TimeLineID timeline);

/* The next start is an ordinary one.  Raises errors.  With other processes about, the caller holds AutoFileLock. */
extern void pgr_restored_forget(void);

/* In the assistant: forgets the restore after the promotion. */
extern void pgr_restored_tend(void);

#endif /* PGR_RESTORED_H */
