/*
 * state/findings.c
 *		The problems that the processes of this node have found while running.
 */
#include "postgres.h"

#include "storage/spin.h"

#include "state/findings.h"
#include "state/shared_memory.h"

typedef struct Findings
{
	slock_t lock;
	char text[PGR_FINDING_PROBLEMS * PGR_FINDING_SIZE + PGR_PROBLEMS_SIZE];
} Findings;

static Findings *findings = NULL;

void
pgr_findings_init(void)
{
	findings = pgr_shared_part(sizeof(Findings));
	SpinLockInit(&findings->lock);
}

void
pgr_finding_set(PgrFinding which, const char *text)
{
	SpinLockAcquire(&findings->lock);
	strlcpy(findings->text + which * PGR_FINDING_SIZE, text,
			which == PGR_FINDING_PROBLEMS ? PGR_PROBLEMS_SIZE : PGR_FINDING_SIZE);
	SpinLockRelease(&findings->lock);
}

void
pgr_finding_get(PgrFinding which, char *text, size_t size)
{
	SpinLockAcquire(&findings->lock);
	strlcpy(text, findings->text + which * PGR_FINDING_SIZE, size);
	SpinLockRelease(&findings->lock);
}
