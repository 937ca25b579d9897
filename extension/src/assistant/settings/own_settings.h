/*
 * assistant/settings/own_settings.h
 *		Tells the other nodes those settings of this server in which they should agree.
 */
#ifndef PGR_OWN_SETTINGS_H
#define PGR_OWN_SETTINGS_H

extern void pgr_settings_tell(void);

#endif /* PGR_OWN_SETTINGS_H */
