/*
 * install/installation.h
 *		Making an ordinary server a node: what found() and join() share.
 *
 * All of it runs in a session, also of a server that has not preloaded
 * pg_replica, and raises errors.
 */
#ifndef PGR_INSTALLATION_H
#define PGR_INSTALLATION_H

#include "lib/stringinfo.h"

#include "base/refuse.h"
#include "remote/password.h"
#include "settings/auto_conf.h"
#include "settings/settings.h"

#define PGR_INSTALLED_SETTINGS 11

typedef struct PgrInstallation
{
	/* install/node_list.c */
	char *list;		  /* as short as it can be written */
	char *nodes;	  /* as pg_replica.nodes has it */
	PgrConfig config; /* its nodes, and which one is this server */

	/* install/secret.c */
	char *secret;
	char password[PGR_PASSWORD_SIZE];

	/* install/installed_files.c: where things are, or are to be */
	char *directory;
	char *state_dir;
	char *secret_file;
	char *passfile;
	bool passfile_is_ours; /* another one of the operator's has what it needs */
	char *user;
	char *conninfo_options;
	bool witness; /* it votes and holds no data */

	/* install/reach.c: whose node votes already */
	bool runs[PGR_MAX_NODES];
	bool answers[PGR_MAX_NODES]; /* it has our secret, and runs or waits for its restart */
	bool cluster_runs;			 /* one of them runs */
	bool one_waits;				 /* another server has called found() or join(), and has not restarted */
	bool founder_has_no_trust;	 /* it waits, and had no "trust" rule at its last call of found() */

	/* install/running_cluster.c: nodes that run without one may have founded no cluster yet */
	bool has_primary;
	char *files; /* of a node that runs (shared_settings/own_files.h), or NULL */

	/* what the primary's commits wait for */
	struct
	{
		const char *mode; /* NULL: not known */
		int standbys;
		const char *names;
	} sync;

	/* install/migration.c: what this node will have */
	const char *sync_mode;

	/* what differs from what is there */
	PgrNewSetting settings[PGR_INSTALLED_SETTINGS];
	int n_settings;
	bool secret_is_new;
	bool passfile_is_new;
	char *hba_line; /* NULL: it is there */
} PgrInstallation;

/* Parses an operator's list of servers, however it was copied; name is this one's, NULL: find out. */
extern void pgr_install_nodes(PgrInstallation *it, const char *list, const char *name);

/* The same for the same list, and never 0: founding demands that all servers have the same. */
extern uint32 pgr_install_list_number(const PgrConfig *config);

/*
 * Every name can be looked up, and nothing on the way is closed.  Answers a
 * server where found() or join() was called, or a node runs, or -1; all of
 * them must have the same secret, if that is asked for.  Then "runs" is known.
 */
extern int pgr_install_reach(PgrInstallation *it, bool prove_secret);

/* install/running_cluster.c: what a server with the cluster's data says of itself. */
extern void pgr_running_cluster_ask(PgrInstallation *it, int *major, uint64 *system_identifier);

/* install/copied_files.c: paragraphs about what was copied of "files", and what differs still; may be empty. */
extern char *pgr_copied_files_take(const PgrInstallation *it, bool write);

/* install/migration.c: adds the settings that keep the server synchronous, and refuses what would do harm on a node. */
extern void pgr_migration_prepare(PgrInstallation *it, bool founds);

/* After that: a paragraph about what the server relies on and a node does differently; may be empty. */
extern char *pgr_migration_notes(const PgrInstallation *it);

/* A setting as the next start reads it from the files, or NULL. */
extern char *pgr_install_file_setting(const char *name);

/* Adds a setting to those that are to be written, unless the files have it. */
extern void pgr_install_want(PgrInstallation *it, const char *name, const char *value);

/* install/reception.c: from now to the restart this server answers those who join; the founder demands its own list. */
extern void pgr_reception_begin(const PgrInstallation *it, bool founds);

/* After a handshake with that server: fills "sync" if found() was called there. */
extern void pgr_reception_take_note(PgrInstallation *it, int node);

/* Has found() or join() been called on this server since it started? */
extern bool pgr_reception_is_open(void);

/* install/role.c: these two change "user" if a role of that name has another password; for found() and for join(). */
extern void pgr_install_choose_user(PgrInstallation *it, bool asked_for);
extern void pgr_install_recognize_user(PgrInstallation *it);

/* Creates the role if it is missing, or describes that for the operator. */
extern void pgr_install_role(const PgrInstallation *it, bool write, StringInfo by_hand);

/* A new secret, which says of which server it is, and what its pgr_trust_checksums() are. */
extern char *pgr_secret_new(const char *trust);

/* A new secret for somebody else to write.  It stays the same until the server restarts. */
extern char *pgr_secret_proposed(const char *trust);

/* Without what copying adds to it; an error if a part is missing. */
extern char *pgr_secret_given(const char *text);

/* The version and system identifier of the server that made the secret; false: an operator made it. */
extern bool pgr_secret_facts(const char *secret, int *major, uint64 *system_identifier);

/* What pgr_trust_checksums() were on that server; NULL: the secret does not tell. */
extern char *pgr_secret_trust(const char *secret);

/* install/trust.c: errors for a "trust" rule that the new settings would wake, or that the cluster does not have. */
extern void pgr_trust_refuse_dormant(const PgrInstallation *it);
extern void pgr_trust_refuse_beyond_cluster(const PgrInstallation *it);
extern bool pgr_trust_has_rules(void);

/* Eight hexadecimal digits for each "trust" rule; for none or very many, eight for all together. */
extern char *pgr_trust_checksums(void);

/* The password of the replication user. */
extern void pgr_secret_password(const char *secret, char password[PGR_PASSWORD_SIZE]);

/* Nothing beside it is kept. */
extern bool pgr_install_is_volume(const char *directory);

/* Paths and user: as asked for (or NULL), as set already, or the defaults. */
extern void pgr_install_places(PgrInstallation *it, const char *directory, const char *user);

/* The text of a file without its line end, or NULL. */
extern char *pgr_install_text_of(const char *path);

/*
 * install/existing_files.c: errors that name what to put aside, or to mend, before
 * this server can become a node of a new cluster.
 */
extern void pgr_existing_files_refuse_former_cluster(const PgrInstallation *it);
extern void pgr_existing_files_check(const PgrInstallation *it);

/* With the secret known: what has to be written? */
extern void pgr_install_compare(PgrInstallation *it);
extern bool pgr_install_is_complete(const PgrInstallation *it);

/*
 * Writes it.  Things that may not be written are described for the operator; what is
 * needed and cannot be written is an error, and then nothing has changed.
 */
extern void pgr_install_write(PgrInstallation *it, StringInfo by_hand);

/* All of it for the operator. */
extern void pgr_install_describe(const PgrInstallation *it, StringInfo by_hand);

/* Whether this server has ssl = on after its restart. */
extern bool pgr_install_has_ssl(void);

/* An error if the nodes demand TLS with channel binding, and this data node could not give that. */
extern void pgr_install_refuse_unprotected(const PgrInstallation *it);

/* Paragraphs about the access that pgr_install_write() has opened; may be empty. */
extern char *pgr_install_access(const PgrInstallation *it);

/* install/restart_command.c: behind "restart this server, ". */
extern char *pgr_restart_command(void);

/* The service of systemd that a line of /proc/PID/cgroup names, if it can be restarted for its server; or NULL. */
extern char *pgr_restart_command_service(const char *cgroup);

#endif /* PGR_INSTALLATION_H */
