/*
 * warm/worker.c
 *		The worker that forks a child for each round, when Java has said that it is due.
 */
#include "postgres.h"

#include "base/compat.h"

#include <sys/wait.h>

#include "access/transam.h"
#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "replication/walreceiver.h"
#include "storage/ipc.h"
#include "utils/memutils.h"
#include "utils/ps_status.h"

#include "base/clock.h"
#include "base/process.h"
#include "base/text.h"
#include "receiver/gate.h"
#include "remote/conninfo.h"
#include "restart/restart.h"
#include "state/node_table.h"
#include "state/published_tables.h"
#include "state/shared_memory.h"
#include "warm/warm.h"

#define SECOND INT64CONST(1000000)
/* After a child that has failed, and so has not said when the next one is due. */
#define RETRY (30 * SECOND)
#define CHILD_LIMIT_MS (15 * 60 * 1000)

#define FETCH "select encode(pg_read_binary_file('%s', 0, %d, true), 'hex') where not pg_is_in_recovery()"

extern PGDLLEXPORT void pgr_warm_main(Datum argument);

/* The counters have a child of their own, so they do not wait for a long load. */
static struct Task
{
	PgrWarmRound of_primary, of_standby;
	PgrWarmSlot due, soonest;
	PgrChild child;
} tasks[] = {{WARM_LIST_COUNTERS, WARM_FETCH_COUNTERS, WARM_COUNTERS_DUE, WARM_COUNTERS_SOONEST},
			 {WARM_LIST_PAGES, WARM_LOAD_PAGES, WARM_PAGES_DUE, WARM_PAGES_SOONEST}};

/* One more than pgr_warm_percent(). */
static pg_atomic_uint32 *shown = NULL;

void
pgr_warm_init(void)
{
	shown = pgr_shared_part(sizeof(*shown));
	if (!pgr_witness)
		pgr_process_register_worker("pg_replica warm", "pgr_warm_main", 5);
}

int
pgr_warm_percent(void)
{
	return (int) pg_atomic_read_u32(shown) - 1;
}

static void
take_list(char *const *values, void *argument)
{
	StringInfo list = argument;
	size_t digits = Min(strlen(values[0]), 2 * PGR_WARM_LIST_BYTES);
	int length;

	enlargeStringInfo(list, (int) digits / 2);
	length = pgr_text_from_hex(values[0], digits, (uint8 *) list->data, digits / 2);
	list->len = Max(length, 0);
}

/* The list stays empty if the primary has none. */
static bool
fetch(const char *conninfo, const char *path, StringInfo list)
{
	PgrQuery query = {.keeps_password = true};
	bool answered;

	pgr_conninfo_forget_environment();
	answered = pgr_query_connect(&query, conninfo) &&
			   pgr_query_ask(&query, pgr_sprintf(FETCH, path, PGR_WARM_LIST_BYTES), take_list, list);
	pgr_query_close(&query);
	return answered;
}

static void
keep_counters(const StringInfoData *list)
{
	uint32 checksum;
	int64 scans;

	if (!pgr_counters_are_whole(list->data, list->len, &checksum, &scans))
		return;
	if (scans != pgr_warm->scans)
		pgr_warm->slots[WARM_ACTIVE_AT] = pgr_now_ns() / 1000;
	pgr_warm->scans = scans;
	if (checksum != pgr_warm->checksum && pgr_warm_store(PGR_WARM_COUNTERS, list))
		pgr_warm->checksum = checksum;
}

/* In the new child, where MyProcPid still names the worker. */
static bool
run_child(PgrWarmRound round, const char *conninfo, StringInfo list, int64 spent_us)
{
	static const char *const titles[] = {"lists counters", "fetches counters", "lists pages", "loads pages"};
	bool of_counters = round == WARM_LIST_COUNTERS || round == WARM_FETCH_COUNTERS;

	pgr_child_begins(MyProcPid, SIGKILL);
	/* An error, as for lack of memory, must not clean up what belongs to the worker. */
	on_exit_reset();
	pgstat_reset_wait_event_storage();
	MyProc = NULL;
	if (round != WARM_LIST_PAGES)
		pgr_warm_detach();
	/* On a slow disk this child outlives the postmaster, and the next start must not wait for it. */
	(void) close(pgr_data_lock_fd);
	set_ps_display(titles[round]);
	if (conninfo[0] != '\0' && !fetch(conninfo, of_counters ? PGR_WARM_COUNTERS : PGR_WARM_PAGES, list))
		return false;
	if (of_counters)
		keep_counters(list);
	return pgr_warm_run(round, list, spent_us);
}

/* "source" is the primary, or this node's own name if it is the primary, or empty if there is nothing to do. */
static void
tend(struct Task *task, const char *source, int64 now)
{
	PgrChild *child = &task->child;
	PgrWarmRound round = strcmp(source, pgr_node_name) == 0 ? task->of_primary : task->of_standby;
	bool was_active = pgr_warm->slots[WARM_ACTIVE_AT] / 1000 > child->forked_ms;
	char conninfo[PGR_CONNINFO_SIZE] = "";
	clock_t began = clock();
	StringInfo list;
	int status;

	/* Nobody knows how warm a standby is that cannot get the list. */
	if (pgr_process_has_ended(child, &status) && round == WARM_LOAD_PAGES && WIFEXITED(status) && status != 0)
		pgr_warm->slots[WARM_PERCENT] = -1;
	if (child->pid > 0 && (source[0] == '\0' || now / 1000 - child->forked_ms > CHILD_LIMIT_MS))
		(void) kill(child->pid, SIGKILL);
	if (child->pid > 0 || source[0] == '\0' || now < pgr_warm->slots[was_active ? task->soonest : task->due])
		return;
	pgr_warm->slots[task->due] = pgr_warm->slots[task->soonest] = now + RETRY;
	if (round == task->of_standby &&
		!pgr_conninfo(conninfo, sizeof(conninfo), pgr_node_number(source), PGR_DATABASE, "pg_replica_warm"))
		return;
	list = makeStringInfo();
	if (round == WARM_LIST_COUNTERS)
		pgr_counters_collect(list);
	began = clock() - began;
	if (pgr_process_fork_again(child))
		_exit(run_child(round, conninfo, list, began) ? 0 : 1);
}

/* A postmaster with PID 1 would inherit the children, and take their end by a signal for a crash. */
static void
end_children(int code, Datum argument)
{
	for (size_t i = 0; i < lengthof(tasks); i++)
		if (tasks[i].child.pid > 0 && kill(tasks[i].child.pid, SIGKILL) == 0 && PostmasterPid == 1)
			(void) waitpid(tasks[i].child.pid, NULL, 0);
	pg_atomic_write_u32(shown, 0);
}

/* A standby's gate closes when an election begins, so a load ends before a promotion. */
static const char *
find_source(void)
{
	static PgrUpstream upstream;
	PgrTable status;

	if (!pgr_keep_warm)
		return "";
	if (!RecoveryInProgress())
		return pgr_node_name;
	if (!pgr_gate_is_streaming() || !pgr_gate_upstream(&upstream) || !pgr_table_find("status", &status) ||
		status.n_rows == 0 || strcmp(pgr_table_value(&status, 0, "follows"), "true") == 0)
		return "";
	return upstream.node;
}

/* A new primary has better things to do at first, and its lists must be there before its standbys ask. */
static void
begin_with(const char *source, int64 now)
{
	bool is_primary = strcmp(source, pgr_node_name) == 0;

	for (size_t i = 0; i < lengthof(tasks); i++)
	{
		tend(&tasks[i], "", now);
		pgr_warm->slots[tasks[i].due] = pgr_warm->slots[tasks[i].soonest] = now + (is_primary ? 3 : 6) * SECOND;
	}
	pgr_warm->slots[WARM_ACTIVE_AT] = now;
	if (is_primary)
		pgr_counters_restore();
}

/* With direct I/O, PostgreSQL does not read from the kernel's cache. */
static bool
wants_pages(void)
{
	const char *direct = GetConfigOption("debug_io_direct", true, false);

	return pgr_keep_warm && pgr_priority > 0 && (direct == NULL || strcasestr(direct, "data") == NULL);
}

/* A child, or an election that this standby may win, needs a look each second. */
static long
pause_ms(int64 now)
{
	int64 pause = RecoveryInProgress() && !pgr_gate_is_open() ? SECOND : 5 * SECOND;

	for (size_t i = 0; i < lengthof(tasks); i++)
		if (tasks[i].child.pid > 0)
			pause = SECOND;
		else if (pgr_warm->slots[tasks[i].due] > now)
			pause = Min(pause, pgr_warm->slots[tasks[i].due] - now);
	return pause / 1000 + 1;
}

static void
turn(int64 now)
{
	static char former_source[PGR_NAME_SIZE] = "";
	static TransactionId former_xid = InvalidTransactionId;
	static int64 told_rest = 0;
	static bool has_forgotten = false;
	const char *source = find_source();
	bool standby = RecoveryInProgress();
	TransactionId xid = ReadNextTransactionId();

	if (strcmp(source, former_source) != 0)
		begin_with(source, now);
	strlcpy(former_source, source, sizeof(former_source));
	/* A write takes a transaction ID.  The WAL would also grow by a checkpoint. */
	if (xid != former_xid)
		pgr_warm->slots[WARM_ACTIVE_AT] = now;
	former_xid = xid;
	pgr_warm->slots[WARM_LAG_BYTES] = (int64) (GetWalRcvFlushRecPtr(NULL, NULL) - GetXLogReplayRecPtr(NULL));
	if (standby && pgr_warm->checksum != 0 && !has_forgotten)
		pgr_counters_forget();
	has_forgotten = pgr_warm->checksum != 0;

	tend(&tasks[0], ShutdownRequestPending ? "" : source, now);
	tend(&tasks[1], !standby || wants_pages() ? source : "", now);
	if (!standby || !wants_pages())
		pgr_warm->slots[WARM_PERCENT] = -1;
	pg_atomic_write_u32(shown, pgr_warm->slots[WARM_PERCENT] + 1);
	if (told_rest != pgr_warm->slots[WARM_RESTS_UNTIL])
		ereport(LOG, (errmsg("pg_replica stops warming this standby for an hour: the pages do not stay in memory")));
	told_rest = pgr_warm->slots[WARM_RESTS_UNTIL];
}

/* Lists that nobody renews must not be used later. */
static void
remove_lists_if_off(void)
{
	if (pgr_keep_warm)
		return;
	(void) unlink(PGR_WARM_PAGES);
	(void) unlink(PGR_WARM_COUNTERS);
	pgr_warm->checksum = 0;
}

void
pgr_warm_main(Datum argument)
{
	MemoryContext of_turn = AllocSetContextCreate(TopMemoryContext, "pg_replica turn", ALLOCSET_DEFAULT_SIZES);

	pqsignal(SIGTERM, SignalHandlerForShutdownRequest);
	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	BackgroundWorkerUnblockSignals();
	pgr_warm = pgr_shared_lasting_part(sizeof(*pgr_warm));
	pgr_warm->slots[WARM_PAGE_BYTES] = BLCKSZ;
	pgr_warm->slots[WARM_PERCENT] = -1;
	on_proc_exit(end_children, 0);
	remove_lists_if_off();
	MemoryContextSwitchTo(of_turn);
	while (!ShutdownRequestPending)
	{
		CHECK_FOR_INTERRUPTS();
		if (ConfigReloadPending)
		{
			ConfigReloadPending = false;
			ProcessConfigFile(PGC_SIGHUP);
			remove_lists_if_off();
		}
		turn(pgr_now_ns() / 1000);
		MemoryContextReset(of_turn);
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, pause_ms(pgr_now_ns() / 1000),
						 PG_WAIT_EXTENSION);
		ResetLatch(MyLatch);
	}
	/* After status 0 the postmaster would never start this worker again. */
	proc_exit(1);
}
