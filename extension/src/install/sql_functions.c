/*
 * install/sql_functions.c
 *		found() and join(): an ordinary server becomes a node of a cluster at its
 *		next start.
 *
 * With found() an operator names the server whose data counts, with join() the others,
 * whose data is replaced.  All checks run before anything is written.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "commands/dbcommands.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "pgtime.h"
#include "utils/builtins.h"
#include "utils/guc.h"

#include "base/call_log.h"
#include "base/files.h"
#include "base/own_session.h"
#include "check/subjects.h"
#include "install/installation.h"
#include "node/worker.h"
#include "peers/internal.h"
#include "shared_settings/shared_settings.h"
#include "state/consent.h"
#include "state/identity.h"

#define SECRET_OPTION "join.secret"

PG_FUNCTION_INFO_V1(pgr_sql_found);
PG_FUNCTION_INFO_V1(pgr_sql_join);

static char *
text_argument(FunctionCallInfo fcinfo, int argument)
{
	return PG_ARGISNULL(argument) ? NULL : text_to_cstring(PG_GETARG_TEXT_PP(argument));
}

static bool
flag_argument(FunctionCallInfo fcinfo, int argument)
{
	return !PG_ARGISNULL(argument) && PG_GETARG_BOOL(argument);
}

static void
check_caller(const char *function, bool write)
{
	if (strcmp(get_database_name(MyDatabaseId), PGR_DATABASE) != 0)
		REFUSE(errmsg("%s() must be called in the database \"" PGR_DATABASE "\", to which the nodes connect", function),
			   errhint("Connect with \"psql -d " PGR_DATABASE "\"."));
	if (!superuser())
		ereport(ERROR, (errcode(ERRCODE_INSUFFICIENT_PRIVILEGE), errmsg("must be superuser to call %s()", function)));
	/* files cannot be rolled back */
	if (write && IsTransactionBlock())
		ereport(ERROR, (errcode(ERRCODE_ACTIVE_SQL_TRANSACTION),
						errmsg("%s() cannot run inside a transaction block", function)));
	if (write)
		pgr_call_log(function, "");
	pgr_call_show_notices();
}

/* ---- answers ------------------------------------------------------------ */

static char *
others(const PgrConfig *config)
{
	StringInfoData names;
	int left = config->n_nodes - 1;

	initStringInfo(&names);
	for (int i = 0; i < config->n_nodes; i++)
		if (i != config->self)
		{
			appendStringInfo(&names, "%s%s", names.len == 0 ? "" : left == 1 ? " and " : ", ", config->nodes[i].name);
			left--;
		}
	return names.data;
}

/*
 * The command keeps the secret out of statements and arguments, which logs, views and "ps" show.  A user other than
 * the usual one has to be named on the others, too.
 */
static char *
join_line(const PgrInstallation *it)
{
	return psprintf(
		"    read -rsp 'Secret: ' s && PGOPTIONS=\"-c " SECRET_OPTION "=${s// /\\\\ }\" psql -c \"CREATE EXTENSION "
		"pg_replica\" -Atc \"SELECT pg_replica.join(%s%s)\"\n\nThat command asks for the cluster secret:\n\n    %s\n",
		quote_literal_cstr(it->list),
		strcmp(it->user, "replicator") == 0 ? "" : psprintf(", replication_user => %s", quote_literal_cstr(it->user)),
		it->secret);
}

static Datum
answer(const PgrInstallation *it, const char *next, const StringInfo by_hand)
{
	StringInfoData text;

	initStringInfo(&text);
	if (by_hand->len > 0)
		appendStringInfo(&text, "Write this yourself first:\n%s\n", by_hand->data);
	appendStringInfo(&text, "%s%s", pgr_migration_notes(it), next);
	while (text.len > 0 && text.data[text.len - 1] == '\n')
		text.data[--text.len] = '\0';
	return PointerGetDatum(cstring_to_text(text.data));
}

/* A node that runs is changed by its settings, not by founding or joining once more. */
static void
refuse_if_running(const PgrInstallation *it)
{
	if (pgr_worker != NULL)
		REFUSE(
			errmsg("this server runs as node \"%s\" of a cluster already, with other settings", pgr_node_name),
			it->n_settings > 0
				? errdetail("This call would change %s to \"%s\".", it->settings[0].name, it->settings[0].value)
				: errdetail("The file \"%s\" is missing or has another content; each other server of "
							"the cluster has a copy.",
							it->secret_is_new ? it->secret_file : it->passfile),
			it->n_settings > 0 && strcmp(it->settings[0].name, "pg_replica.nodes") == 0
				? errhint("List the nodes as pg_replica.members() shows them. To change an address, or the list of a "
						  "cluster that has not started yet, edit pg_replica.nodes and restart.")
				: errhint("SELECT * FROM pg_replica.check() says what is wrong with its configuration."));
}

/* ---- found() ------------------------------------------------------------ */

static void
check_founder(void)
{
	if (pgr_worker == NULL && RecoveryInProgress())
		REFUSE(errmsg("this server is a standby, and the data of its primary is what counts"),
			   errhint("Call found() on the primary, and join() here."));
}

/* The notes of a migration name the synchronous modes. */
static const char *
describe_sync_mode(const PgrInstallation *it)
{
	if (it->sync_mode == NULL || strcmp(it->sync_mode, "off") != 0)
		return "";
	return "Replication is asynchronous: pg_replica.sync_mode = off. A failover can lose the last commits. To lose "
		   "none,\n"
		   "set it to auto with pg_replica.set() when the cluster runs.\n\n";
}

/*
 * found(nodes, node_name, directory, replication_user, write)
 */
Datum
pgr_sql_found(PG_FUNCTION_ARGS)
{
	PgrInstallation *it = palloc0(sizeof(PgrInstallation));
	bool write = flag_argument(fcinfo, 4);
	StringInfoData by_hand;
	StringInfoData next;
	int answering;
	uint8 identity[PGR_IDENTITY_MAX];

	initStringInfo(&by_hand);
	initStringInfo(&next);
	check_caller("found", write);
	check_founder();
	pgr_install_nodes(it, PG_ARGISNULL(0) ? "" : text_argument(fcinfo, 0), text_argument(fcinfo, 1));
	pgr_install_places(it, text_argument(fcinfo, 2), text_argument(fcinfo, 3));
	it->secret = pgr_install_text_of(it->secret_file);
	if (it->secret == NULL)
		it->secret = write ? pgr_secret_new(pgr_trust_checksums()) : pgr_secret_proposed(pgr_trust_checksums());
	else if (pgr_worker == NULL)
		it->secret = pgr_secret_given(it->secret); /* as join() does */
	pgr_secret_password(it->secret, it->password);
	pgr_install_choose_user(it, !PG_ARGISNULL(3));
	pgr_install_compare(it);
	if (pgr_worker == NULL)
	{
		pgr_existing_files_refuse_former_cluster(it);
		pgr_existing_files_check(it);
		pgr_trust_refuse_dormant(it);
		pgr_install_refuse_unprotected(it);
		pgr_migration_prepare(it, true);
	}

	pgr_handshake_list = 0; /* those who joined may have another list, and join again */
	if (!pgr_install_is_complete(it))
	{
		refuse_if_running(it);
		/* those who joined already have our secret */
		answering = pgr_install_reach(it, !it->secret_is_new);
		if (answering >= 0 && it->secret_is_new)
			REFUSE(errmsg("\"%s\" founds a cluster, or belongs to one already", it->config.nodes[answering].name),
				   errhint("To take this server into the same cluster, call join() here with the secret that found() "
						   "answered with there."));
		pgr_check_warn_of_unlogged_tables();
	}
	pgr_install_role(it, write, &by_hand);
	if (!write)
		pgr_install_describe(it, &by_hand);
	else if (pgr_worker == NULL)
	{
		/* whoever has called join() here before has thought better of it */
		if (!pgr_consent_remove())
			ereport(ERROR, (errcode_for_file_access(),
							errmsg("could not revoke the permission to replace the data directory: %m")));
		if (!pgr_install_is_complete(it))
			pgr_install_write(it, &by_hand);
		pgr_reception_begin(it, true);
	}

	if (!write && by_hand.len > 0)
		appendStringInfoString(&next,
							   "Then call found() once more, without write => false: it answers those who join, and "
							   "says what they call.");
	else if (pgr_worker != NULL && pgr_identity_read(identity, sizeof(identity)) > 0)
		appendStringInfo(&next,
						 "This server, %s, is a node of the cluster already, and needs no restart.\n\nOn a server of "
						 "the list that has not joined yet, as the user postgres, in bash:\n\n%s",
						 it->config.nodes[it->config.self].name, join_line(it));
	else
		appendStringInfo(&next,
						 "This server, %s, keeps its data, and the cluster starts from it.\n\n%s%sOn %s, as the user "
						 "postgres, in bash:\n\n%s\n"
						 "Then, within a day, restart the others. Restart this one last, because it accepts no writes "
						 "until all have restarted; %s",
						 it->config.nodes[it->config.self].name, describe_sync_mode(it), pgr_install_access(it),
						 others(&it->config), join_line(it), pgr_restart_command());
	return answer(it, next.data, &by_hand);
}

/* ---- join() ------------------------------------------------------------- */

/* Something that a user made here, in words; NULL: there is nothing. */
static char *
users_data(const PgrInstallation *it)
{
	return pgr_session_value(
		"SELECT 'database \"' || datname || '\"' FROM pg_database WHERE oid >= 16384 AND datname <> 'postgres'"
		" UNION ALL SELECT 'role \"' || rolname || '\"' FROM pg_authid WHERE oid >= 16384 AND rolname <> $1"
		" UNION ALL SELECT CASE relkind WHEN 'S' THEN 'sequence ' WHEN 'v' THEN 'view ' ELSE 'table ' END || "
		"c.oid::regclass"
		"  FROM pg_class c WHERE c.oid >= 16384 AND relkind IN ('r', 'p', 'm', 'S', 'v', 'f') AND NOT EXISTS"
		"  (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')"
		" UNION ALL SELECT 'function ' || p.oid::regprocedure FROM pg_proc p WHERE p.oid >= 16384 AND NOT EXISTS"
		"  (SELECT FROM pg_depend WHERE classid = 'pg_proc'::regclass AND objid = p.oid AND deptype = 'e')"
		" UNION ALL SELECT 'large object ' || oid FROM pg_largeobject_metadata"
		" LIMIT 1",
		it->user);
}

/* Nobody can write to a witness, so it is not the server of somebody else. */
static void
check_witness(const PgrInstallation *it)
{
	char *data;

	if (RecoveryInProgress())
		REFUSE(errmsg("this server is a standby, and a witness holds no data"),
			   errhint("Call join() without witness => true, or make a new server for the witness."));
	if ((data = users_data(it)) != NULL)
		REFUSE(errmsg("this server holds data, and a witness accepts no writes: %s", data),
			   errhint("Make a new server for the witness, with initdb or pg_createcluster. It may run beside "
					   "this one, on another port."));
}

static void
refuse_users_data(const PgrInstallation *it)
{
	char *data = users_data(it);

	if (data != NULL)
		REFUSE(errmsg("this server holds data that would be replaced: %s", data),
			   errhint("If all that is on this server may go, call join() with discard => true."));
}

/* Is the data that is here the cluster's (true), or nothing, or given up? */
static bool
check_data(PgrInstallation *it, bool discard)
{
	uint64 system_identifier = GetSystemIdentifier();
	uint64 theirs = system_identifier;
	int major = PG_VERSION_NUM / 10000;
	bool known = pgr_secret_facts(it->secret, &major, &theirs);

	if (it->cluster_runs || it->one_waits)
		pgr_running_cluster_ask(it, &major, &theirs);
	if (major != PG_VERSION_NUM / 10000)
		REFUSE(errmsg("this server is PostgreSQL %d, and the cluster is PostgreSQL %d", PG_VERSION_NUM / 10000, major),
			   errhint("Use the same major version on all servers."));
	if (it->witness)
	{
		check_witness(it);
		return false;
	}
	if (RecoveryInProgress())
	{
		if (theirs != system_identifier && !discard)
			REFUSE(errmsg("this server is a standby of another server than the one that founds the cluster"),
				   errdetail("Its system identifier is " UINT64_FORMAT ", the other one's " UINT64_FORMAT ".",
							 system_identifier, theirs),
				   errhint("If its data may be replaced, call join() with discard => true."));
		return theirs == system_identifier;
	}
	if (known && theirs == system_identifier && !it->secret_is_new && !pgr_consent_given(system_identifier, 0))
		REFUSE(errmsg("this server founds the cluster, and its data is kept"),
			   errhint("Call join() on the other servers, and restart this one."));
	if (!discard)
		refuse_users_data(it);
	return false;
}

/* Answers until when the data may be replaced, in words. */
static char *
permit(bool keeps_data)
{
	pg_time_t end;
	char *text = palloc(64);

	if (!pgr_consent_write(GetSystemIdentifier(), keeps_data))
		ereport(ERROR, (errcode_for_file_access(),
						errmsg("could not record the permission to replace the data directory: %m")));
	end = pgr_consent_end();
	pg_strftime(text, 64, "%Y-%m-%d %H:%M %Z", pg_localtime(&end, session_timezone));
	return text;
}

/*
 * One that no cluster has taken in yet may have been in use for too long
 * after join() permitted to replace its data.  Only where join() was called
 * is there such a permission: the founder has none.
 */
static char *
answer_of_node(const PgrInstallation *it, bool discard, bool write)
{
	uint8 identity[PGR_IDENTITY_MAX];
	uint64 theirs = 0;
	int major;

	if (!write || it->witness || pgr_identity_read(identity, sizeof(identity)) > 0 ||
		!pgr_consent_given(GetSystemIdentifier(), 0))
		return "This server is a node of the cluster already.";
	if (!discard && pgr_secret_facts(it->secret, &major, &theirs) && theirs == GetSystemIdentifier() &&
		users_data(it) != NULL)
	{
		if (!pgr_consent_keeps_data())
			(void) permit(true);
		return "This server is a node already, and keeps its data if the cluster has all of it.";
	}
	if (!discard)
		refuse_users_data(it);
	return psprintf("This server is a node already, and waits for its cluster. Its data may be replaced until %s.\n\n"
					"Restart it once more by then, %s",
					permit(false), pgr_restart_command());
}

static char *
secret_argument(FunctionCallInfo fcinfo, PgrInstallation *it, const char *file)
{
	const char *secret = text_argument(fcinfo, 1);

	if (secret == NULL && file == NULL)
		secret = GetConfigOption(SECRET_OPTION, true, false);
	if (secret == NULL && (secret = pgr_install_text_of(file != NULL ? file : it->secret_file)) == NULL)
		ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE), errmsg("join() needs the secret of the cluster"),
						file != NULL ? errdetail("The file \"%s\" could not be read: %m.", file) : 0,
						errhint("Run the command that found() prints on the first server. Run it in a shell of the "
								"user postgres, because sudo does not pass PGOPTIONS on.")));
	return pgr_secret_given(secret);
}

/*
 * join(nodes, secret, discard, node_name, directory, replication_user,
 * secret_file, write, witness)
 */
Datum
pgr_sql_join(PG_FUNCTION_ARGS)
{
	PgrInstallation *it = palloc0(sizeof(PgrInstallation));
	bool write = flag_argument(fcinfo, 7);
	bool keeps_data;
	char *until = "";
	char *copied = "";
	StringInfoData by_hand;
	char *next;

	initStringInfo(&by_hand);
	check_caller("join", write);
	pgr_install_nodes(it, PG_ARGISNULL(0) ? "" : text_argument(fcinfo, 0), text_argument(fcinfo, 3));
	pgr_install_places(it, text_argument(fcinfo, 4), text_argument(fcinfo, 5));
	it->secret = secret_argument(fcinfo, it, text_argument(fcinfo, 6));
	pgr_secret_password(it->secret, it->password);
	if (pgr_worker == NULL && PG_ARGISNULL(5) && it->passfile_is_ours)
		pgr_install_recognize_user(it);
	it->witness = it->witness || flag_argument(fcinfo, 8);
	pgr_install_compare(it);
	if (pgr_worker != NULL)
	{
		/* A node that was removed has deleted its secret.  A copy of its data would lack the state directory, too. */
		if (write && !pgr_config.valid && !pgr_file_exists(it->secret_file) && pgr_file_exists(it->state_dir))
		{
			(void) pgr_install_reach(it, true);
			pgr_install_write(it, &by_hand);
			return answer(it, psprintf("This node has its secret again. Restart it, %s", pgr_restart_command()),
						  &by_hand);
		}
		if (!pgr_install_is_complete(it))
			refuse_if_running(it);
		return answer(it, answer_of_node(it, flag_argument(fcinfo, 2), write), &by_hand);
	}

	pgr_existing_files_check(it);
	pgr_handshake_list = pgr_install_list_number(&it->config);
	if (pgr_install_reach(it, true) < 0 && write)
		ereport(ERROR,
				(errcode(ERRCODE_CONNECTION_FAILURE),
				 errmsg("no server of the list answers on the port of its node, such as %d of \"%s\"",
						it->config.nodes[it->config.self == 0].raft_port, it->config.nodes[it->config.self == 0].name),
				 errhint("Call found() first, on the server whose data is kept. If that was done, open this port "
						 "between all servers, in both directions.")));
	keeps_data = check_data(it, flag_argument(fcinfo, 2));
	pgr_existing_files_refuse_former_cluster(it);
	pgr_trust_refuse_dormant(it);
	if (!keeps_data)
		pgr_trust_refuse_beyond_cluster(it);
	pgr_install_refuse_unprotected(it);
	pgr_migration_prepare(it, false);
	if (!write)
		pgr_install_describe(it, &by_hand);
	else
	{
		/* Whoever has written the node's settings by hand also looks after the rest. */
		bool copies = !pgr_install_is_complete(it) && !keeps_data && pgr_settings_may_alter_system();

		if (!pgr_install_is_complete(it))
			pgr_install_write(it, &by_hand);
		copied = pgr_copied_files_take(it, copies);
		if (!it->witness)
			until = permit(keeps_data && !flag_argument(fcinfo, 2));
		pgr_reception_begin(it, false);
	}
	if (!write && it->witness)
		next = "Then restart this server.";
	else if (!write)
		next = "Then call join() once more, without write => false: it notes that the data directory may be "
			   "replaced.";
	else
		next = psprintf(
			"This server, %s, %s%s.\n\n%s%s%s %s", it->config.nodes[it->config.self].name,
			it->witness	 ? "votes, and holds no data"
			: keeps_data ? "is a standby, and keeps its data if the cluster has all of it"
						 : "takes a copy of the cluster's data in place of its own if it restarts before ",
			it->witness || keeps_data ? "" : psprintf("%s.\nWhat is written here until then is lost, too", until),
			pgr_install_access(it), copied,
			it->cluster_runs ? "The cluster runs already. Restart this server alone,"
							 : "When all other servers have called join(), restart them, and last the one that "
							   "called found(). Restart this one",
			pgr_restart_command());
	return answer(it, next, &by_hand);
}
