/*
 * remote/other_cluster.c
 *		Looks for the primary of the other cluster, and what it has.
 *
 * Its servers may be silent, or far away.  So a child of the assistant asks
 * them, with nothing of Postgres in it, and nobody waits for it.
 */
#include "postgres.h"

#include <unistd.h>

#include "storage/spin.h"

#include "base/clock.h"
#include "base/files.h"
#include "base/text.h"
#include "remote/conninfo.h"
#include "remote/other_cluster.h"
#include "remote/other_servers.h"
#include "remote/query.h"
#include "settings/settings.h"
#include "state/node_table.h"
#include "state/published_tables.h"
#include "state/shared_memory.h"
#include "state/wake.h"
#include "wal/timeline_history.h"
#include "wal/wal_position.h"

#define LOOK_EVERY_MS 1000
/* While nothing depends on it: a primary that is there, and one that may come. */
#define LOOK_AGAIN_MS 2000
#define LOOK_RARELY_MS 4000
#define STEP_MS 200
#define CONNECT_WITHIN_MS 60000
#define ANSWER_WITHIN_MS 4000
#define SAMPLE_BYTES 4096
/* In the state directory: the servers that were listed when one last answered, each between two line ends. */
#define ANSWERED_FILE "other_site"

typedef struct PgrOtherShared
{
	slock_t mutex; /* protects what follows */
	uint32 version;
	uint32 named; /* how often another cluster was */
	bool follows;
	char conninfo[PGR_CONNINFO_SIZE]; /* as it was named */
	PgrOtherCluster seen;
	PgrReplayed here;

	/* not under the mutex */
	volatile bool has_own_primary;
	pg_atomic_uint64 asked;	   /* how many looks the WAL receiver has asked for */
	pg_atomic_uint64 same_wal; /* the last of them that has found the same WAL */
} PgrOtherShared;

static PgrOtherShared *shared = NULL;

/* Only the child that asks the other cluster uses these. */
static int64 patience_ends_ms = 0;
static uint32 looks_at = 0;
static uint64 this_look = 0;
static bool other_wal = false; /* stays when there is nothing to compare any more */

void
pgr_other_init(void)
{
	shared = pgr_shared_part(sizeof(PgrOtherShared));
	SpinLockInit(&shared->mutex);
}

bool
pgr_is_other_cluster(const char *name)
{
	return strcmp(name, PGR_OTHER_CLUSTER) == 0;
}

bool
pgr_other_seen(PgrReplayed here, uint32 *version, PgrOtherCluster *out)
{
	bool another;

	SpinLockAcquire(&shared->mutex);
	shared->here = here;
	another = *version != shared->version;
	if (another)
		*out = shared->seen;
	*version = shared->version;
	SpinLockRelease(&shared->mutex);
	return another;
}

bool
pgr_other_is_reached(void)
{
	return *(volatile bool *) &shared->seen.reached;
}

bool
pgr_other_is_silent(void)
{
	return *(volatile bool *) &shared->seen.silent;
}

uint64
pgr_other_ask_for_look(void)
{
	return pg_atomic_add_fetch_u64(&shared->asked, 1);
}

bool
pgr_other_has_same_wal(uint64 look)
{
	return pg_atomic_read_u64(&shared->same_wal) >= look;
}

int
pgr_other_line(TimeLineID line[PGR_OTHER_STEPS])
{
	int n;

	SpinLockAcquire(&shared->mutex);
	n = (int) shared->seen.n_steps;
	for (int i = 0; i < n; i++)
		line[i] = shared->seen.steps[i].timeline;
	SpinLockRelease(&shared->mutex);
	return n;
}

void
pgr_other_note_own_primary(bool exists)
{
	shared->has_own_primary = exists;
}

void
pgr_other_follow(bool follows)
{
	SpinLockAcquire(&shared->mutex);
	shared->follows = follows;
	SpinLockRelease(&shared->mutex);
}

bool
pgr_other_is_followed(void)
{
	bool follows;

	SpinLockAcquire(&shared->mutex);
	follows = shared->follows;
	SpinLockRelease(&shared->mutex);
	return follows;
}

void
pgr_other_named(const char *conninfo)
{
	bool another;

	SpinLockAcquire(&shared->mutex);
	another = strncmp(shared->conninfo, conninfo, sizeof(shared->conninfo) - 1) != 0;
	if (another)
	{
		strlcpy(shared->conninfo, conninfo, sizeof(shared->conninfo));
		memset(&shared->seen, 0, sizeof(shared->seen));
		if (conninfo[0] == '\0')
			strlcpy(shared->seen.words, "is not known here: see pg_replica.other_cluster", sizeof(shared->seen.words));
		shared->named++;
		shared->version++;
	}
	SpinLockRelease(&shared->mutex);
	if (another)
		pgr_worker_wake();
}

bool
pgr_other_cluster_conninfo(char *out, size_t size, const char *name, const char *dbname, const char *application_name)
{
	PgrServer primary;

	if (!pgr_is_other_cluster(name))
		return pgr_conninfo(out, size, pgr_node_number(name), dbname, application_name);
	SpinLockAcquire(&shared->mutex);
	primary = shared->seen.primary;
	SpinLockRelease(&shared->mutex);
	return pgr_conninfo_elsewhere(out, size, pgr_other_cluster, &primary, dbname, application_name);
}

/* ---- the process that looks ------------------------------------------ */

static uint32
how_often_named(void)
{
	uint32 named;

	SpinLockAcquire(&shared->mutex);
	named = shared->named;
	SpinLockRelease(&shared->mutex);
	return named;
}

static bool
is_out_of_patience(void)
{
	return pgr_now_ms() >= patience_ends_ms || how_often_named() != looks_at;
}

/* Unless another cluster is named by now. */
static void
tell(const PgrOtherCluster *seen)
{
	SpinLockAcquire(&shared->mutex);
	if (shared->named == looks_at)
	{
		shared->seen = *seen;
		shared->version++;
	}
	SpinLockRelease(&shared->mutex);
	pgr_worker_wake();
}

/* "1\t0/3000000\treason", one line for each timeline before the present one. */
static void
take_history(PgrOtherCluster *seen, char *text, TimeLineID timeline)
{
	char *rest = text;

	seen->n_steps = 0;
	for (char *line = strsep(&rest, "\n"); line != NULL; line = strsep(&rest, "\n"))
	{
		PgrOtherStep step;

		if (!pgr_history_line(line, &step.timeline, &step.end))
			continue;
		if (seen->n_steps == PGR_OTHER_STEPS - 1)
			memmove(seen->steps, seen->steps + 1, --seen->n_steps * sizeof(PgrOtherStep));
		seen->steps[seen->n_steps++] = step;
	}
	seen->steps[seen->n_steps++] = (PgrOtherStep){timeline, InvalidXLogRecPtr};
}

static const char *const facts_sql =
	"select s.system_identifier, t.timeline, pg_current_wal_flush_lsn() - '0/0'::pg_lsn, "
	"(select min(substr(name, 9)) from pg_ls_dir('pg_wal', true, false) as name where name ~ '^[0-9A-F]{24}$'), "
	"(select setting from pg_settings where name = 'wal_segment_size'), c.timeline_id = t.timeline, "
	"coalesce(encode(pg_read_binary_file('pg_wal/' || upper(lpad(to_hex(t.timeline), 8, '0')) || '.history', "
	"0, 1000000, true), 'escape'), ''), current_setting('default_transaction_read_only') "
	"from pg_control_system() as s, pg_control_checkpoint() as c, "
	"(select ('x' || substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8))::bit(32)::int as timeline) as t";

static void
take_facts(char *const *values, void *argument)
{
	PgrOtherCluster *seen = argument;
	unsigned int high = 0, low = 0;

	seen->reached = strcmp(values[7], "off") == 0;
	seen->system_identifier = strtoull(values[0], NULL, 10);
	seen->end = strtoull(values[2], NULL, 10);
	if (sscanf(values[3], "%8X%8X", &high, &low) == 2)
		seen->oldest = ((uint64) high << 32) + low * strtoull(values[4], NULL, 10);
	seen->checkpointed = values[5][0] == 't';
	take_history(seen, values[6], (TimeLineID) strtoul(values[1], NULL, 10));
}

/* Kept for this server while it is away; how much WAL that is, the other cluster limits (max_slot_wal_keep_size). */
static bool
ensure_slot(PgrQuery *query)
{
	char sql[512];

	snprintf(sql, sizeof(sql),
			 "select pg_drop_replication_slot(slot_name) from pg_replication_slots "
			 "where slot_name = '" PGR_FOLLOWER_PREFIX "%s' and wal_status = 'lost' and not active",
			 pgr_node_name);
	if (!pgr_query_ask(query, sql, NULL, NULL))
		return false;
	snprintf(sql, sizeof(sql),
			 "select pg_create_physical_replication_slot('" PGR_FOLLOWER_PREFIX "%s', true) "
			 "where not exists (select from pg_replication_slots where slot_name = '" PGR_FOLLOWER_PREFIX "%s')",
			 pgr_node_name, pgr_node_name);
	return pgr_query_ask(query, sql, NULL, NULL);
}

/* No logical slot is copied between sites, so all have the sign of those that are not (logical_slots.h). */
#define LOGICAL_SLOTS_SQL                                                                     \
	"select coalesce(string_agg('-' || slot_name || ' ', ''), '') from pg_replication_slots " \
	"where (slot_type = 'logical' or two_phase) and not temporary and slot_name !~ '^pg_[0-9]+_sync_[0-9]+_[0-9]'"

static void
take_slots(char *const *values, void *argument)
{
	pgr_published_write(&pgr_published[PGR_PUBLISHED_SLOTS], (uint8 *) values[0], (int32) strlen(values[0]));
}

static void
take_sample(char *const *values, void *here)
{
	if (strlen(values[0]) == strlen(here))
		other_wal = strcmp(values[0], here) != 0;
}

/* Compares WAL of both servers within one segment.  False if the query failed. */
static bool
compare_sample(PgrQuery *query, const PgrOtherCluster *seen, TimeLineID own, XLogRecPtr from, int length)
{
	XLogSegNo segment = from / wal_segment_size;
	uint32 step = seen->n_steps - 1;
	uint8 bytes[SAMPLE_BYTES];
	char hex[2 * SAMPLE_BYTES + 1], path[MAXPGPATH], sql[MAXPGPATH + 128];
	TimeLineID parent;
	XLogRecPtr fork;
	int fd;

	/* On each side the file is that of the latest timeline which has begun before the end of the segment. */
	while (pgr_history_read(own, &parent, &fork) == PGR_HISTORY_REAL && fork / wal_segment_size > segment)
		own = parent;
	while (step > 0 && seen->steps[step - 1].end / wal_segment_size > segment)
		step--;
	if ((fd = pgr_wal_open(own, from, O_RDONLY)) < 0)
		return true;
	length = (int) pread(fd, bytes, length, from % wal_segment_size);
	close(fd);
	if (length <= 0)
		return true;
	(void) pgr_text_to_hex(bytes, length, hex);
	XLogFilePath(path, seen->steps[step].timeline, segment, wal_segment_size);
	snprintf(sql, sizeof(sql), "select encode(pg_read_binary_file('%s', %d, %d, true), 'hex')", path,
			 (int) (from % wal_segment_size), length);
	return pgr_query_ask(query, sql, take_sample, hex);
}

/*
 * A cluster that was set back to snapshots gives a timeline number again, perhaps at the same fork.  Only the WAL shows
 * that, so this compares the last bytes that both histories claim to share.  False if the query failed.
 */
static bool
compare_wal(PgrQuery *query, PgrOtherCluster *seen, PgrReplayed here)
{
	const PgrOtherStep *step = seen->steps + seen->n_steps - 1;
	TimeLineID timeline = here.timeline;
	XLogRecPtr to = here.end, from;

	while (step >= seen->steps && step->timeline != timeline)
		if (step->timeline > timeline)
			step--;
		else
			(void) pgr_history_read(timeline, &timeline, &to);
	if (step < seen->steps || to == 0)
		return true;
	if (step->end == 0 && to > seen->end)
		return other_wal = true;
	if (step->end != 0 && to > step->end)
		to = step->end;
	else if (timeline == here.timeline)
		seen->checkpointed = false; /* replay may get past a fork, and a rewind must wait for the next look then */

	/* After a switch a segment ends with zeros, which may not have arrived.  Then the sample is from its start. */
	from = to % wal_segment_size != 0 ? to - SAMPLE_BYTES : step > seen->steps ? step[-1].end : 0;
	from = Max(from, to - 1 - (to - 1) % wal_segment_size);
	return compare_sample(query, seen, here.timeline, from, (int) Min(to - from, SAMPLE_BYTES));
}

static void
take_missing_fork(char *const *values, void *argument)
{
	PgrOtherCluster *seen = argument;

	seen->oldest = Max(seen->oldest, strtoull(values[0], NULL, 10));
}

/*
 * To cross a fork this server needs the younger timeline's file of that segment.  Where the other cluster lacks it
 * (wal/fork_segment.h), its WAL counts as beginning at that fork.  False if a query failed.
 */
static bool
look_for_missing_forks(PgrQuery *query, PgrOtherCluster *seen, TimeLineID own)
{
	for (const PgrOtherStep *step = seen->steps; step + 1 < seen->steps + seen->n_steps; step++)
	{
		char path[MAXPGPATH];

		XLogFilePath(path, step[1].timeline, step->end / wal_segment_size, wal_segment_size);
		if (step->timeline >= own &&
			!pgr_query_ask(
				query, pgr_sprintf("select " UINT64_FORMAT " where pg_stat_file('%s', true) is null", step->end, path),
				take_missing_fork, seen))
			return false;
	}
	return true;
}

static bool
look(PgrQuery *query, PgrOtherCluster *seen)
{
	bool logs_in = query->connection == NULL;
	PgrReplayed here;

	this_look = pg_atomic_read_u64(&shared->asked);
	SpinLockAcquire(&shared->mutex);
	here = shared->here;
	SpinLockRelease(&shared->mutex);
	seen->reached = false;
	patience_ends_ms = pgr_now_ms() + CONNECT_WITHIN_MS;
	if (logs_in)
		pgr_table_cluster_id(seen->standbys.own_cluster, sizeof(seen->standbys.own_cluster));
	if (logs_in &&
		!pgr_other_connect_to_primary(query, pgr_other_is_followed(), shared->has_own_primary, &seen->standbys))
	{
		seen->silent = query->outcome == PGR_OUTCOME_NO_ANSWER;
		return false;
	}
	/* A hang that is over must not delay the takeover of a site that is lost later. */
	pgr_conninfo_limit_was_enough();
	/* A primary that has just accepted the login runs, even if it is too slow to answer. */
	seen->may_have_primary = logs_in;
	patience_ends_ms = pgr_now_ms() + ANSWER_WITHIN_MS;
	if ((pgr_other_is_followed() && !ensure_slot(query)) || !pgr_query_ask(query, facts_sql, take_facts, seen))
		return false;
	if (pgr_other_is_followed() && !pgr_witness && !pgr_query_ask(query, LOGICAL_SLOTS_SQL, take_slots, NULL))
		return seen->reached = false;
	if (here.timeline == 0 || here.system_identifier != seen->system_identifier)
		seen->checkpointed = false;
	else if (seen->reached && !(compare_wal(query, seen, here) && look_for_missing_forks(query, seen, here.timeline)))
		return seen->reached = false;
	else if (seen->reached && !other_wal)
		pg_atomic_write_u64(&shared->same_wal, this_look);
	seen->other_wal = other_wal;
	seen->primary = pgr_query_server(query);
	if (seen->reached)
		snprintf(seen->words, sizeof(seen->words), "at %s:%s%s", seen->primary.host, seen->primary.port,
				 other_wal ? ", with other WAL" : "");
	else
		strlcpy(query->problem, "has a primary that accepts no writes", sizeof(query->problem));
	return seen->reached;
}

/* The words go to people, and into messages that take nothing but ASCII. */
static void
take_problem(PgrOtherCluster *seen, const char *problem)
{
	strlcpy(seen->words, problem, sizeof(seen->words));
	pgr_text_make_ascii(seen->words);
	for (size_t end = strlen(seen->words); end > 0 && seen->words[end - 1] == ' '; end--)
		seen->words[end - 1] = '\0';
}

/* Ends early when a look is asked for, another cluster is named, or this one is followed from now on. */
static void
pause_after(const PgrOtherCluster *seen)
{
	int64 begun = pgr_now_ms();

	while (how_often_named() == looks_at && pg_atomic_read_u64(&shared->asked) == this_look &&
		   pgr_now_ms() - begun < (pgr_other_is_followed() ? LOOK_EVERY_MS
								   : seen->reached		   ? LOOK_AGAIN_MS
														   : LOOK_RARELY_MS))
		pg_usleep(STEP_MS * 1000L);
}

/*
 * has_ever_answered
 *		Whether the listed site has, also before a restart; "answers" says that it does now.  It stays the same site
 *		while one of its servers stays in the list.
 */
static bool
has_ever_answered(bool answers)
{
	char path[MAXPGPATH], noted[2 * PGR_CONNINFO_SIZE], listed[sizeof(noted)] = "\n";
	PgrOtherServer server;
	bool known = answers;

	snprintf(path, sizeof(path), "%s/" ANSWERED_FILE, pgr_state_dir);
	(void) pgr_file_read_start(path, noted, sizeof(noted));
	for (int i = 0; pgr_other_server(i, &server); i++)
	{
		const char *line = listed + strlen(listed) - 1;

		strlcat(listed, server.name, sizeof(listed));
		strlcat(listed, "\n", sizeof(listed));
		known = known || strstr(noted, line) != NULL;
	}
	if (answers && strcmp(noted, listed) != 0)
		(void) pgr_file_write(path, listed, strlen(listed));
	return known;
}

void
pgr_other_loop(void)
{
	static PgrOtherCluster seen;
	static PgrQuery query = {.is_over = is_out_of_patience};

	SpinLockAcquire(&shared->mutex);
	looks_at = shared->named;
	seen = shared->seen;
	SpinLockRelease(&shared->mutex);
	pgr_conninfo_forget_environment();
	/* The first look can take longer than a new leader waits for it. */
	if (seen.words[0] == '\0')
	{
		seen.awaited = has_ever_answered(false);
		tell(&seen);
	}
	while (how_often_named() == looks_at)
	{
		bool was_connected = query.connection != NULL;

		seen.may_have_primary = seen.silent = false;
		seen.standbys = (PgrOtherStandbys){0};
		if (!look(&query, &seen))
		{
			seen.may_have_primary = seen.may_have_primary || pgr_outcome_leaves_doubt(query.outcome);
			take_problem(&seen, query.problem);
			pgr_query_close(&query);
		}
		seen.awaited = has_ever_answered(seen.reached || query.outcome == PGR_OUTCOME_STANDBY) && !seen.reached &&
					   !seen.standbys.one_follows;
		tell(&seen);
		/* A lost connection says nothing of the other servers, and promote_cluster() may wait to hear of them. */
		if (!was_connected || query.connection != NULL)
			pause_after(&seen);
	}
	_exit(0);
}
