/*
 * fence/admission.c
 *		Which replication connections may log in (rule B18).
 *
 * The WAL receivers of the cluster's nodes name themselves after node,
 * incarnation and timeline (n3_i7_t2).  Such a name is let in only while the
 * node worker admits exactly it, so no node of ours receives WAL from a
 * server that the cluster has not appointed.  Any other name is somebody
 * else's: a backup, pg_receivewal, a server outside the cluster.  The cluster
 * never counts it, and whether it may log in is a setting.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/htup_details.h"
#include "access/xlog.h"
#include "catalog/pg_authid.h"
#include "libpq/auth.h"
#include "postmaster/postmaster.h"
#include "replication/walsender.h"
#include "replication/walsender_private.h"
#include "utils/guc.h"
#include "utils/syscache.h"

#include "base/shared_text.h"
#include "fence/confirmed.h"
#include "fence/fence.h"
#include "fence/listed_files.h"
#include "fence/sync_readers.h"
#include "state/node_table.h"
#include "state/published_tables.h"

#define REWIND_NAME "pg_replica_rewind"
#define CLONE_NAME "pg_replica_clone"
#define OTHER_SITE_NAME "pg_replica_other_cluster"
#define END_SENDER_SIGNALS 50
#define END_SENDER_EVERY_MS 10

static ClientAuthentication_hook_type previous_authentication = NULL;
void (*pgr_admission_of_logical_reader)(void) = NULL;
void (*pgr_admission_of_outsider)(const char *name) = NULL;

/*
 * For the node worker: from now on only these names.
 */
void
pgr_admission_allow(const char **names, int n)
{
	PgrFenceShared *fence = pgr_fence;
	bool same;

	n = Min(n, PGR_MAX_ADMITTED);
	same = fence->n_admitted == (uint32) n && (pg_atomic_read_u32(&fence->admitted_version) & 1) == 0;
	for (int i = 0; same && i < n; i++)
		same = strcmp(fence->admitted[i], names[i]) == 0;
	if (same)
		return;

	pgr_shared_text_begin(&fence->admitted_version);
	fence->n_admitted = (uint32) n;
	for (int i = 0; i < n; i++)
		strlcpy(fence->admitted[i], names[i], NAMEDATALEN);
	pgr_shared_text_end(&fence->admitted_version);
}

static bool
is_admitted(const char *name)
{
	char admitted[PGR_MAX_ADMITTED][NAMEDATALEN];
	uint32 version;
	uint32 n;

	/* the count and the names must be of one version */
	version = pg_atomic_read_u32(&pgr_fence->admitted_version);
	if (!pgr_shared_text_copy(&pgr_fence->admitted_version, &n, &pgr_fence->n_admitted, sizeof(n)) ||
		!pgr_shared_text_copy(&pgr_fence->admitted_version, admitted, pgr_fence->admitted, sizeof(admitted)) ||
		pg_atomic_read_u32(&pgr_fence->admitted_version) != version)
		return false; /* it is tried again in a moment */

	/* A standby admits only what is listed: clones, or a leader that fetches WAL. */
	if (strcmp(name, CLONE_NAME) == 0 && !RecoveryInProgress())
		return n > 0;
	if (strcmp(name, REWIND_NAME) == 0 && !RecoveryInProgress())
		return n > 0 && strcmp(admitted[0], CLONE_NAME) != 0;
	for (uint32 i = 0; i < Min(n, PGR_MAX_ADMITTED); i++)
		if (strcmp(admitted[i], name) == 0)
			return true;
	return false;
}

/* As a node's WAL receiver names itself: ..._i<letters and digits>_t<digits>. */
static bool
is_of_a_receiver(const char *name)
{
	const char *end = name + strlen(name);
	const char *at = end;

	while (at > name && isdigit((unsigned char) at[-1]))
		at--;
	if (at == end || at - name < 2 || at[-1] != 't' || at[-2] != '_')
		return false;
	at -= 2;
	end = at;
	while (at > name && isalnum((unsigned char) at[-1]))
		at--;
	return at < end && *at == 'i' && at > name && at[-1] == '_';
}

bool
pgr_admission_is_of_a_node(const char *name)
{
	pgr_nodes_refresh();
	for (int i = 0; i < pgr_config.n_nodes; i++)
	{
		size_t length = strlen(pgr_config.nodes[i].name);

		if (length > 0 && strncmp(name, pgr_config.nodes[i].name, length) == 0 && strncmp(name + length, "_i", 2) == 0)
			return true;
	}
	return is_of_a_receiver(name);
}

bool
pgr_admission_is_of_a_clone(const char *name)
{
	return strcmp(name, CLONE_NAME) == 0;
}

/* Postgres finds synchronous standbys by name, and would count this one for the node. */
static void
refuse_namesake(const char *name)
{
	ereport(
		FATAL,
		(errcode(ERRCODE_RESERVED_NAME),
		 errmsg("pg_replica does not admit logical replication connection \"%s\": only nodes have names of this form",
				name),
		 errhint("Give the subscription another name, or another application_name in its connection string.")));
}

/*
 * A subscriber would be sent, and keep, what can still be lost here.  It comes
 * again.
 */
static void
refuse_subscriber(const char *name)
{
	ereport(FATAL, (errcode(ERRCODE_CANNOT_CONNECT_NOW),
					errmsg("pg_replica node \"%s\" does not admit logical replication connection \"%s\" yet",
						   pgr_node_name, name),
					errdetail("The cluster has not confirmed what this node holds.")));
}

/* Postgres looks at the role only after this hook.  A trial login must not take our refusal for the only obstacle. */
static void
require_rights_of(const char *user)
{
	HeapTuple tuple = SearchSysCache1(AUTHNAME, CStringGetDatum(user));
	Form_pg_authid role = HeapTupleIsValid(tuple) ? (Form_pg_authid) GETSTRUCT(tuple) : NULL;

	if (role == NULL || !role->rolcanlogin || !(role->rolreplication || role->rolsuper))
		ereport(FATAL, (errcode(ERRCODE_INVALID_AUTHORIZATION_SPECIFICATION),
						errmsg("role \"%s\" is not permitted to log in for replication", user)));
	ReleaseSysCache(tuple);
}

static void
refuse(const char *name)
{
	char why[PGR_REASON_SIZE];
	char cluster[64];

	pgr_fence_reason(why, sizeof(why));
	pgr_table_cluster_id(cluster, sizeof(cluster));
	ereport(FATAL,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("pg_replica node \"%s\" does not admit replication connection \"%s\"", pgr_node_name, name),
			 pgr_fence_is_open() ? errdetail("The cluster has not admitted this name to this node's timeline.")
								 : errdetail("This node is not serving as the primary: %s.", why),
			 errhint("pg_replica.members() shows the primary and what each node waits for. " PGR_REFUSER "\"%s\".",
					 cluster)));
}

/*
 * Clients take all sessions that they can get, and pg_rewind needs one.  Those that
 * are kept for superusers are enough for it; the limits are looked at after this.
 */
static void
admit_to_reserved_session(void)
{
	PgrReserveNoSessions();
}

/*
 * A node has one WAL receiver.  After a loss of its power or network, the sender of its former connection would hold
 * its slot until wal_sender_timeout.  A sender that cannot write its last message ends only at a further signal.
 */
static void
end_former_senders(const char *name)
{
	for (int i = 0; i < max_wal_senders; i++)
	{
		volatile WalSnd *sender = &WalSndCtl->walsnds[i];
		pid_t pid = sender->pid;
		const PgrSyncReader *reader = pid == 0 ? NULL : pgr_sync_reader_of(pid);

		if (reader == NULL || strcmp(reader->name, name) != 0)
			continue;
		for (int n = 0; n < END_SENDER_SIGNALS && sender->pid == pid && kill(pid, SIGTERM) == 0; n++)
			pg_usleep(END_SENDER_EVERY_MS * 1000L);
	}
}

static void
authentication(Port *port, int status)
{
	const char *name = port->application_name ? port->application_name : "";
	bool physical = am_walsender && !am_db_walsender;
	bool nodes_role = strcmp(port->user_name, pgr_replication_user) == 0;
	bool ours = strcmp(name, REWIND_NAME) == 0 || strcmp(name, CLONE_NAME) == 0 ||
				(physical && pgr_admission_is_of_a_node(name));

	if (previous_authentication)
		previous_authentication(port, status);

	/* A witness has no replication role, and its refusal of the login would hold up promote_cluster() at the other
	 * site. */
	if (pgr_witness && strcmp(name, OTHER_SITE_NAME) == 0)
		ereport(FATAL, (errcode(ERRCODE_CANNOT_CONNECT_NOW), errmsg("this server is a witness, and holds no data")));

	/* who failed to authenticate is told that, and nothing else */
	if (status != STATUS_OK)
		return;

	if (ours && !is_admitted(name))
	{
		/* The other nodes' trial logins to a standby expect this refusal, and a real clone logs it on its own node. */
		if (nodes_role && strcmp(name, CLONE_NAME) == 0 && RecoveryInProgress())
			SetConfigOption("log_min_messages", "panic", PGC_SUSET, PGC_S_OVERRIDE);
		require_rights_of(port->user_name);
		refuse(name);
	}
	pgr_listed_files_begin(nodes_role && (strcmp(name, REWIND_NAME) == 0 || strcmp(name, CLONE_NAME) == 0));
	/* anybody can choose a name */
	if (nodes_role)
	{
		if (strcmp(name, REWIND_NAME) == 0)
			admit_to_reserved_session();
		if (ours || strncmp(name, "pg_replica", 10) == 0)
			pgr_login_is_of_a_node();
	}
	pgr_reads_admit(port);
	if (physical && !ours && !pgr_allow_other_replication)
		ereport(FATAL,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("pg_replica does not admit replication connection \"%s\"", name),
				 errdetail("It is not of a node of the cluster, and pg_replica.allow_other_replication is off.")));
	if (am_db_walsender && is_of_a_receiver(name))
		refuse_namesake(name);
	/* Ours asks for tablespaces, so that a clone can join the quorum that reads wait for. */
	if (am_db_walsender && !ours && !pgr_reads_are_allowed())
		refuse_subscriber(name);
	if (am_db_walsender && !ours)
		pgr_admission_of_logical_reader();
	if (physical && nodes_role && is_of_a_receiver(name))
		end_former_senders(name);
	if (physical && is_of_a_receiver(name))
		pgr_marks_begin();
	/* A connection to a database can ask for physical WAL, too. */
	if (am_walsender && !ours)
		pgr_admission_of_outsider(name);
	if (am_walsender)
		pgr_sync_enter(name);
	else
		pgr_fence_watch_connection();
}

/* Called in the postmaster; every child inherits the hook. */
void
pgr_admission_init(void)
{
	previous_authentication = ClientAuthentication_hook;
	ClientAuthentication_hook = authentication;
}
