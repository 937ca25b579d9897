/*
 * gate_test.c
 *		A WAL receiver that is refused again and again says so, and keeps nothing of it.
 *		Once the gate was closed, it neither asks its former upstream nor complains of it.
 *
 * A plain program: it has receiver/wal_receiver.c inside, plays libpqwalreceiver to
 * it, and needs no server.  See run.sh beside it.
 */
#include "../src/receiver/wal_receiver.c"

#include "check.h"

#define REFUSALS 100

/* Stand-ins for the rest of the host and for the server. */
static PgrGateShared gate;
PgrGateShared *pgr_gate = &gate;
BackendType MyBackendType = B_WAL_RECEIVER;
int MyProcPid = 1;
struct Latch *MyLatch = NULL;
volatile sig_atomic_t InterruptPending = false;

int
s_lock(volatile slock_t *lock, const char *file, int line, const char *func)
{
	abort();
}
int
errcode(int sqlerrcode)
{
	return 0;
}
int
errdetail(const char *format, ...)
{
	return 0;
}
int
WaitLatch(Latch *latch, int events, long timeout, uint32 info)
{
	return 0;
}
void
ResetLatch(Latch *latch)
{
}
void
ProcessWalRcvInterrupts(void)
{
}
void
ProcessInterrupts(void)
{
}
void
pgr_hold_end(void)
{
}
void
pgr_hold_stream_begins(void)
{
}
XLogRecPtr
pgr_first_segment_make(TimeLineID timeline, XLogRecPtr asked)
{
	return asked;
}
void
pgr_addresses_resolve_soon(void)
{
}
bool
pgr_slotsync_conninfo(char *conninfo, size_t size, char **why)
{
	abort();
}
const char *
pgr_slotsync_feedback(const char *message, int length)
{
	return message;
}

void
pgr_slotsync_connected(void)
{
	abort();
}

static char finding[PGR_FINDING_SIZE];
static bool upstream_changes_before_attempt = false;

/* What the node worker does when it closes the gate, and opens it to another node. */
static void
change_upstream(void)
{
	pg_atomic_fetch_add_u64(&gate.epoch, 2);
	finding[0] = '\0';
}

bool
pgr_receiver_lacks_room(void)
{
	if (upstream_changes_before_attempt)
		change_upstream();
	upstream_changes_before_attempt = false;
	return false;
}

/* The start of streaming needs these only after an error, or on another timeline. */
MemoryContext CurrentMemoryContext, TopMemoryContext;
sigjmp_buf *PG_exception_stack;
ErrorContextCallback *error_context_stack;

int
pgr_strange_histories_remove(TimeLineID above, const TimeLineID *line, int n)
{
	abort();
}
bool
pgr_restart_request(PgrRestartMode mode)
{
	abort();
}
ErrorData *
CopyErrorData(void)
{
	abort();
}
void
pg_re_throw(void)
{
	abort();
}

/* This standby has received and replayed WAL of timeline 1 up to here. */
static XLogRecPtr received_end, replayed_end;
int wal_segment_size = 0x1000000;

XLogRecPtr
GetXLogReplayRecPtr(TimeLineID *timeline)
{
	*timeline = 1;
	return replayed_end;
}
XLogRecPtr
GetWalRcvFlushRecPtr(XLogRecPtr *chunk, TimeLineID *timeline)
{
	*timeline = 1;
	return received_end;
}
List *
readTimeLineHistory(TimeLineID timeline)
{
	abort();
}
bool
tliInHistory(TimeLineID timeline, List *history)
{
	abort();
}
XLogRecPtr
tliSwitchPoint(TimeLineID timeline, List *history, TimeLineID *next)
{
	abort();
}

void
pgr_finding_set(PgrFinding which, const char *text)
{
	strlcpy(finding, text, sizeof(finding));
}

bool
pgr_is_other_cluster(const char *name)
{
	return false;
}

bool
pgr_other_cluster_conninfo(char *out, size_t size, const char *name, const char *dbname, const char *application_name)
{
	out[0] = '\0';
	return true;
}

void
pgr_conninfo_forget_environment(void)
{
}

void
pgr_query_mend_password(const char *conninfo, bool other_site)
{
}

static int attempts = 0;
static int kept = 0;

/* run.sh puts this in the place of the server's. */
extern void __real_pfree(void *pointer);

void
__wrap_pfree(void *pointer)
{
	kept--;
	__real_pfree(pointer);
}

static WalReceiverConn *
refuse(PGR_WALRCV_CONNECT_ARGUMENTS)
{
	static char connection;

	/* Without the pauses between attempts. */
	pg_atomic_write_u32(&gate.attempts, 0);
	if (attempts > 0)
		CHECK_OR_SAY(strstr(finding, "password authentication failed") != NULL, ": check() is told \"%s\"", finding);
	if (++attempts > REFUSALS)
		return (WalReceiverConn *) &connection;
	kept++;
	*err = pstrdup("password authentication failed");
	return NULL;
}

/* The first attempt fails after the upstream has changed, the second one succeeds. */
static WalReceiverConn *
refuse_too_late(PGR_WALRCV_CONNECT_ARGUMENTS)
{
	static char connection;

	pg_atomic_write_u32(&gate.attempts, 0);
	CHECK_OR_SAY(my_epoch == pg_atomic_read_u64(&gate.epoch), ": attempt %d goes to the former upstream", attempts);
	if (attempts++ > 0)
		return (WalReceiverConn *) &connection;
	change_upstream();
	*err = pstrdup("Connection refused");
	return NULL;
}

static bool
answer_start(WalReceiverConn *conn, const WalRcvStreamOptions *options)
{
	return false;
}

static void
test_start_of_stream(void)
{
	const struct
	{
		TimeLineID timeline;
		XLogRecPtr received, replayed, fork, start;
	} rows[] = {
		{1, 0x1008010, 0x1008010, 0x1008010, 0x1008000}, /* only the last page */
		{1, 0x1008010, 0x1004000, 0x1008010, 0x1002000}, /* replay lags */
		{1, 0x1000000, 0x1008010, 0x1008010, 0x1000000}, /* replayed from elsewhere */
		{1, 0x1008010, 0x1008010, 0, 0x1000000},		 /* the timeline has not ended */
		{2, 0x1008010, 0x1008010, 0x1009000, 0x1000000}, /* another timeline's file */
	};

	for (size_t i = 0; i < lengthof(rows); i++)
	{
		my_timeline = rows[i].timeline;
		my_fork = rows[i].fork;
		received_end = rows[i].received;
		replayed_end = rows[i].replayed;
		CHECK_OR_SAY(first_needed(0x1000000) == rows[i].start, " in row %zu", i);
	}
}

int
main(void)
{
	char *error;
	char **err = &error;
	const char *appname = "";
	bool logical = false;
#if PG_VERSION_NUM >= 160000
	bool must_use_password = false;
#endif
#if PG_VERSION_NUM >= 170000
	bool replication = true;
#endif

	original.walrcv_connect = refuse;
	pg_atomic_write_u64(&gate.epoch, 1);
	CHECK_OR_SAY(gate_connect(PGR_WALRCV_CONNECT_VALUES("")) != NULL, " after %d attempts", attempts);
	/* The primary can still refuse to stream, so the finding stays until it has answered that. */
	original.walrcv_startstreaming = answer_start;
	gate_startstreaming(NULL, &(WalRcvStreamOptions){0});
	CHECK_OR_SAY(finding[0] == '\0', ": after it was let in check() is told \"%s\"", finding);
	CHECK_OR_SAY(kept == 0, ": %d messages of %d", kept, REFUSALS);

	attempts = 0;
	upstream_changes_before_attempt = true;
	original.walrcv_connect = refuse_too_late;
	CHECK_OR_SAY(gate_connect(PGR_WALRCV_CONNECT_VALUES("")) != NULL, " after %d attempts", attempts);
	CHECK_OR_SAY(finding[0] == '\0', ": of its former upstream check() is told \"%s\"", finding);
	test_start_of_stream();
	return verdict("gate_test");
}
