/*
 * rejoin/job.h
 *		The process that does the work before a start, attempt after attempt.
 */
#ifndef PGR_HELPER_H
#define PGR_HELPER_H

#include "base/compat.h"

/* Never returns; ends with 0 when the work is done and the job file is gone. */
extern void pgr_job_main(void) pg_attribute_noreturn();

#endif /* PGR_HELPER_H */
