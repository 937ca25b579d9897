/*
 * shared_settings/shared_settings.c
 *		Each node writes the rows of pg_replica.settings into its own files.
 *
 * That is a view, or a table where release 1.3.0 has made it.
 * WAL replicates the rows.  A node tests each change with a trial of its next start
 * before it writes it, and undoes it if the nodes cannot log in afterwards.
 */
#include "postgres.h"

#include <signal.h>

#include "base/compat.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "catalog/objectaccess.h"
#include "catalog/pg_parameter_acl.h"
#include "catalog/pg_type.h"
#include "commands/dbcommands.h"
#include "executor/spi.h"
#include "funcapi.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "replication/walreceiver.h"
#include "storage/lock.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/formatting.h"
#include "utils/resowner.h"
#include "utils/timestamp.h"

#include "base/call_log.h"
#include "base/libpq_options.h"
#include "base/own_session.h"
#include "base/refuse.h"
#include "base/text.h"
#include "node/worker.h"
#include "remote/check_connections.h"
#include "restart/trial.h"
#include "settings/auto_conf.h"
#include "settings/certificate.h"
#include "settings/hba_file.h"
#include "settings/hba_history.h"
#include "shared_settings/effect.h"
#include "shared_settings/mapping_access.h"
#include "shared_settings/replaced.h"
#include "shared_settings/shared_settings.h"
#include "shared_settings/shared_values.h"
#include "state/facts.h"
#include "state/findings.h"
#include "state/node_table.h"
#include "state/published_tables.h"

/* Whoever chooses the rows can run programs, and a role with CREATE on the schema can make a relation of this name. */
#define TRUSTED_TABLE                                                                                  \
	"SELECT objid FROM pg_depend, pg_class c, pg_roles r WHERE classid = c.tableoid AND objid = c.oid" \
	" AND deptype = 'e' AND c.oid = to_regclass('pg_replica.settings') AND r.oid = relowner AND rolsuper"

/* The OID of the table that the view has replaced.  The files of a node may still name it. */
#define REPLACED_TABLE \
	"SELECT srvversion FROM pg_foreign_server WHERE srvname = 'pg_replica_settings' AND srvowner = 10"

/*
 * $2 are the names that were written here.  One without a row gets the value NULL.  If the user mapping of the view $3
 * was dropped, the rows are lost and not revoked, so nothing changes.
 */
#define ROWS                                                                                                   \
	"SELECT DISTINCT ON (name) name, value FROM (SELECT name, node, value FROM pg_replica.settings"            \
	" WHERE node IN ('', $1) UNION ALL SELECT string_to_table($2, ' '), NULL, NULL) wanted WHERE name <> ''"   \
	" AND (SELECT relkind = 'r' OR EXISTS (SELECT FROM pg_user_mappings WHERE srvname = 'pg_replica_settings'" \
	" AND umuser = 0) FROM pg_class WHERE oid = $3) ORDER BY name, node DESC NULLS LAST"

#define ASK_LIMIT_MS 30000

/* A refusal can quote a long line, and all refusals are published in one page. */
#define REFUSAL_LIMIT 1000

PG_FUNCTION_INFO_V1(pgr_sql_apply_setting);

typedef struct Change
{
	Oid table;
	char *name;
	char *value;	/* NULL: it is not shared any more */
	char *refusal;	/* NULL: the files have it */
	bool locks_out; /* the nodes could not log in with it */
} Change;

static bool shares_settings = true;
static object_access_hook_type_str previous_object_access = NULL;

char *
pgr_setting_attempt(void (*function)(void *), void *argument)
{
	MemoryContext context = CurrentMemoryContext;
	ResourceOwner owner = CurrentResourceOwner;
	ErrorData *volatile error = NULL;

	BeginInternalSubTransaction(NULL);
	MemoryContextSwitchTo(context);
	PG_TRY();
	{
		function(argument);
		ReleaseCurrentSubTransaction();
	}
	PG_CATCH();
	{
		MemoryContextSwitchTo(context);
		error = CopyErrorData();
		FlushErrorState();
		RollbackAndReleaseCurrentSubTransaction();
	}
	PG_END_TRY();
	MemoryContextSwitchTo(context);
	CurrentResourceOwner = owner;
	if (error != NULL && error->sqlerrcode == ERRCODE_QUERY_CANCELED)
		ReThrowError(error);
	if (error != NULL)
		error->message[pg_mbcliplen(error->message, strlen(error->message), REFUSAL_LIMIT)] = '\0';
	return error == NULL		 ? NULL
		   : error->hint == NULL ? error->message
								 : psprintf("%s. %s", error->message, error->hint);
}

static Oid
oid_from(const char *query)
{
	char *value = pgr_session_value(query, NULL);

	return value != NULL ? atooid(value) : InvalidOid;
}

/* " work_mem jit " */
static char *
names_written(Oid table)
{
	char *written = pgr_conf_value(pgr_auto_conf_read(), PGR_SHARED_NAMES);

	if (written == NULL || strchr(written, ' ') == NULL)
		return " ";
	return atooid(written) == table || atooid(written) == oid_from(REPLACED_TABLE) ? strchr(written, ' ') : " ";
}

/* With "hba" NULL the two settings are written. */
static void
write_and_reload(const PgrNewSetting *settings, const char *hba)
{
	if (hba == NULL)
		pgr_auto_conf_change(settings, 2);
	else if (!pgr_hba_write(hba))
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not write file \"%s\": %m", HbaFileName)));
	/* The postmaster reloads before it accepts another connection. */
	(void) kill(PostmasterPid, SIGHUP);
}

static void
try_and_write(Change *change, const PgrNewSetting *settings, const char *former_hba, const char *hba)
{
	ConfigVariable *present = pgr_auto_conf_read();
	PgrNewSetting former[] = {{settings[0].name, pgr_conf_value(present, settings[0].name)},
							  {PGR_SHARED_NAMES, pgr_conf_value(present, PGR_SHARED_NAMES)}};
	char *obstacle = pgr_trial_of_files(pgr_state_dir, pgr_auto_conf_text(present, settings, hba == NULL ? 2 : 0), hba);
	PgrQuery query;
	bool let_in, is_on;

	if (strcmp(change->name, "ssl") == 0 && change->value != NULL && parse_bool(change->value, &is_on) && !is_on &&
		!pgr_options_choose_encryption(pgr_conninfo_options))
		ereport(ERROR, (errmsg("the nodes could not log in with it: they demand TLS"), errhint(PGR_CLEAR_HINT)));
	if (obstacle != NULL && (strcmp(change->name, "ssl_cert_file") == 0 || strcmp(change->name, "ssl_key_file") == 0))
		ereport(ERROR, (errmsg("%s; to change certificate and key together, replace both files on each node, or use "
							   "ALTER SYSTEM for both if they are not shared, and then reload",
							   obstacle)));
	if (obstacle != NULL)
		ereport(ERROR, (errmsg("%s", obstacle)));
	let_in = pgr_connections_are_accepted(&query, pgr_config.self);
	if (!let_in && strncmp(settings[0].name, "ssl", 3) == 0)
		ereport(ERROR, (errmsg("TLS cannot be tested, because this server %s", query.problem)));
	CHECK_FOR_INTERRUPTS();
	if (hba != NULL && strcmp(former_hba, pgr_hba_read()) != 0)
		ereport(ERROR, (errmsg("another program has just changed \"%s\"", HbaFileName)));
	write_and_reload(settings, hba);
	if (!let_in || pgr_connections_are_accepted(&query, pgr_config.self))
		return;
	write_and_reload(former, former_hba);
	change->locks_out = true;
	ereport(ERROR, (errmsg("the nodes could not log in with it: this server %s", query.problem)));
}

static void
take(void *argument)
{
	Change *change = argument;
	char *names = names_written(change->table);
	char *listed = strstr(names, psprintf(" %s ", change->name));
	char *present = pgr_conf_value(pgr_auto_conf_read(), change->name);
	char *hba = NULL;
	char *rules_before = "";

	if (strcmp(change->name, HBA) == 0)
	{
		present = pgr_hba_read();
		hba = pgr_hba_with_block(present, change->table, change->value);
		if (strcmp(hba, present) == 0)
		{
			(void) pgr_hba_record_block(hba);
			return;
		}
		rules_before = pgr_hba_history_hashes();
	}
	else if (listed != NULL && present != NULL && change->value != NULL && strcmp(present, change->value) == 0)
		return;
	else if (!pgr_settings_may_alter_system())
		ereport(ERROR, (errmsg("allow_alter_system is off")));
	else
		pgr_shared_value_check(change->name, change->value);
	if (!shares_settings)
		ereport(ERROR, (errmsg("pg_replica.share_settings is off")));
	if (listed != NULL)
		names = psprintf("%.*s%s", (int) (listed - names), names, listed + 1 + strlen(change->name));
	names = change->value == NULL ? psprintf("%u%s", change->table, names)
								  : psprintf("%u%s%s ", change->table, names, change->name);
	try_and_write(change, (PgrNewSetting[]){{change->name, change->value}, {PGR_SHARED_NAMES, names}},
				  hba != NULL ? present : NULL, hba);
	if (hba != NULL && pgr_hba_record_block(hba) && strcmp(rules_before, pgr_hba_history_hashes()) != 0)
		pgr_effect_warn_of_undone_edit();
	/* The statement may hold a password. */
	ereport(LOG, (errmsg("pg_replica has applied the shared setting \"%s\"", change->name), errhidestmt(true),
				  errhidecontext(true)));
}

static List *
changes_wanted(Oid table)
{
	char *hba = pgr_hba_read();
	bool has_block = pgr_hba_has_block(hba, table) || pgr_hba_has_block(hba, oid_from(REPLACED_TABLE));
	char *written = psprintf("%s%s", names_written(table), has_block ? HBA : "");
	List *changes = NIL;
	int level = pgr_session_secure_path();

	/* Not "read_only": the snapshot must be newer than the lock. */
	(void) SPI_execute_with_args(
		ROWS, 3, (Oid[]){TEXTOID, TEXTOID, OIDOID},
		(Datum[]){CStringGetTextDatum(pgr_node_name), CStringGetTextDatum(written), ObjectIdGetDatum(table)}, NULL,
		false, 0);
	AtEOXact_GUC(true, level);
	for (uint64 row = 0; row < SPI_processed; row++)
	{
		Change *change = palloc(sizeof(Change));

		*change = (Change){table, SPI_getvalue(SPI_tuptable->vals[row], SPI_tuptable->tupdesc, 1),
						   SPI_getvalue(SPI_tuptable->vals[row], SPI_tuptable->tupdesc, 2), "not tried"};
		changes = lappend(changes, change);
	}
	return changes;
}

/* The name of the published fact that this value has locked the nodes out. */
static char *
lockout_of(const Change *change)
{
	const char *value = change->value != NULL ? change->value : "";

	return psprintf("%s %08x", change->name, pgr_text_checksum(value, strlen(value)));
}

/* Publishes a fact for each shared name: why it was refused here, or an empty one. */
static void
publish(List *changes)
{
	StringInfoData facts;
	ListCell *cell;

	initStringInfo(&facts);
	foreach (cell, changes)
	{
		Change *change = lfirst(cell);

		if (change->value != NULL || change->refusal != NULL)
			pgr_fact_add(&facts, change->name, change->refusal != NULL ? change->refusal : "");
		if (change->locks_out)
			pgr_fact_add(&facts, lockout_of(change), change->refusal);
	}
	pgr_facts_publish(PGR_PUBLISHED_SHARED, &facts);
}

/*
 * A standby that began with a backup replays rows that are older than its files, such as rules that were revoked.  That
 * is over when it has replayed a commit from after its own start, or all WAL that the primary is known to have.
 */
static bool
replays_old_rows(void)
{
	XLogRecPtr end = pg_atomic_read_u64(&pgr_worker->primary_lsn);

	if (!RecoveryInProgress() || GetLatestXTime() > PgStartTime)
		return false;
	SpinLockAcquire(&WalRcv->mutex);
	end = Max(end, WalRcv->latestWalEnd);
	SpinLockRelease(&WalRcv->mutex);
	return XLogRecPtrIsInvalid(end) || GetXLogReplayRecPtr(NULL) < end;
}

void
pgr_shared_settings_apply(const char *asked_for)
{
	Oid table = oid_from(TRUSTED_TABLE);
	bool waits = asked_for == NULL && replays_old_rows();
	/* The rows of a restored backup are not the cluster's. */
	bool has_rows = OidIsValid(table) && !(pgr_config.restored && RecoveryInProgress());
	List *changes;
	char *published;
	ListCell *cell;
	LOCKTAG tag;

	/* One process at a time, until its commit.  SQL can take advisory locks only with 1 or 2 in the last field. */
	SET_LOCKTAG_ADVISORY(tag, MyDatabaseId, 0, 0, 0x5052);
	(void) LockAcquire(&tag, ExclusiveLock, false, false);
	changes = has_rows ? changes_wanted(table) : NIL;
	published = pgr_facts_published(PGR_PUBLISHED_SHARED);
	/* One change may need another, as "ssl" needs its key.  So the refused ones are repeated while others succeed. */
	for (int left = list_length(changes), before = left + 1; left > 0 && left < before;)
	{
		before = left;
		foreach (cell, changes)
		{
			Change *change = lfirst(cell);
			bool is_asked_for = asked_for != NULL && strcmp(asked_for, change->name) == 0;
			char *lockout = pgr_fact_find(published, lockout_of(change));

			if (change->refusal == NULL || change->locks_out)
				continue;
			change->locks_out = lockout != NULL && !is_asked_for;
			change->refusal = change->locks_out ? lockout : waits ? NULL : pgr_setting_attempt(take, change);
			left -= change->refusal == NULL;
		}
	}
	publish(changes);
	if (!has_rows)
		pgr_finding_set(PGR_FINDING_EFFECT, "");
	else if (!waits)
		pgr_effect_publish();
}

static void
take_answer(char *const *values, void *argument)
{
	for (int i = 0; i < 2; i++)
		((const char **) argument)[i] = pstrdup(values[i]);
}

/* The answer of these two is an outcome, and its cause or an empty text. */
static void
ask_node(const char *name, const char *node, const char **answer)
{
	char *position = pgr_session_value("SELECT pg_replica.last_commit()", NULL);
	PgrQuery query;

	if (!pgr_check_connect(&query, pgr_node_number(node), ASK_LIMIT_MS) ||
		!pgr_query_ask(&query, psprintf("CALL pg_replica.wait_for('%s')", position), NULL, NULL) ||
		!pgr_query_ask(&query, psprintf("SELECT * FROM pg_replica.apply_setting(%s)", quote_literal_cstr(name)),
					   take_answer, answer))
	{
		answer[0] = "will apply it later";
		answer[1] = psprintf("it %s", query.problem);
	}
	pgr_query_close(&query);
	CHECK_FOR_INTERRUPTS();
}

static void
apply_here(const char *name, const char **answer)
{
	/* Only set() has changed the rows in this transaction, and an error takes that back. */
	bool has_changed = TransactionIdIsValid(GetTopTransactionIdIfAny());
	char *value_here = has_changed ? pgr_replaced_value_here(name) : NULL;

	if (has_changed)
		pgr_shared_values_check_promotion(name);
	pgr_shared_settings_apply(name);
	pgr_effect_answer(name, answer);
	if (has_changed)
		pgr_replaced_tell(name, value_here, strcmp(answer[0], "refused") == 0);
}

/* apply_setting(name, node): runs with its owner's rights, and every role has EXECUTE. */
Datum
pgr_sql_apply_setting(PG_FUNCTION_ARGS)
{
	char *name = text_to_cstring(PG_GETARG_TEXT_PP(0));
	char *node = text_to_cstring(PG_GETARG_TEXT_PP(1));
	bool is_here = node[0] == '\0' || strcmp(node, pgr_node_name) == 0;
	const char *answer[2] = {"", ""};
	TupleDesc columns;
	Datum result;

	if (!superuser_arg(GetOuterUserId()) && GetOuterUserId() != get_role_oid(pgr_replication_user, true))
		ereport(ERROR, (errcode(ERRCODE_INSUFFICIENT_PRIVILEGE), errmsg("must be superuser to call apply_setting()")));
	if (node[0] != '\0' && pgr_worker != NULL && pgr_node_number(node) < 0)
		ereport(ERROR, (errcode(ERRCODE_UNDEFINED_OBJECT), errmsg("there is no node \"%s\"", node)));
	if (pgr_worker == NULL || strcmp(get_database_name(MyDatabaseId), PGR_DATABASE) != 0)
		REFUSE(errmsg("settings are shared in the database \"" PGR_DATABASE "\" of a node"));
	if (oid_from("SELECT to_regclass('pg_replica.settings')::oid") != oid_from(TRUSTED_TABLE))
		REFUSE(errmsg("pg_replica.settings was not made by set(), or its owner is not a superuser"));
	/* set() calls this once on the primary without a node, and then for each node.  The value may be a secret. */
	if (node[0] == '\0' && name[0] != '\0' && !RecoveryInProgress())
		pgr_call_log("set", name);
	SPI_connect();
	if (is_here)
		apply_here(name, answer);
	else
		ask_node(name, node, answer);
	(void) get_call_result_type(fcinfo, NULL, &columns);
	result = HeapTupleGetDatum(BuildTupleFromCStrings(TupleDescGetAttInMetadata(columns), (char **) answer));
	result = SPI_datumTransfer(result, false, -1);
	SPI_finish();
	return result;
}

/* PostgreSQL calls this before ALTER SYSTEM writes the file. */
static void
refuse_alter_system(ObjectAccessType access, Oid class_id, const char *name, int kind, void *argument)
{
	bool applies =
		class_id == ParameterAclRelationId && kind == ACL_ALTER_SYSTEM && shares_settings && pgr_published != NULL;
	char *shared = applies ? pgr_facts_published(PGR_PUBLISHED_SHARED) : "";

	/* RESET ALL has no name. */
	if (name == NULL && shared[0] != '\0')
		ereport(WARNING, (errmsg("the settings that are shared between the nodes will be written again"),
						  errhint("To remove one, use CALL pg_replica.set(name, NULL) on the primary.")));
	if (name != NULL && applies && pgr_fact_find(shared, asc_tolower(name, strlen(name))) != NULL)
		REFUSE(errmsg("parameter \"%s\" is shared between the nodes", name),
			   errhint("Use CALL pg_replica.set() on the primary. For a repair without a primary, turn "
					   "pg_replica.share_settings off here."));
	if (previous_object_access != NULL)
		previous_object_access(access, class_id, name, kind, argument);
}

void
pgr_shared_settings_init(void)
{
	DefineCustomBoolVariable("pg_replica.share_settings", "This node applies what pg_replica.set() shares.", NULL,
							 &shares_settings, true, PGC_SIGHUP, 0, NULL, NULL, NULL);
	previous_object_access = object_access_hook_str;
	object_access_hook_str = refuse_alter_system;
	pgr_mapping_access_init();
}

bool
pgr_settings_may_alter_system(void)
{
	/* since 17 */
	const char *allowed = GetConfigOption("allow_alter_system", true, false);

	return allowed == NULL || strcmp(allowed, "on") == 0;
}

bool
pgr_setting_can_be_shared(const char *name)
{
	return shares_settings && !pgr_witness && pgr_shared_name_is_allowed(name);
}
