/*
 * assistant/archive/archive_trial.h
 *		Whether this standby's restore_command finds what the primary has archived.
 */
#ifndef PGR_ARCHIVE_TRIAL_H
#define PGR_ARCHIVE_TRIAL_H

#include "assistant/archive/archive_frontier.h"

/* In the assistant.  It does not wait for the command. */
extern void pgr_archive_trial_tend(const PgrArchiveOrder *order);
extern void pgr_archive_trial_reloaded(void);

#endif /* PGR_ARCHIVE_TRIAL_H */
