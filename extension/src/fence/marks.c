/*
 * fence/marks.c
 *		A WAL sender tells its standby how far commits may be shown there (decision 56).
 *
 * A mark never has a packet of its own: it goes out before the next WAL or keepalive.  So it also precedes the WAL that
 * it limits, when k rises (A8) and when this node votes.  A standby that needs one sooner asks for a keepalive.
 */
#include "postgres.h"

#include "base/compat.h"

#include "libpq/libpq.h"
#include "port/pg_bswap.h"
#include "replication/syncrep.h"
#include "replication/walsender_private.h"

#include "fence/confirmed.h"
#include "fence/fence.h"
#include "settings/settings.h"

static const PQcommMethods *original = NULL;
static PQcommMethods marking;
static uint64 told = PGR_MARK_OWN_FLUSH;

/* The position is read first.  If the core still vouches after that, this node's next report includes it. */
static uint64
mark_now(void)
{
	static bool has_vouched = false;
	XLogRecPtr confirmed = *(volatile XLogRecPtr *) &WalSndCtl->lsn[SYNC_REP_WAIT_FLUSH];

	pg_memory_barrier();
	if (pgr_sync_mode == PGR_SYNC_OFF)
		return PGR_MARK_OWN_FLUSH;
	/* The lowest position confirms nothing new. */
	if (pg_atomic_read_u32(&pgr_confirmed->for_standbys) == 0)
		return has_vouched ? PGR_MARK_NOT_YET + 1 : PGR_MARK_NOT_YET;
	has_vouched = true;
	if (pg_atomic_read_u32(&pgr_fence->quorum) == 0 ||
		(SyncRepConfig != NULL && SyncRepConfig->num_sync == 1 && MyWalSnd->sync_standby_priority > 0))
		return PGR_MARK_OWN_FLUSH;
	return confirmed;
}

/* CopyBothResponse begins the stream of each timeline.  A mark behind the end of the last one has reached nobody. */
static int
putmessage(char type, const char *message, size_t length)
{
	if (type == 'W')
		told = PGR_MARK_OWN_FLUSH;
	return original->putmessage(type, message, length);
}

/* PostgreSQL sends WAL and keepalives through this function. */
static void
putmessage_noblock(char type, const char *message, size_t length)
{
	static char keepalive[PGR_MARK_SIZE] = {'k'};

	if (type == 'd' && length >= PGR_MARK_SIZE)
	{
		uint64 mark = mark_now();
		uint64 inverted = pg_hton64(~mark);

		memcpy(keepalive + PGR_MARK_POSITION_AT, &inverted, sizeof(inverted));
		if (mark != told)
			original->putmessage_noblock('d', keepalive, sizeof(keepalive));
		told = mark;
		/* The next mark repeats the end of WAL, for a receiver that takes it for a keepalive. */
		memcpy(keepalive + PGR_MARK_END_AT, message + 1 + (message[0] == 'w' ? sizeof(int64) : 0), sizeof(int64));
	}
	original->putmessage_noblock(type, message, length);
}

void
pgr_marks_begin(void)
{
	original = PqCommMethods;
	marking = *original;
	marking.putmessage = putmessage;
	marking.putmessage_noblock = putmessage_noblock;
	PqCommMethods = &marking;
}
