/*
 * shared_settings/mapping_access.h
 *		Who may read the user mapping that holds the shared settings.
 */
#ifndef PGR_MAPPING_ACCESS_H
#define PGR_MAPPING_ACCESS_H

/* In _PG_init, also on a server that is not configured as a node. */
extern void pgr_mapping_access_init(void);

#endif /* PGR_MAPPING_ACCESS_H */
