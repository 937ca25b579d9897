/*
 * rejoin/own_files.h
 *		What lies in the data directory and is this node's, not the data's.
 */
#ifndef PGR_OWN_FILES_H
#define PGR_OWN_FILES_H

/*
 * Looks at the settings and the configuration files, which may include others.
 * What is found is kept until the next call.
 */
extern void pgr_own_files_find(void);

/* Of an entry at the top of the data directory. */
extern bool pgr_is_own_file(const char *name);

/* Made and managed by Postgres: never a node's own. */
extern bool pgr_own_files_is_data_directory(const char *name);

/* In pg_wal, likewise; whatever else lies there is an operator's. */
extern bool pgr_own_files_is_wal_entry(const char *name);

#endif /* PGR_OWN_FILES_H */
