/*
 * node/sync_setting.h
 *		synchronous_standby_names: what the core wants, and what was read of it.
 */
#ifndef PGR_SYNC_H
#define PGR_SYNC_H

#include "settings/settings.h"

#define PGR_SYNC_SENDERS 32

/* More rounds than these are told as these. */
#define PGR_SYNC_ROUNDS 2

/* The fields mirror docs/internals/border.md. */
typedef struct PgrSyncSender
{
	char name[PGR_NAME_SIZE];
	bool streams;
	bool counts;
	bool has_read;
} PgrSyncSender;

typedef struct PgrSyncReading
{
	uint64 asked; /* another one: another text, or the same once more */
	bool written;
	bool overwritten;
	uint32 generation;
	uint32 postmaster;
	uint32 checkpointer;
	uint32 n_senders;

	/* behind the counted ones there may be anything */
	PgrSyncSender senders[PGR_SYNC_SENDERS];
} PgrSyncReading;

/* All of these are for the node worker, and wait for nothing. */

/* Sets the wanted value of the setting; "again": it may have been lost, so write it even if the file should have it. */
extern void pgr_sync_want(const char *text, bool again);
extern const char *pgr_sync_wanted(void);

extern void pgr_sync_look(PgrSyncReading *out);
extern bool pgr_sync_looks_the_same(const PgrSyncReading *a, const PgrSyncReading *b);

/* The server reads its files once more. */
extern void pgr_sync_read_again(void);

/* Tells the operator who has not used for long what was written. */
extern void pgr_sync_warn(const char *laggard);

/* Why so many standbys cannot be waited for with these nodes; false: they can. */
extern bool pgr_sync_standbys_are_wrong(int n_nodes, bool witness, int standbys, char *why, size_t size);

#endif /* PGR_SYNC_H */
