/*
 * restart/next_start.c
 *		Which settings wait for the next start of this server, and whether that
 *		start would succeed.
 *
 * Postgres finds some mistakes only when it starts.  check() and restart() tell of
 * them while the server still runs.
 */
#include "postgres.h"
#include "base/compat.h"

#include <sys/stat.h>

#include "common/hashfn.h"
#include "libpq/libpq.h"
#include "postmaster/interrupt.h"
#include "postmaster/postmaster.h"
#include "replication/slot.h"
#include "storage/lwlock.h"
#include "utils/guc.h"

#include "base/clock.h"
#include "restart/restart.h"
#include "restart/trial.h"
#include "settings/auto_conf.h"
#include "settings/raised.h"
#include "settings/settings.h"
#include "state/wake.h"

/* How often to look while something prevents a restart, which its message says, and while settings only wait. */
#define AGAIN_MS 5000
#define LATER_MS 60000

/*
 * The settings that pg_replica may raise, and where their values came from before.  It also takes restore_command from
 * the server, and runs that command itself, right after a start has read the files.
 */
static struct
{
	const char *name;
	GucSource source;
	int number;
} raised[] = {
	{"wal_level"},		 {"max_wal_senders"},			{"max_replication_slots"},	   {"max_worker_processes"},
	{"max_connections"}, {"max_prepared_transactions"}, {"max_locks_per_transaction"}, {"restore_command"}};

static PgrNextStart found;
static int64 due_ms = 0;   /* of the next trial; 0: none is planned */
static uint32 answers = 0; /* to add to those that are published */
static char login_failure[PGR_FAILURE_SIZE];

void
pgr_next_start_init(void)
{
	for (int i = 0; i < lengthof(raised); i++)
	{
		raised[i].source = pgr_find_setting(raised[i].name)->source;
		raised[i].number = atoi(GetConfigOption(raised[i].name, false, false));
	}
}

int
pgr_next_start_number(const char *name)
{
	char *text = pgr_conf_value(pgr_conf_files_read(), name);
	int number;

	for (int i = 0; i < lengthof(raised); i++)
		if (strcmp(raised[i].name, name) == 0 && raised[i].source == PGC_S_ARGV)
			return raised[i].number;
	return text != NULL && parse_int(text, &number, 0, NULL) ? number
															 : PgrSettingAs(int, pgr_find_setting(name))->boot_val;
}

static GucSource
source_of(const struct config_generic *setting)
{
	for (int i = 0; i < lengthof(raised); i++)
		if (strcmp(raised[i].name, setting->name) == 0)
			return raised[i].source;
	return setting->source;
}

/*
 * Postgres's mark pending_restart is wrong in three cases.  It is set where a file
 * differs from the command line, which wins at the next start, too.  It stays when a
 * line is removed that never came into force.  And it is missing when the line of a
 * setting is removed that pg_replica has raised.
 */
static bool
is_waiting(const struct config_generic *setting)
{
	bool marked = (setting->status & GUC_PENDING_RESTART) != 0;
	GucSource source = source_of(setting);

	if (setting->context != PGC_POSTMASTER)
		return false;
	if (source == PGC_S_ARGV)
		return false;
	if ((setting->status & GUC_IS_IN_FILE) != 0)
		return marked;
	return source == PGC_S_FILE && (marked || setting->source != source);
}

static void
find_waiting(PgrNextStart *next)
{
	int count;
	struct config_generic **all = pgr_all_settings(&count);

	memset(next, 0, sizeof(*next));
	for (int i = 0; i < count && next->n_settings < PGR_WAITING_MAX; i++)
		if (is_waiting(all[i]))
			strlcpy(next->settings[next->n_settings++], all[i]->name, NAMEDATALEN);
}

bool
pgr_next_start_changes_settings(void)
{
	PgrNextStart next;

	find_waiting(&next);
	return next.n_settings > 0;
}

const char *
pgr_next_start_state_of(const char *name)
{
	int count;
	struct config_generic **all = pgr_all_settings(&count);

	for (int i = 0; i < count; i++)
		if (pg_strcasecmp(all[i]->name, name) == 0 && (all[i]->flags & GUC_CUSTOM_PLACEHOLDER) == 0)
			return source_of(all[i]) == PGC_S_ARGV ? "overridden"
				   : is_waiting(all[i])			   ? "waits for pg_replica.restart()"
												   : "in effect";
	return "not defined by any loaded library";
}

/* Every start is a standby's, and a standby starts with no less than its data was written with. */
static void
check_needs(char *why, size_t size)
{
	PgrNeed needs[PGR_NEEDS];
	char value[64];

	if (!pgr_settings_needed(needs))
		return;
	for (int i = 0; i < PGR_NEEDS; i++)
	{
		const char *name = needs[i].setting;
		int least = needs[i].least - pgr_raised_on_top(name);

		if (is_waiting(pgr_find_setting(name)) && pgr_trial_setting(name, value, sizeof(value)) && atoi(value) < least)
			snprintf(why, size,
					 "%s = %s has no effect, because the data was written with %d; to lower it, give all nodes the "
					 "same value and call restart() on the primary",
					 name, value, least);
	}
}

/* Before 19, a server with a logical slot starts only with wal_level = logical.  Former primaries often have one. */
static void
check_slots(char *why, size_t size)
{
	char value[64];

	if (PGR_WAL_LEVEL_TO_DECODE != WAL_LEVEL_LOGICAL || ReplicationSlotCtl == NULL ||
		!is_waiting(pgr_find_setting("wal_level")) || !pgr_trial_setting("wal_level", value, sizeof(value)) ||
		strcmp(value, "logical") == 0)
		return;
	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	for (int i = 0; i < max_replication_slots; i++)
	{
		ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];

		if (slot->in_use && SlotIsLogical(slot))
			snprintf(why, size, "logical replication slot \"%s\" has to be dropped before wal_level can be %s",
					 NameStr(slot->data.name), value);
	}
	LWLockRelease(ReplicationSlotControlLock);
}

/* An obstacle can go or come without a reload: a library is installed, a slot is made. */
static void
find_obstacle(PgrNextStart *next)
{
	bool starts = pgr_config.valid && pgr_trial_run(next->obstacle, sizeof(next->obstacle));

	/* A stop ends the trial.  The last verdict stands. */
	if (ShutdownRequestPending)
	{
		*next = found;
		due_ms = 0;
		return;
	}
	next->would_not_start = next->obstacle[0] != '\0' && strstr(next->obstacle, PGR_TRIAL_STARTS_ANYWAY) == NULL;
	if (starts)
	{
		check_needs(next->obstacle, sizeof(next->obstacle));
		check_slots(next->obstacle, sizeof(next->obstacle));
	}
	due_ms = next->n_settings > 0 ? pgr_now_ms() + LATER_MS : 0;
	if (next->obstacle[0] == '\0' && login_failure[0] == '\0')
		return;
	due_ms = pgr_now_ms() + AGAIN_MS;
	/* A login is tried only on request, so its failure counts until the next look. */
	strlcat(next->obstacle,
			next->obstacle[0] == '\0' ? login_failure
			: starts				  ? "; the server looks again every 5 seconds"
									  : "; the server would not start, and looks again every 5 seconds",
			sizeof(next->obstacle));
	if (strcmp(next->obstacle, found.obstacle) != 0)
		ereport(LOG,
				(errmsg("this server would not come back from a restart as a node that works: %s", next->obstacle)));
}

static uint64
hash_with(uint64 hash, const char *text)
{
	return text == NULL ? hash : hash_bytes_extended((const unsigned char *) text, (int) strlen(text), hash);
}

/* What a start reads.  The settings are parsed, because included files come and go. */
static uint64
hash_of_files(void)
{
	const char *files[] = {HbaFileName,	 ssl_cert_file, ssl_key_file,	   ssl_ca_file,
						   ssl_crl_file, ssl_crl_dir,	ssl_dh_params_file};
	uint64 hash = 1;
	struct stat file;

	for (const ConfigVariable *item = pgr_conf_files_read(); item != NULL; item = item->next)
		hash = hash_with(hash_with(hash_with(hash, item->name), item->value), item->errmsg);
	for (int i = 0; i < (EnableSSL ? lengthof(files) : 1); i++)
		if (stat(files[i], &file) == 0)
			hash = hash_with(hash, psprintf("%lld.%ld", (long long) file.st_ctim.tv_sec, file.st_ctim.tv_nsec));
	return hash;
}

/* A failover starts and reloads servers, and needs their CPUs.  So a trial that nobody waits for comes later. */
static void
look(bool is_due)
{
	static PgrNextStart next;

	pg_atomic_write_u64(&pgr_restart->files_seen, hash_of_files());
	find_waiting(&next);
	if (is_due || next.n_settings > 0 || found.obstacle[0] != '\0')
		find_obstacle(&next);
	else
		due_ms = pgr_now_ms() + AGAIN_MS;
	next.version = found.version;
	next.answers = pgr_restart->next_start.answers + answers;
	answers = 0;
	login_failure[0] = '\0';
	/* The core hears of each reload, after which the other nodes try their logins again. */
	if (is_due && next.version != 0 && memcmp(&next, &found, sizeof(next)) == 0)
		return;
	SpinLockAcquire(&pgr_restart->mutex);
	next.version = pgr_restart->next_start.version + 1;
	pgr_restart->next_start = found = next;
	SpinLockRelease(&pgr_restart->mutex);
	pgr_worker_wake();
}

void
pgr_next_start_look(void)
{
	look(false);
}

void
pgr_next_start_tend(void)
{
	bool wanted = pg_atomic_read_u32(&pgr_restart->trial_wanted) != 0;

	if (wanted || answers > 0 || (due_ms != 0 && pgr_now_ms() >= due_ms))
		look(true);
	if (wanted)
		pg_atomic_write_u32(&pgr_restart->trial_wanted, 0);
}

void
pgr_next_start_answer(const char *failure_of_login)
{
	answers = 1;
	strlcpy(login_failure, failure_of_login, sizeof(login_failure));
}

/* A renewal of certificates or a template changes files, and need not reload. */
bool
pgr_next_start_is_outdated(void)
{
	return hash_of_files() != pg_atomic_read_u64(&pgr_restart->files_seen);
}

bool
pgr_next_start_get(uint32 version, PgrNextStart *out)
{
	bool another;

	/* Asked at each turn of the voting loop. */
	if (pgr_restart->next_start.version == version)
		return false;
	SpinLockAcquire(&pgr_restart->mutex);
	another = pgr_restart->next_start.version != version;
	if (another)
		*out = pgr_restart->next_start;
	SpinLockRelease(&pgr_restart->mutex);
	return another;
}
