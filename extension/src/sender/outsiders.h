/*
 * sender/outsiders.h
 *		A reader outside the cluster gets no WAL, and no change, that a failover can discard.
 */
#ifndef PGR_OUTSIDERS_H
#define PGR_OUTSIDERS_H

/* In the postmaster, when all libraries have registered their resource managers.  It may be called again. */
extern void pgr_outsiders_init(void);

#endif /* PGR_OUTSIDERS_H */
