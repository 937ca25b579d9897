/*
 * shared_settings/shared_settings.h
 *		Settings and rules of pg_hba.conf that pg_replica.set() shares between the nodes.
 */
#ifndef PGR_SHARED_SETTINGS_H
#define PGR_SHARED_SETTINGS_H

/*
 * A line of postgresql.auto.conf: the OID of the view, then the names of the lines that came from it, each followed
 * by a space.  Such a line is removed with its row.  Lines from a view that was dropped stay.
 */
#define PGR_SHARED_NAMES "pg_replica_shared.names"

/* In _PG_init, before the prefix of pg_replica's settings is reserved. */
extern void pgr_shared_settings_init(void);

/*
 * In a transaction in the nodes' database: brings this node's files in line with the rows.  A value that locked the
 * nodes out is tried again only if its name is "asked_for", which may be NULL.
 */
extern void pgr_shared_settings_apply(const char *asked_for);

/* In a transaction.  Whether set() could change this setting on this node. */
extern bool pgr_setting_can_be_shared(const char *name);

/* False where allow_alter_system says that another program writes the configuration. */
extern bool pgr_settings_may_alter_system(void);

/* Runs the function in a subtransaction.  Returns the message of its error, or NULL. */
extern char *pgr_setting_attempt(void (*function)(void *), void *argument);

#endif /* PGR_SHARED_SETTINGS_H */
