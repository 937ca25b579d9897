/*
 * node/sync_setting.c
 *		synchronous_standby_names: what the core wants is written, and it is told
 *		what the processes that act on the setting have read.
 *
 * When that is in force is the core's to judge.  Decision 0013 says who these
 * processes are, and why looking at them in this order is enough.
 */
#include "postgres.h"

#include <signal.h>

#include "base/compat.h"

#include "miscadmin.h"
#include "replication/walsender.h"
#include "replication/walsender_private.h"

#include "assistant/assistant.h"
#include "fence/fence.h"
#include "fence/sync_readers.h"
#include "node/sync_setting.h"

/*
 * pgr_sync_standbys_are_wrong
 *		A commit is on the primary and on so many others.  A majority of the
 *		nodes elects, so the nodes that a majority can leave out must be too
 *		few to hold all of them (rule B7); and a node cannot wait for itself or
 *		for a witness.
 */
bool
pgr_sync_standbys_are_wrong(int n_nodes, bool witness, int standbys, char *why, size_t size)
{
	int minority = (n_nodes - 1) / 2;
	int most = n_nodes - 1 - (witness ? 1 : 0);

	if (standbys == 0 || n_nodes == 0 || (standbys >= minority && standbys <= most))
		return false;
	if (standbys < minority)
		snprintf(why, size, "a majority of %d nodes can leave out %d, and with them every copy of a commit", n_nodes,
				 minority);
	else
		snprintf(why, size, "there are only %d nodes to wait for", most);
	return true;
}

/*
 * rounds_with
 *		How often the process has read the setting with this stamp, up to the number that the core waits
 *		for.
 */
static uint32
rounds_with(PgrSyncReader *reader, uint64 stamp)
{
	uint32 rounds;

	if (pg_atomic_read_u64(&reader->stamp) != stamp)
		return 0;
	pg_read_barrier();
	rounds = pg_atomic_read_u32(&reader->rounds);
	pg_read_barrier();
	return pg_atomic_read_u64(&reader->stamp) == stamp ? Min(rounds, PGR_SYNC_ROUNDS) : 0;
}

/*
 * look_at_sender
 *		One that does not stream can do no harm and has no say: before it
 *		streams it reads the file again.  Strangers that count for nobody concern
 *		nobody.  False: it is left out.
 */
static bool
look_at_sender(WalSnd *sender, uint64 stamp, PgrSyncSender *out)
{
	PgrSyncReader *reader;
	pid_t pid;
	WalSndState state;
	int priority;
	bool has_read;

	SpinLockAcquire(&sender->mutex);
	pid = sender->pid;
	state = sender->state;
	priority = sender->sync_standby_priority;
	SpinLockRelease(&sender->mutex);

	if (pid == 0 || state == WALSNDSTATE_STARTUP || state == WALSNDSTATE_BACKUP)
		return false;
	reader = pgr_sync_reader_of(pid);
	has_read = reader != NULL && pg_atomic_read_u64(&reader->stamp) == stamp;
	/* Then an operator's own setting counts it. */
	if (has_read && pgr_sync_wanted()[0] == '\0')
		priority = 0;
	if (priority == 0 && (reader == NULL || !pgr_admission_is_of_a_node(reader->name)))
		return false;
	memset(out, 0, sizeof(*out));
	if (reader != NULL)
		strlcpy(out->name, reader->name, sizeof(out->name));
	out->streams = state != WALSNDSTATE_CATCHUP;
	out->counts = priority > 0;
	out->has_read = has_read;
	return true;
}

static void
look_at_senders(PgrSyncReading *out, uint64 stamp)
{
	for (int i = 0; WalSndCtl != NULL && i < max_wal_senders; i++)
	{
		PgrSyncSender sender;

		if (!look_at_sender(&WalSndCtl->walsnds[i], stamp, &sender))
			continue;
		if (out->n_senders < PGR_SYNC_SENDERS)
			out->senders[out->n_senders++] = sender;
		else
			/* A sender that does not fit into the list counts as not having read the setting. */
			out->postmaster = 0;
	}
}

void
pgr_sync_look(PgrSyncReading *out)
{
	PgrSyncShared *sync = pgr_sync;
	uint64 stamp;
	uint64 read;

	memset(out, 0, offsetof(PgrSyncReading, senders));
	SpinLockAcquire(&sync->mutex);
	out->asked = sync->asked;
	out->written = sync->asked != 0 && sync->asked == sync->written;
	out->generation = out->written ? sync->generation : 0;
	SpinLockRelease(&sync->mutex);
	if (out->generation == 0)
		return;
	stamp = pgr_sync_stamp(out->generation, pgr_sync_wanted());
	read = pg_atomic_read_u64(&sync->postmaster.stamp);
	out->overwritten = read != stamp && read >> 32 == out->generation;
	out->postmaster = rounds_with(&sync->postmaster, stamp);
	out->checkpointer = rounds_with(&sync->checkpointer, stamp);
	/* the postmaster had sent its signals before we look at who streams */
	pg_memory_barrier();
	look_at_senders(out, stamp);
}

bool
pgr_sync_looks_the_same(const PgrSyncReading *a, const PgrSyncReading *b)
{
	return memcmp(a, b, offsetof(PgrSyncReading, senders)) == 0 &&
		   memcmp(a->senders, b->senders, a->n_senders * sizeof(a->senders[0])) == 0;
}

/* No other process writes it. */
const char *
pgr_sync_wanted(void)
{
	return pgr_sync->wanted;
}

/*
 * is_in_the_file
 *		What this server started with is what is wanted: nothing needs to be
 *		written.  Where the cluster wants nobody, an operator's own text stays,
 *		and "nobody" is taken to be in force beside it.
 */
static bool
is_in_the_file(const PgrSyncShared *sync, const char *text)
{
	const char *present = pgr_sync_names();

	if (sync->asked != 0)
		return false;
	if (text[0] == '\0')
		return pgr_sync_generation == 0 || present[0] == '\0' || pgr_sync_is_by_hand(present);
	return pgr_sync_generation != 0 && strcmp(present, text) == 0;
}

void
pgr_sync_want(const char *text, bool again)
{
	PgrSyncShared *sync = pgr_sync;
	bool found;

	SpinLockAcquire(&sync->mutex);
	found = is_in_the_file(sync, text);
	/* before the file has it, so that no process takes it for another hand's */
	pg_atomic_write_u64(&sync->decided, text[0] != '\0' ? pgr_sync_stamp(1, text) : 0);
	if (found)
	{
		strlcpy(sync->wanted, text, sizeof(sync->wanted));
		sync->generation = (uint32) pgr_sync_generation;
		sync->asked = sync->written = 1;
	}
	else if (sync->asked == 0 || strcmp(sync->wanted, text) != 0 || sync->failed == sync->asked ||
			 (again && sync->written == sync->asked))
	{
		strlcpy(sync->wanted, text, sizeof(sync->wanted));
		sync->asked++;
	}
	SpinLockRelease(&sync->mutex);
	if (found && pgr_sync_generation != 0)
		pgr_sync_read_again();
	pgr_assistant_wake();
}

void
pgr_sync_read_again(void)
{
	(void) kill(PostmasterPid, SIGHUP);
}

void
pgr_sync_warn(const char *laggard)
{
	ereport(LOG, (errmsg("pg_replica has written synchronous_standby_names, and %s does not use it yet", laggard),
				  errhint("The checkpointer does not reload while it syncs files or runs at full speed, as for "
						  "CHECKPOINT or a backup with a fast start. No process reloads configuration files that have "
						  "an error. A value on the server's command line wins over them.")));
}
