/*
 * install/migration.c
 *		What a server relies on today and will not get as a node.  found() and join()
 *		carry it over, refuse, or name it in their answer.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "replication/syncrep.h"

#include "base/own_session.h"
#include "assistant/slots/logical_slots.h"
#include "check/subjects.h"
#include "http/http.h"
#include "install/installation.h"
#include "node/sync_setting.h"
#include "node/worker.h"
#include "settings/problems.h"

#define NAMES "synchronous_standby_names"
#define MODE "pg_replica.sync_mode"
#define STANDBYS "pg_replica.sync_standbys"
#define HTTP "pg_replica.http_listen"
#define AWAITED_SLOTS "pg_failover_slots.standby_slot_names"

#define SETTINGS "SELECT name || ' in ' || coalesce(sourcefile, 'the ' || source) FROM pg_catalog.pg_settings WHERE "
#define SLOTS "SELECT slot_name FROM pg_catalog.pg_replication_slots WHERE NOT temporary AND "
#define IS_STANDBY "pg_catalog.pg_is_in_recovery()"

/* Each query lists what the sentence applies to.  $1 is the node's sync_mode. */
static const char *const notes[][2] = {
	{"SELECT DISTINCT application_name FROM pg_catalog.pg_stat_activity"
	 " WHERE application_name ~ '^(Patroni|repmgr|pgautofailover)'",
	 "Another failover manager is connected. Pause it now, and disable and stop it on each server before the restart"},
	{SETTINGS "$1 <> 'off' AND name = 'synchronous_commit' AND setting IN ('off', 'local', 'remote_write')"
			  " AND sourcefile IS NOT NULL UNION ALL SELECT coalesce('role ' || rolname, 'database ' || datname,"
			  " 'all roles') FROM pg_catalog.pg_db_role_setting LEFT JOIN pg_catalog.pg_roles r ON r.oid = setrole"
			  " LEFT JOIN pg_catalog.pg_database d ON d.oid = setdatabase"
			  " WHERE $1 <> 'off' AND setconfig::text ~* 'synchronous_commit=(of|f|n|0|local|remote_write)'",
	 "A lower synchronous_commit is set for"},
	{SETTINGS "name = 'primary_conninfo' AND setting <> '' AND " IS_STANDBY,
	 "A node streams from the primary itself, with the options in pg_replica.conninfo_options. A cascading standby "
	 "must stay outside the cluster. Ignored"},
	{SETTINGS "name ~ '^(recovery_target(_lsn|_name|_time|_xid|_timeline)?|recovery_min_apply_delay"
			  "|promote_trigger_file|synchronized_standby_slots)$' AND setting <> boot_val",
	 "The cluster decides about recovery, promotion and what subscribers wait for. Remove"},
	{SETTINGS "name = 'shared_preload_libraries' AND source = 'command line' AND setting !~ 'pg_replica'",
	 "This server does not become a node until you add pg_replica to"},
	{SETTINGS "name = 'fsync' AND setting = 'off'", "This server is never promoted until you turn on"},
	{SLOTS "slot_type = 'physical' AND NOT " IS_STANDBY,
	 "Nodes get new slots. After the restart, drop those that belong to servers of the list"},
	{SLOTS "NOT active AND slot_type = 'physical' AND " IS_STANDBY,
	 "Nothing will advance these slots. Drop them here; the cluster makes its own copies of the primary's slots"},
	{SLOTS "EXISTS (" SETTINGS "name = 'max_slot_wal_keep_size' AND source = 'default')",
	 "Unless you set max_slot_wal_keep_size, these slots will lose their WAL before it fills the disk"},
#if PG_VERSION_NUM >= 170000
	{SLOTS "slot_type = 'logical' AND NOT synced AND NOT failover AND " IS_STANDBY,
	 "A slot of the primary is not synchronized while this server has one of the same name. Drop copies here"},
#endif
};

/* The value on the command line, in the files, or else in effect.  NULL if it is the default. */
static const char *
given(const char *name)
{
	const char *value = pgr_install_file_setting(name);
	struct config_generic *setting = pgr_find_setting(name);

	if (setting != NULL && (setting->source == PGC_S_ARGV || (value == NULL && setting->source != PGC_S_DEFAULT)))
		value = GetConfigOption(name, false, false);
	return value == NULL ? NULL : pstrdup(value);
}

/* The same, and NULL if it is empty. */
static const char *
configured(const char *name)
{
	const char *value = given(name);

	return value != NULL && value[0] != '\0' ? value : NULL;
}

/* Where that value is, even before a reload. */
static const char *
source_of(const char *name)
{
	struct config_generic *setting = pgr_find_setting(name);
	const char *file = pgr_session_value("SELECT sourcefile FROM pg_catalog.pg_file_settings"
										 " WHERE pg_catalog.lower(name) = $1 ORDER BY seqno DESC",
										 name);

	return file == NULL || (setting != NULL && setting->source == PGC_S_ARGV) ? pgr_setting_source(name) : file;
}

static void
refuse_value(const char *name, const char *value, const char *fix)
{
	REFUSE(errmsg("invalid value for %s in %s: \"%s\"", name, source_of(name), value),
		   errdetail("The server would refuse writes after its restart."), errhint("%s Then reload.", fix));
}

static void
refuse_standby_names(const char *why)
{
	REFUSE(errmsg(NAMES " is set in %s, and %s", source_of(NAMES), why),
		   errhint("Remove it there, and reload: " MODE " decides whether commits wait for other nodes. If it names a "
				   "standby outside the cluster, set " MODE " = off, and set it again after the restart."));
}

/* A server archives its last WAL segment when it stops, and a new server's has the name of the cluster's first one. */
static void
warn_of_own_archiving(void)
{
	const char *name = configured("archive_library") != NULL ? "archive_library" : "archive_command";

	if (XLogArchivingActive() && !RecoveryInProgress() && configured(name) != NULL)
		ereport(WARNING,
				(errmsg("this server archives its own WAL, under file names that the cluster uses too"),
				 errdetail("In a shared archive, such a file replaces the cluster's or stops its archiving."),
				 errhint("Before the restart, set %s = '' in %s, reload, and remove what this server has archived. "
						 "Restore the setting when this node streams.",
						 name, source_of(name))));
}

void
pgr_migration_prepare(PgrInstallation *it, bool founds)
{
	const char *names = configured(NAMES);
	const char *own = configured(MODE);
	const char *standbys = configured(STANDBYS);
	int number;
	char why[128];

	pgr_settings_check(given, refuse_value);
	if (standbys != NULL && parse_int(standbys, &number, 0, NULL) &&
		pgr_sync_standbys_are_wrong(it->config.n_nodes, it->witness, number, why, sizeof(why)))
		refuse_value(STANDBYS, standbys, psprintf("Change it, because %s.", why));
	if (RecoveryInProgress() && recovery_min_apply_delay > 0)
		REFUSE(errmsg("this standby is delayed, and a node replays all WAL at once"),
			   errhint("Keep it outside the cluster, or remove recovery_min_apply_delay from %s and reload.",
					   pgr_setting_source("recovery_min_apply_delay")));
	if (founds)
		pgr_check_refuse_unlogged();
	else
		warn_of_own_archiving();
	if (founds && names != NULL)
	{
		it->sync.mode = "quorum";
		if (SyncRepConfig != NULL && SyncRepConfig->num_sync > (it->config.n_nodes - 1) / 2)
			it->sync.standbys = SyncRepConfig->num_sync;
	}
	it->sync_mode = own != NULL ? own : it->sync.mode != NULL ? it->sync.mode : "auto";
	if (pg_strcasecmp(it->sync_mode, "off") == 0)
	{
		it->sync_mode = "off";
		/* A node removes the names that a node has written.  Those of a running cluster are standbys outside it. */
		if (names != NULL && !it->witness && configured("pg_replica.sync_generation") == NULL &&
			strchr(names, '*') == NULL &&
			!(it->has_primary && it->sync.names != NULL && strcmp(names, it->sync.names) == 0))
			refuse_standby_names("commits would wait forever, because nodes stream under other names");
	}
	else if (pgr_find_setting(NAMES)->source == PGC_S_ARGV)
		refuse_standby_names("pg_replica cannot replace it there");
	/* A new server copies all settings of a running cluster (copied_files.c). */
	if (it->has_primary && !RecoveryInProgress())
		return;
	if (own == NULL && strcmp(it->sync_mode, "auto") != 0)
		pgr_install_want(it, MODE, it->sync_mode);
	if (strcmp(it->sync_mode, "off") == 0 || it->sync.standbys == 0 || standbys != NULL)
		return;
	if (pgr_sync_standbys_are_wrong(it->config.n_nodes, it->witness, it->sync.standbys, why, sizeof(why)))
		REFUSE(errmsg("synchronous commits wait for %d standbys, but %s", it->sync.standbys, why),
			   errhint("Change the list of servers, or set " STANDBYS " on the primary and reload."));
	pgr_install_want(it, STANDBYS, psprintf("%d", it->sync.standbys));
}

static void
note_synchronous(const PgrInstallation *it, StringInfo text)
{
	if (strcmp(it->sync_mode, "off") != 0)
	{
		if (configured(NAMES) != NULL)
			appendStringInfo(text,
							 "* " NAMES " in %s is replaced: commits will wait for nodes only. They also wait from "
							 "the restart of the standbys until that of the primary.\n",
							 source_of(NAMES));
		appendStringInfo(text,
						 "* Replication is synchronous: " MODE " = %s. A synchronous_commit below on counts as on, "
						 "unless you set pg_replica.allow_weaker_commit.\n",
						 it->sync_mode);
	}
	else if (it->sync.mode != NULL && strcmp(it->sync.mode, "off") != 0)
		appendStringInfo(text, "* The primary will be synchronous, but " MODE " is off in %s.\n", source_of(MODE));
	if (it->sync.mode == NULL && configured(MODE) == NULL && RecoveryInProgress())
		appendStringInfo(text, "* The primary could not be asked for its " MODE ". If it has one, set that in %s.\n",
						 ConfigFileName);
}

/* Settings that pg_settings lacks while their library is not loaded. */
static void
note_extension_settings(StringInfo text)
{
	const char *http = configured(HTTP);

	if (http != NULL && !pgr_http_listen_is_valid(http))
		appendStringInfo(
			text, "* Health checks will not be answered: " HTTP " in %s needs * or a numeric address, and a port.\n",
			source_of(HTTP));
	if (pgr_session_value("SELECT 1 WHERE $1 ~* '[[:<:]](?!" PGR_SLOT_PREFIX ")'", configured(AWAITED_SLOTS)) != NULL)
		appendStringInfo(text,
						 "* Logical replication would wait for slots that no node uses. Change " AWAITED_SLOTS
						 " in %s: a node's slot is " PGR_SLOT_PREFIX "NAME.\n",
						 source_of(AWAITED_SLOTS));
}

char *
pgr_migration_notes(const PgrInstallation *it)
{
	StringInfoData text;
	const char *libraries = configured("shared_preload_libraries");
	char *list;

	if (pgr_worker != NULL || it->witness)
		return "";
	initStringInfo(&text);
	note_synchronous(it, &text);
	note_extension_settings(&text);
	for (int i = 0; i < lengthof(notes); i++)
	{
		list = pgr_session_value(
			psprintf("SELECT pg_catalog.string_agg(item::text, ', ') FROM (%s) found (item)", notes[i][0]),
			it->sync_mode);
		if (list != NULL)
			appendStringInfo(&text, "* %s: %s.\n", notes[i][1], list);
	}
	if ((libraries == NULL || strstr(libraries, "pg_failover_slots") == NULL) &&
		(list = pgr_logical_slots_here(PGR_SLOT_UNCOPIED))[0] != '\0')
		appendStringInfo(
			&text,
			"* These logical slots will stay behind at each change of the primary: %s. " PGR_KEEP_LOGICAL_SLOTS "\n",
			list);
	if (pgr_session_value("SELECT pid FROM pg_catalog.pg_stat_replication", NULL) != NULL)
		appendStringInfoString(
			&text,
			"* A restart of the primary will be a switchover, unless you call pause() first. To go back, call "
			"switchover().\n"
			"* pg_is_in_recovery() is false on a fenced primary, too. Let scripts ask for transaction_read_only.\n");
	if (text.len == 0)
		return "";
	return psprintf("What changes with the restart (see migration.md):\n\n%s* What this call sets, such as "
					"shared_preload_libraries, is in postgresql.auto.conf, which overrides postgresql.conf.\n\n",
					text.data);
}
