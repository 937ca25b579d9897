/*
 * assistant/commands/health_check.h
 *		The operator's own question to the primary: pg_replica.health_check_command.
 */
#ifndef PGR_HEALTH_CHECK_H
#define PGR_HEALTH_CHECK_H

extern void pgr_health_tend(void);

/*
 * False when the operator's health check has not passed on this primary for
 * longer than its grace.  "value" says how it stands in any case.
 */
extern bool pgr_assistant_health_is_well(char *value, size_t value_size, char *why, size_t why_size);

#endif /* PGR_HEALTH_CHECK_H */
