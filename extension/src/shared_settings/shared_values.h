/*
 * shared_settings/shared_values.h
 *		Values that set() refuses although a server would start with them.  The two checks raise errors.
 */
#ifndef PGR_SHARED_VALUES_H
#define PGR_SHARED_VALUES_H

/* False for the settings that are never shared. */
extern bool pgr_shared_name_is_allowed(const char *name);

/* Whether this node can work with the value.  NULL: the setting is not shared any more. */
extern void pgr_shared_value_check(const char *name, const char *value);

/* Whether the rows of this setting leave a node that can be promoted.  The caller is connected to SPI. */
extern void pgr_shared_values_check_promotion(const char *name);

#endif /* PGR_SHARED_VALUES_H */
