/*
 * fence/former_signature.h
 *		GRANT and REVOKE that name a function as an earlier release declared it.
 */
#ifndef PGR_FORMER_SIGNATURE_H
#define PGR_FORMER_SIGNATURE_H

#include "nodes/plannodes.h"

/* Returns a copy of this GRANT or REVOKE that names the function as it is declared now. */
extern PlannedStmt *pgr_former_signature_replace(PlannedStmt *planned);

#endif /* PGR_FORMER_SIGNATURE_H */
