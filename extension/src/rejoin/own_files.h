/*
 * rejoin/own_files.h
 *		The files in the data directory that belong to this node and not to the data.
 */
#ifndef PGR_OWN_FILES_H
#define PGR_OWN_FILES_H

/*
 * Looks at the settings and the configuration files, which may include others.  The
 * result is kept until the next call.
 */
extern void pgr_own_files_find(void);

/* Whether an entry at the top of the data directory belongs to this node. */
extern bool pgr_is_own_file(const char *name);

/* Made and managed by Postgres: never a node's own. */
extern bool pgr_own_files_is_data_directory(const char *name);

/* In pg_wal, likewise; whatever else lies there is an operator's. */
extern bool pgr_own_files_is_wal_entry(const char *name);

#endif /* PGR_OWN_FILES_H */
