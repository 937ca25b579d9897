/*
 * settings/settings.h
 *		Settings of pg_replica, and the parsed list of nodes.
 */
#ifndef PGR_CONFIG_H
#define PGR_CONFIG_H

#include "base/compat.h"
#include "runtime/shared_numbers.h"

#define PGR_MAX_NODES 16
#define PGR_NAME_SIZE 64
#define PGR_HOST_SIZE 256

/* The database that a node opens on another. */
#define PGR_DATABASE "postgres"

/* What the slots of the nodes begin with; the node's name follows. */
#define PGR_SLOT_PREFIX "pg_replica_"

typedef struct PgrNode
{
	char name[PGR_NAME_SIZE];
	char host[PGR_HOST_SIZE]; /* IPv6 without its brackets */
	int port;				  /* Postgres */
	int raft_port;
} PgrNode;

typedef struct PgrConfig
{
	bool configured;			 /* node_name or nodes is set */
	bool valid;					 /* and at start nothing was wrong with it */
	char mistake[400];			 /* otherwise the first thing that was */
	bool restored;				 /* the server was started on a backup that recovers from the archive */
	const char *original;		 /* the node's data directory, if this one is a copy beside it; or NULL */
	const char *restore_command; /* the operator's at this start, which PostgreSQL itself does not get */
	int n_nodes;
	PgrNode nodes[PGR_MAX_NODES];
	int self;		 /* index of this node, or -1 */
	int listen_port; /* where to listen for other nodes */
} PgrConfig;

/*
 * Filled by the postmaster before any child is forked.  Afterwards nodes come
 * and go: state/node_table.h.
 */
extern PgrConfig pgr_config;

/* The settings.  Strings are never NULL.  Times are milliseconds. */
extern char *pgr_node_name;
extern char *pgr_nodes;
extern char *pgr_listen_addresses;
extern int pgr_port;
extern char *pgr_secret_file;
extern char *pgr_state_dir;
extern char *pgr_replication_user;
extern char *pgr_passfile;
extern char *pgr_conninfo_options;
extern int pgr_sync_mode;
extern int pgr_sync_standbys;	/* 0: as many as a minority of the nodes */
extern int pgr_sync_generation; /* of the settings file, see fence/sync_readers.h */
extern bool pgr_witness;
extern bool pgr_allow_weaker_commit;
extern bool pgr_report_commit_token;
extern bool pgr_allow_collation_mismatch;
extern int pgr_election_timeout;
extern int pgr_priority;
extern int pgr_max_failover_lag; /* kB, -1: no limit */
extern int pgr_max_replay_lag;	 /* the same */
extern int pgr_clone_max_rate;	 /* kB per second, 0: no limit */
extern int pgr_crash_restart_grace;
extern int pgr_last_primary_wait;
extern bool pgr_allow_other_replication;
extern char *pgr_expected_differences;
extern char *pgr_zone;				   /* shorter than NAMEDATALEN */
extern char *pgr_http_listen_at;	   /* empty: nowhere */
extern char *pgr_health_check_command; /* empty: none */
extern int pgr_health_check_grace;
extern int pgr_handover_patience;
extern bool pgr_announce_handover;
extern bool pgr_load_balance;
extern bool pgr_keep_warm;
extern char *pgr_role_change_command; /* empty: none */
extern char *pgr_other_cluster;		  /* empty: none */
extern char *pgr_clone_command;		  /* empty: none */
extern char *pgr_trace_file;
extern int pgr_trace_size; /* MB */

/* Whether the name begins with "pg_replica.", or nearly so. */
extern bool pgr_setting_is_meant_for_us(const char *name);

/* Such names on the server's command line that are no settings. */
extern struct List *pgr_unknown_on_command_line;

/* Rejects each value that its setting does not allow; NULL is no value.  The library need not be preloaded. */
typedef void (*PgrReject)(const char *name, const char *value, const char *fix);
extern void pgr_settings_check(const char *(*value_of)(const char *name), PgrReject reject);

extern void pgr_settings_define(void); /* in _PG_init: the settings */

/*
 * Every start is a standby's, and a standby does not start with less room
 * than the WAL of its data was written under.
 */
#define PGR_NEEDS 5

typedef struct PgrNeed
{
	const char *setting;
	int least;
	bool raised; /* pg_replica adds to the operator's value in any case */
} PgrNeed;

/* False if the control file cannot be read. */
extern bool pgr_settings_needed(PgrNeed *needs);

/* In _PG_init: settings of the server, with at least these values. */
extern void pgr_settings_force(const PgrNeed *needs, int n_needs);

/* Logical slots can survive a failover: on 17 and 18 with wal_level = logical, and since 19 always. */
extern bool pgr_settings_allow_failover_slots(void);

/* pg_replica.allow_unlogged, also on a server that has not preloaded the library. */
extern bool pgr_settings_allow_unlogged(void);

extern const char *pgr_settings_sync_mode_name(void);

/* It exists where the extension pg_failover_slots is loaded, which copies logical slots on 15 and 16. */
#define PGR_SLOT_EXTENSION_SETTING "pg_failover_slots.version"

/* Whether a node may have this name. */
extern bool pgr_is_node_name(const char *name);

/* Whether this can be the host of a node; an IPv6 address without brackets. */
extern bool pgr_nodes_is_host(const char *host);

/* Whether a host, or each address of a list, can be reached from its own server alone; so can an empty list. */
extern bool pgr_nodes_is_loopback(const char *addresses);

/* A list as pg_replica.nodes has it; what cannot be understood is left out. */
extern int pgr_nodes_parse(const char *text, PgrNode *nodes, int max);

/* settings/sync_method.c, in _PG_init. */
extern void pgr_sync_method_choose(void);
extern bool pgr_sync_method_is_syncfs(const char *tree);

/* settings/collation.c: the libraries that this server sorts text by, in one text. */
extern void pgr_collation_look(void); /* in _PG_init */
extern const char *pgr_collation_versions(void);

/* Largest tolerated loss in bytes, -1: no limit. */
extern int64 pgr_settings_max_lag_bytes(void);

#endif /* PGR_CONFIG_H */
