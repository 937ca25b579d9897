/*
 * assistant/settings/sync_file.h
 *		synchronous_standby_names in postgresql.auto.conf.
 */
#ifndef PGR_SYNC_FILE_H
#define PGR_SYNC_FILE_H

extern void pgr_sync_write(void);

#endif /* PGR_SYNC_FILE_H */
