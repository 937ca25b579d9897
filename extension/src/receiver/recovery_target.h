/*
 * receiver/recovery_target.h
 *		The end of a recovery: the target of a restored backup, or a promotion.
 */
#ifndef PGR_RECOVERY_TARGET_H
#define PGR_RECOVERY_TARGET_H

/* In _PG_init, after every other hook of the server log. */
extern void pgr_recovery_target_init(void);

/* The one timeline to which this server may be promoted. */
extern void pgr_recovery_allow_timeline(uint32 timeline);

/* Whether restored data has a recovery target, and whether its recovery has paused there. */
extern bool pgr_recovery_target_is_set(void);
extern bool pgr_recovery_target_is_reached(void);

#endif /* PGR_RECOVERY_TARGET_H */
