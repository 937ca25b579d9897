/*
 * check/check_load.c
 *		check(), the part about what runs on this server: commits that hang,
 *		unlogged tables, databases that nobody can log in to, and room for the
 *		connections of the other nodes.
 */
#include "postgres.h"

#include <fnmatch.h>
#include <locale.h>

#include "base/compat.h"

#include "access/genam.h"
#include "access/table.h"
#include "access/xlog.h"
#include "catalog/pg_database.h"
#include "commands/dbcommands.h"
#include "common/relpath.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "replication/slot.h"
#include "replication/walsender_private.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "utils/builtins.h"
#include "utils/syscache.h"
#include "utils/timestamp.h"

#include "assistant/slots/slots.h"
#include "base/files.h"
#include "base/refuse.h"
#include "check/subjects.h"
#include "fence/sync_readers.h"
#include "settings/problems.h"
#include "state/node_table.h"

#define HANGS_AFTER_S 5

/*
 * How many sessions wait for a synchronous standby, and the longest of them for how many seconds.  One whose WAL the
 * standbys have flushed waits for their replay.
 */
static int
waiting_commits(int *longest, bool *all_for_replay)
{
	int n = 0;

	*longest = 0;
	*all_for_replay = true;
	for (int i = 1; i <= pgstat_fetch_stat_numbackends(); i++)
	{
		LocalPgBackendStatus *local = PgrBackendStatus(i);
		PgBackendStatus *status = local == NULL ? NULL : &local->backendStatus;
		PGPROC *proc = status == NULL ? NULL : BackendPidGetProc(status->st_procpid);
		int seconds;

		if (proc == NULL || *(volatile uint32 *) &proc->wait_event_info != WAIT_EVENT_SYNC_REP)
			continue;
		n++;
		seconds = (int) ((GetCurrentTimestamp() - status->st_activity_start_timestamp) / USECS_PER_SEC);
		*longest = Max(*longest, seconds);
		if (seconds >= HANGS_AFTER_S && proc->waitLSN > WalSndCtl->lsn[SYNC_REP_WAIT_FLUSH])
			*all_for_replay = false;
	}
	return n;
}

static void
report_waiting_commits(PgrReport *to)
{
	int longest;
	bool all_for_replay;
	int n = waiting_commits(&longest, &all_for_replay);
	bool hang = longest >= HANGS_AFTER_S;

	if (hang && all_for_replay)
	{
		pgr_check_judge(to, "waiting commits", psprintf("%d", n), false,
						psprintf("a commit with synchronous_commit = remote_apply has waited for %d s for the standbys "
								 "to replay it",
								 longest),
						"On the standbys, end the queries that hold replay up, or call pg_wal_replay_resume().");
		return;
	}
	pgr_check_judge(to, "waiting commits", n == 0 ? "none" : psprintf("%d", n), !hang,
					psprintf("a commit has waited for %d s for a standby that synchronous_standby_names lists: %s",
							 longest, pgr_sync_names()),
					pgr_sync_mode == PGR_SYNC_OFF
						? psprintf("Start that standby, or remove synchronous_standby_names from %s and reload.",
								   pgr_setting_source("synchronous_standby_names"))
						: "pg_replica.members() says why the standbys do not stream. To go on without them: "
						  "CALL pg_replica.set('pg_replica.sync_mode', 'quorum_available').");
}

/* Only unlogged relations have an init fork. */
static bool
has_unlogged_in(const char *directory)
{
	pgr_file_foreach (entry, directory, NULL)
		if (fnmatch("?*_init", entry.name, 0) == 0)
			return true;
	return false;
}

static bool
has_unlogged(Oid database)
{
	pgr_file_foreach (link, "pg_tblspc", NULL)
		if (has_unlogged_in(psprintf("%s/%s/%u", link.path, TABLESPACE_VERSION_DIRECTORY, database)))
			return true;
	return has_unlogged_in(psprintf("base/%u", database));
}

/* The names of the databases that have unlogged relations.  A session reads one catalog only, so the files tell. */
static char *
databases_with_unlogged(void)
{
	char *names = "";

	pgr_file_foreach (entry, "base", NULL)
	{
		Oid database = atooid(entry.name);
		char *name = NULL;

		if (database != InvalidOid && has_unlogged(database))
			name = IsUnderPostmaster ? get_database_name(database) : psprintf("OID %u", database);
		if (name != NULL)
			names = psprintf("%s%s%s", names, names[0] == '\0' ? "" : ", ", name);
	}
	return names;
}

#define MAKE_LOGGED "Make them logged: see \"Unlogged tables\" in differences.md."

/* Empty ones too: they can get rows before the restart, and would stay unlogged after it. */
void
pgr_check_refuse_unlogged(void)
{
	char *found = pgr_settings_allow_unlogged() ? "" : databases_with_unlogged();

	if (found[0] != '\0')
		REFUSE(errmsg("each start as a node would empty unlogged tables, or reset unlogged sequences"),
			   errdetail("These databases have some: %s.", found),
			   errhint(MAKE_LOGGED " If their data may be lost at each restart, turn pg_replica.allow_unlogged on."));
}

void
pgr_check_warn_of_unlogged_tables(void)
{
	char *found = databases_with_unlogged();

	if (found[0] != '\0')
		ereport(WARNING, (errmsg("a restart of the primary empties the unlogged tables"),
						  errdetail("These databases have some: %s.", found), errhint(MAKE_LOGGED)));
}

/* Each start is a standby's, and the end of its recovery empties them. */
static void
report_unlogged(PgrReport *to)
{
	char *found = databases_with_unlogged();

	pgr_check_judge(
		to, "unlogged tables", found[0] == '\0' ? "none" : psprintf("in the databases: %s", found),
		found[0] == '\0' || RecoveryInProgress() || pgr_settings_allow_unlogged(),
		"they are empty after every restart of this server, a planned one included, and after every failover",
		MAKE_LOGGED " Or accept that, and turn pg_replica.allow_unlogged on with pg_replica.set().");
}

static bool
has_locale(int category, const char *name)
{
	locale_t locale = newlocale(category, name, (locale_t) 0);

	if (locale != (locale_t) 0)
		freelocale(locale);
	return locale != (locale_t) 0;
}

/* A standby replays the data all the same, and then each login fails. */
static void
report_locales(PgrReport *to)
{
	Relation databases = table_open(DatabaseRelationId, AccessShareLock);
	SysScanDesc scan = systable_beginscan(databases, InvalidOid, false, NULL, 0, NULL);
	HeapTuple tuple;
	char *problem = "";

	while (problem[0] == '\0' && HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		bool null;
		char *collate = TextDatumGetCString(SysCacheGetAttr(DATABASEOID, tuple, Anum_pg_database_datcollate, &null));
		char *ctype = TextDatumGetCString(SysCacheGetAttr(DATABASEOID, tuple, Anum_pg_database_datctype, &null));
		char *missing = !has_locale(LC_COLLATE_MASK, collate) ? collate
						: !has_locale(LC_CTYPE_MASK, ctype)	  ? ctype
															  : NULL;

		if (missing != NULL)
			problem =
				psprintf("nobody can log in to database \"%s\" here, because the operating system has no locale \"%s\"",
						 NameStr(((Form_pg_database) GETSTRUCT(tuple))->datname), missing);
	}
	systable_endscan(scan);
	table_close(databases, AccessShareLock);
	pgr_check_judge(to, "locales", "", problem[0] == '\0', problem, "Install the locale and restart the server.");
}

/* The nodes have room of their own, unless others take that, too. */
static void
report_slot_room(PgrReport *to)
{
	ReplicationSlot slot;
	int used = 0;

	/* The slots of REPACK come last, and have room of their own. */
	for (int i = 0; pgr_slot_next(&i, &slot) && i <= max_replication_slots;)
		used++;
	pgr_check_judge(to, "replication slots", psprintf("%d of %d", used, max_replication_slots),
					max_replication_slots - used >= pgr_node_count(),
					"there may be none left for a standby that comes back or is cloned",
					"Drop slots that nobody uses, or raise max_replication_slots and restart the server.");
}

void
pgr_report_load(PgrReport *to)
{
	report_waiting_commits(to);
	report_unlogged(to);
	report_locales(to);
	report_slot_room(to);
	pgr_report_logical_slots(to);
}
