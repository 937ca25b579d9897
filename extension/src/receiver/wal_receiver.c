/*
 * receiver/wal_receiver.c
 *		The gate as the WAL receiver goes through it.
 *
 * primary_conninfo holds a constant text, so Postgres always starts a WAL
 * receiver; where it connects, and whether it may, is decided here.  The
 * functions of libpqwalreceiver are wrapped: connecting waits until the gate
 * is open, and everything that follows on that connection works only while
 * the gate has not been closed since.
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/timeline.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "replication/walreceiver.h"
#include "storage/latch.h"
#include "utils/memutils.h"

#include "assistant/assistant.h"
#include "base/clock.h"
#include "base/text.h"
#include "peers/addresses.h"
#include "remote/conninfo.h"
#include "remote/other_cluster.h"
#include "remote/query.h"
#include "receiver/dead_stream.h"
#include "receiver/failover_slots.h"
#include "receiver/first_segment.h"
#include "receiver/gate.h"
#include "receiver/hold.h"
#include "receiver/room.h"
#include "restart/restart.h"
#include "settings/settings.h"
#include "state/findings.h"
#include "state/node_table.h"
#include "wal/timeline_history.h"

#define WAIT_STEP_MS 50
#define LOG_INTERVAL_MS 10000
#define PAUSE_MS 20
#define PAUSE_LIMIT_MS 1000
#define LOOK_FOR_ROOM_MS 100

static WalReceiverFunctionsType original;

/* The gate's epoch and upstream for which this process has connected. */
static uint64 my_epoch = 0;
static PgrUpstream my_upstream;
static TimeLineID upstream_timeline = 0;

/* The older timeline that is streamed, and where the upstream's left it. */
static TimeLineID my_timeline = 0;
static XLogRecPtr my_fork = InvalidXLogRecPtr;

static bool
was_closed(void)
{
	return pg_atomic_read_u64(&pgr_gate->epoch) != my_epoch;
}

static void
leave_if_closed(void)
{
	if (!was_closed())
		return;
	/* This process may have taken a mark after the node worker ended the hold.  It has flushed nothing since. */
	pgr_hold_end();
	ereport(FATAL,
			(errcode(ERRCODE_ADMIN_SHUTDOWN), errmsg("pg_replica ended streaming from node \"%s\"", my_upstream.node),
			 errdetail("This is normal in an election or a switchover. Only the WAL receiver ends.")));
}

static void
pause_ms(long ms)
{
	(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, ms, PG_WAIT_EXTENSION);
	ResetLatch(MyLatch);
	PgrWalReceiverInterrupts();
}

/* Waits for an open gate, and copies whom it is open to. */
static void
wait_until_open(void)
{
	for (;;)
	{
		uint64 epoch = pg_atomic_read_u64(&pgr_gate->epoch);

		if (pgr_gate_epoch_is_open(epoch))
		{
			SpinLockAcquire(&pgr_gate->mutex);
			my_upstream = pgr_gate->upstream;
			SpinLockRelease(&pgr_gate->mutex);
			if (pg_atomic_read_u64(&pgr_gate->epoch) == epoch)
			{
				my_epoch = epoch;
				return;
			}
			continue;
		}
		pause_ms(WAIT_STEP_MS);
	}
}

/* False: the gate was closed meanwhile. */
static bool
wait_for_room(void)
{
	while (pgr_receiver_lacks_room())
	{
		if (was_closed())
			return false;
		pause_ms(LOOK_FOR_ROOM_MS);
	}
	return true;
}

static void
leave_if_room_is_short(void)
{
	static int64 looked = 0;

	if (pgr_now_ms() - looked < LOOK_FOR_ROOM_MS)
		return;
	looked = pgr_now_ms();
	if (pgr_receiver_lacks_room())
		ereport(FATAL,
				(errcode(ERRCODE_DISK_FULL),
				 errmsg("pg_replica receives no more WAL until there is room on the disk of \"%s\", or replay goes on",
						XLOGDIR)));
}

/*
 * An upstream that refuses, or ends each connection at once, is not asked
 * more often than once a second.  The first attempts follow each other
 * quickly, because after a failover each of them counts.
 */
static bool
pause_before_attempt(void)
{
	uint32 attempts = pg_atomic_read_u32(&pgr_gate->attempts);
	int64 pause = attempts == 0 ? 0 : pgr_clock_backoff(attempts, PAUSE_MS, PAUSE_LIMIT_MS);
	int64 due = (int64) pg_atomic_read_u64(&pgr_gate->attempt_ms) + pause;

	while (pgr_now_ms() < due)
	{
		if (was_closed())
			return false;
		pause_ms(Min(WAIT_STEP_MS, due - pgr_now_ms() + 1));
	}
	pg_atomic_write_u64(&pgr_gate->attempt_ms, pgr_now_ms());
	pg_atomic_fetch_add_u32(&pgr_gate->attempts, 1);
	return true;
}

/* For check(), which gives others nothing but ASCII: what was cut off may not be valid text. */
static void
note_failure(const char *error)
{
	char text[PGR_FINDING_SIZE];

	snprintf(text, sizeof(text), "this node cannot stream from node \"%s\": %s", my_upstream.node, error);
	pgr_text_make_ascii(text);
	pgr_finding_set(PGR_FINDING_UPSTREAM, text);
	/* Closing the gate clears the finding. If it came first, a node that is promoted now would keep it for ever. */
	if (was_closed())
		pgr_finding_set(PGR_FINDING_UPSTREAM, "");
}

/* In PG_CATCH.  The error ends this process. */
static void
note_error(void)
{
	MemoryContextSwitchTo(TopMemoryContext);
	note_failure(CopyErrorData()->message);
	PG_RE_THROW();
}

static void
report_failure(const char *error)
{
	int64 now = pgr_now_ms();

	note_failure(error ? error : "no reason given");
	if (now - (int64) pg_atomic_read_u64(&pgr_gate->last_log_ms) < LOG_INTERVAL_MS)
		return;
	pg_atomic_write_u64(&pgr_gate->last_log_ms, now);
	ereport(LOG, (errmsg("could not connect to node \"%s\" for streaming: %s", my_upstream.node,
						 error ? error : "no reason given"),
				  errhint("The connection is tried again for as long as \"%s\" is the primary.", my_upstream.node)));
}

static WalReceiverConn *
slotsync_connect(PGR_WALRCV_CONNECT_ARGUMENTS)
{
	char actual[PGR_CONNINFO_SIZE];
	WalReceiverConn *connection;

	if (!pgr_slotsync_conninfo(actual, sizeof(actual), err))
		return NULL;
	pgr_conninfo_forget_environment();
	connection = (original.walrcv_connect)(PGR_WALRCV_CONNECT_VALUES(actual));
	if (connection != NULL)
		pgr_slotsync_connected();
	return connection;
}

/* The addresses may have changed since the gate was opened. */
static WalReceiverConn *
connect_to_upstream(PGR_WALRCV_CONNECT_ARGUMENTS)
{
	char actual[PGR_CONNINFO_SIZE];
	WalReceiverConn *connection = NULL;
	const char *language = pgr_sprintf("%s", setlocale(LC_MESSAGES, NULL));

	pgr_conninfo_forget_environment();
	/* The health port hides the values in libpq's messages, and knows them by their English quotes. */
	(void) setlocale(LC_MESSAGES, "C");
	if (!pgr_other_cluster_conninfo(actual, sizeof(actual), my_upstream.node, NULL, my_upstream.application_name))
		*err = pstrdup("its connection string is too long");
	else if ((connection = (original.walrcv_connect)(PGR_WALRCV_CONNECT_VALUES(actual))) == NULL)
		pgr_query_mend_password(actual, pgr_is_other_cluster(my_upstream.node));
	(void) setlocale(LC_MESSAGES, language);
	return connection;
}

/* The other cluster may have been set back to snapshots since the gate was opened, and have other WAL by now (B21). */
static void
wait_for_comparison(void)
{
	pgr_finding_set(PGR_FINDING_UPSTREAM, "");
	for (uint64 look = pgr_other_ask_for_look(); !pgr_other_has_same_wal(look); pause_ms(WAIT_STEP_MS))
		leave_if_closed();
}

static WalReceiverConn *
gate_connect(PGR_WALRCV_CONNECT_ARGUMENTS)
{
	/* The slot sync worker's, or of a session that has called pg_sync_replication_slots(). */
	if (PGR_WALRCV_IS_SQL && strcmp(conninfo, PrimaryConnInfo) == 0)
		return slotsync_connect(PGR_WALRCV_CONNECT_VALUES(conninfo));
	if (!PgrAmWalReceiver() || !PGR_WALRCV_IS_PHYSICAL)
		return (original.walrcv_connect)(PGR_WALRCV_CONNECT_VALUES(conninfo));

	for (;;)
	{
		WalReceiverConn *connection;

		wait_until_open();
		if (!wait_for_room() || !pause_before_attempt())
			continue;

		pg_atomic_write_u64(&pgr_gate->connecting_ms, pgr_now_ms());
		pg_write_barrier();
		pg_atomic_write_u32(&pgr_gate->connecting_pid, MyProcPid);
		/* The node worker closes the gate and then ends the process of connecting_pid: one of both sees the other. */
		pg_memory_barrier();
		if (was_closed())
		{
			pg_atomic_write_u32(&pgr_gate->connecting_pid, 0);
			continue;
		}
		*err = NULL;
		connection = connect_to_upstream(PGR_WALRCV_CONNECT_VALUES(conninfo));
		pg_atomic_write_u32(&pgr_gate->connecting_pid, 0);
		if (connection != NULL)
		{
			if (pgr_is_other_cluster(my_upstream.node))
				wait_for_comparison();
			leave_if_closed();
			return connection;
		}
		report_failure(*err);
		/* Nothing resets this process's memory for as long as it is refused. */
		if (*err != NULL)
			pfree(*err);
		/* It may have moved. */
		pgr_addresses_resolve_soon();
		PgrWalReceiverInterrupts();
	}
}

static char *
gate_identify_system(PGR_WALRCV_IDENTIFY_ARGUMENTS)
{
	char *identifier;

	if (!PgrAmWalReceiver())
		return (original.walrcv_identify_system)(PGR_WALRCV_IDENTIFY_VALUES);
	leave_if_closed();
	identifier = (original.walrcv_identify_system)(PGR_WALRCV_IDENTIFY_VALUES);
	upstream_timeline = *primary_tli;
	if (upstream_timeline != my_upstream.timeline)
		ereport(FATAL, (errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
						errmsg("node \"%s\" is on timeline %u, but it was confirmed for timeline %u", my_upstream.node,
							   upstream_timeline, my_upstream.timeline)));
	pg_atomic_write_u32(&pgr_assistant->followed, upstream_timeline);
	pgr_assistant_wake();
	return identifier;
}

/*
 * Postgres wants the history of each number between its own timeline and the
 * upstream's, and gives up if the upstream lacks one: it was cloned, or the
 * number was never used.  Both can be had from the upstream's own history.  The
 * upstream may also keep the history of an abandoned timeline for the archive,
 * which the startup process here must not take for its goal.
 */
static void
history_from_descendant(WalReceiverConn *conn, TimeLineID tli, char **filename, char **content, int *size)
{
	char *history;
	char *name;
	int length;
	size_t cut;
	char expected[MAXFNAMELEN];

	(original.walrcv_readtimelinehistoryfile)(conn, upstream_timeline, &name, &history, &length);
	TLHistoryFileName(expected, tli);
	*filename = pstrdup(expected);
	if (pgr_history_of_ancestor(history, length, tli, &cut) && cut > 0)
	{
		*content = history;
		/* PostgreSQL puts an empty line before the line that it appends. */
		*size = cut > 1 && history[cut - 2] == '\n' ? cut - 1 : cut;
		return;
	}
	*content = palloc(256);
	pgr_history_placeholder_text(*content, 256, tli);
	*size = strlen(*content);
}

static void
gate_readtimelinehistoryfile(WalReceiverConn *conn, TimeLineID tli, char **filename, char **content, int *size)
{
	if (!PgrAmWalReceiver() || upstream_timeline <= tli)
	{
		(original.walrcv_readtimelinehistoryfile)(conn, tli, filename, content, size);
		return;
	}
	leave_if_closed();
	history_from_descendant(conn, tli, filename, content, size);
}

/*
 * A primary was lost when this node had the history of its timeline, and none
 * of its WAL.  The startup process wants to get there, and finds no way to
 * another timeline until it begins anew.
 */
static void
leave_lost_timeline(TimeLineID wanted, List *history)
{
	TimeLineID *line = palloc(list_length(history) * sizeof(TimeLineID));
	TimeLineID replayed_on;
	ListCell *cell;
	int n = 0;

	(void) GetXLogReplayRecPtr(&replayed_on);
	if (tliInHistory(wanted, history) || !tliInHistory(replayed_on, history))
		return;
	foreach (cell, history)
		line[n++] = ((TimeLineHistoryEntry *) lfirst(cell))->tli;
	if (pgr_strange_histories_remove(replayed_on, line, n) > 0 && pgr_restart_request(PGR_RESTART_FAST))
		ereport(
			FATAL,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg(
				 "pg_replica restarts this server, because it waits for timeline %u, which node \"%s\" does not have",
				 wanted, my_upstream.node)));
}

static void
note_fork(TimeLineID timeline)
{
	List *history;

	my_timeline = timeline;
	my_fork = InvalidXLogRecPtr;
	if (timeline == upstream_timeline)
		return;
	history = readTimeLineHistory(upstream_timeline);
	leave_lost_timeline(timeline, history);
	my_fork = tliSwitchPoint(timeline, history, NULL);
}

/*
 * WAL that was received before the gate was closed is flushed, and replayed, also
 * after this node's position was reported and compared.  Where that leads past the
 * fork, the positions told from here are those of other WAL, which the upstream would
 * take for confirmations of its own (A1).
 */
static void
leave_if_past_fork(void)
{
	TimeLineID replayed_on;
	XLogRecPtr replayed;

	if (XLogRecPtrIsInvalid(my_fork))
		return;
	replayed = GetXLogReplayRecPtr(&replayed_on);
	if (replayed_on != my_timeline || replayed <= my_fork)
		return;
	ereport(
		FATAL,
		(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
		 errmsg("this node replayed timeline %u up to %X/%X, past %X/%X where timeline %u of node \"%s\" left it",
				my_timeline, LSN_FORMAT_ARGS(replayed), LSN_FORMAT_ARGS(my_fork), upstream_timeline, my_upstream.node),
		 errhint("The leader has it rewound.")));
}

/*
 * Postgres asks for each segment from its first byte, so that no file lacks its beginning.  On a timeline that has
 * ended, a new primary's commits would wait for that.  What was both received and replayed here is left out, except
 * the last page: the WAL receiver sets the archive status only of a file that it has written to.
 */
static XLogRecPtr
first_needed(XLogRecPtr asked)
{
	TimeLineID received_on, replayed_on;
	XLogRecPtr received = GetWalRcvFlushRecPtr(NULL, &received_on);
	XLogRecPtr replayed = GetXLogReplayRecPtr(&replayed_on);
	XLogRecPtr here = Min(Min(received, replayed), my_fork);

	if (received_on != my_timeline || replayed_on != my_timeline || here <= asked || here > asked + wal_segment_size)
		return asked;
	return (here - 1) / XLOG_BLCKSZ * XLOG_BLCKSZ;
}

static bool
gate_startstreaming(WalReceiverConn *conn, const WalRcvStreamOptions *options)
{
	WalRcvStreamOptions own = *options;
	volatile bool streams = false;

	if (!PgrAmWalReceiver() || options->logical)
		return (original.walrcv_startstreaming)(conn, options);
	leave_if_closed();
	note_fork(options->proto.physical.startpointTLI);
	own.startpoint = first_needed(pgr_first_segment_make(my_timeline, options->startpoint));
	/* Not primary_slot_name: in the cluster of another site, this node's slot has another name. */
	if (my_upstream.slot[0] != '\0')
		own.slotname = my_upstream.slot;
	PG_TRY();
	{
		streams = (original.walrcv_startstreaming)(conn, &own);
	}
	PG_CATCH();
	{
		note_error();
	}
	PG_END_TRY();
	pgr_finding_set(PGR_FINDING_UPSTREAM, "");
	if (!streams)
		return false;
	leave_if_past_fork();
	pgr_hold_stream_begins();
	pgr_dead_stream_heard();
	pg_atomic_write_u32(&pgr_gate->streaming_pid, MyProcPid);
	pg_atomic_write_u64(&pgr_gate->streaming_epoch, my_epoch);
	return true;
}

static void
gate_endstreaming(WalReceiverConn *conn, TimeLineID *next_tli)
{
	if (PgrAmWalReceiver())
	{
		leave_if_closed();
		pg_atomic_write_u64(&pgr_gate->streaming_epoch, 0);
	}
	(original.walrcv_endstreaming)(conn, next_tli);
}

/*
 * The node worker raises the epoch and then looks at sender_pid; here sender_pid is
 * set first and the epoch looked at afterwards.  With a full barrier in both, one of
 * them sees the other.
 */
static void
gate_send(WalReceiverConn *conn, const char *buffer, int nbytes)
{
	if (!PgrAmWalReceiver())
	{
		(original.walrcv_send)(conn, buffer, nbytes);
		return;
	}
	leave_if_past_fork();
	buffer = pgr_dead_stream_ping(pgr_slotsync_feedback(buffer, nbytes), nbytes);
	pg_atomic_exchange_u32(&pgr_gate->sender_pid, MyProcPid);
	pg_memory_barrier();
	if (was_closed())
		pg_atomic_exchange_u32(&pgr_gate->sender_pid, 0);
	leave_if_closed();
	(original.walrcv_send)(conn, buffer, nbytes);
	pg_atomic_exchange_u32(&pgr_gate->sender_pid, 0);
	pgr_hold_wake();
}

static int
receive_all_but_marks(WalReceiverConn *conn, char **buffer, pgsocket *wait_fd)
{
	int length;
	bool was_mark;

	do
	{
		length = (original.walrcv_receive)(conn, buffer, wait_fd);
		was_mark = length > 0 && pgr_hold_take_mark(*buffer, length);
		leave_if_closed();
	} while (was_mark);
	if (length == 0)
		pgr_hold_wake();
	return length;
}

static int
gate_receive(WalReceiverConn *conn, char **buffer, pgsocket *wait_fd)
{
	volatile int length = 0;
	const char *status;

	if (!PgrAmWalReceiver())
		return (original.walrcv_receive)(conn, buffer, wait_fd);
	leave_if_closed();
	leave_if_room_is_short();
	/* With 0 it would not tell what it has flushed, and commits wait for that. */
	wal_receiver_status_interval = Max(wal_receiver_status_interval, 1);
	/* Received something: the pauses between attempts begin anew. */
	if (pg_atomic_read_u32(&pgr_gate->attempts) > 1 &&
		pgr_now_ms() - (int64) pg_atomic_read_u64(&pgr_gate->attempt_ms) > LOG_INTERVAL_MS)
		pg_atomic_write_u32(&pgr_gate->attempts, 1);
	/* The upstream opens a file of WAL only after it has agreed to stream. */
	PG_TRY();
	{
		length = receive_all_but_marks(conn, buffer, wait_fd);
	}
	PG_CATCH();
	{
		note_error();
	}
	PG_END_TRY();
	if (length > 0)
		pgr_dead_stream_heard();
	else if (length == 0 && (status = pgr_dead_stream_status_to_repeat()) != NULL)
		gate_send(conn, status, PGR_STATUS_SIZE);
	return length;
}

void
pgr_wal_receiver_wrap(void)
{
	load_file("libpqwalreceiver", false);
	if (WalReceiverFunctions == NULL)
		ereport(FATAL, (errmsg("pg_replica needs libpqwalreceiver, which did not initialize")));
	original = *WalReceiverFunctions;
	/* In place: a later minor release may have appended a member, which a copy of our size would lack. */
	WalReceiverFunctions->walrcv_connect = gate_connect;
	WalReceiverFunctions->walrcv_identify_system = gate_identify_system;
	WalReceiverFunctions->walrcv_readtimelinehistoryfile = gate_readtimelinehistoryfile;
	WalReceiverFunctions->walrcv_startstreaming = gate_startstreaming;
	WalReceiverFunctions->walrcv_endstreaming = gate_endstreaming;
	WalReceiverFunctions->walrcv_receive = gate_receive;
	WalReceiverFunctions->walrcv_send = gate_send;
}
