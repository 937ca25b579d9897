/*
 * check/check.h
 *		The rows of check().
 */
#ifndef PGR_CHECK_H
#define PGR_CHECK_H

#include "check/check_report.h"

/* All that check() looks at, in a transaction. */
extern void pgr_check_report_all(PgrReport *to);

#endif /* PGR_CHECK_H */
