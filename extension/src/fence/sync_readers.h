/*
 * fence/sync_readers.h
 *		synchronous_standby_names: what is to be written, and what the processes
 *		that act on it have read.  Decision 0013 says why the observation holds.
 */
#ifndef PGR_SYNC_READERS_H
#define PGR_SYNC_READERS_H

#include "port/atomics.h"
#include "storage/s_lock.h"
#include "storage/spin.h"

#include "settings/settings.h"

#define PGR_SYNC_TEXT_SIZE 1536

/* The setting that a process has read last.  Written by that process only. */
typedef struct PgrSyncReader
{
	pg_atomic_uint32 pid;	  /* of a walsender; 0: the place is free */
	char name[PGR_NAME_SIZE]; /* its application_name */

	/* generation of the file, and a checksum of the text in force */
	pg_atomic_uint64 stamp;
	/* how often the file was read since the stamp changed, the first counts */
	pg_atomic_uint32 rounds;
} PgrSyncReader;

typedef struct PgrSyncShared
{
	slock_t mutex; /* protects what follows */
	char wanted[PGR_SYNC_TEXT_SIZE];
	uint64 asked;	   /* raised with each text; 0: none yet */
	uint64 written;	   /* the one that is in the file */
	uint64 failed;	   /* the one that could not be written */
	uint32 generation; /* that went into the file with it */

	/* not under the mutex */
	pg_atomic_uint64 decided;	  /* a stamp of "wanted"; 0: commits wait for nobody */
	pg_atomic_uint32 overwritten; /* another hand changed the file */
	pg_atomic_uint32 unread;	  /* the primary has waited long for a reading */
	PgrSyncReader postmaster;
	PgrSyncReader checkpointer;
	pg_atomic_uint32 lets_pass; /* the checkpointer has read that commits wait for nobody */
} PgrSyncShared;

extern PgrSyncShared *pgr_sync;

/* In _PG_init. */
extern void pgr_sync_init(void);

/*
 * At each start.  After a crash restart inside the postmaster all others are
 * new, and what is in force is unknown until it is asked for, and read, again.
 */
extern void pgr_sync_reset(void);

/* A walsender has logged in, and sends no WAL yet. */
extern void pgr_sync_enter(const char *application_name);

/* Another hand's text that names no WAL receiver of a node has the stamp of an empty one. */
extern uint64 pgr_sync_stamp(uint32 generation, const char *text);
extern const char *pgr_sync_names(void); /* in force in this process */
extern bool pgr_sync_names_a_node(const char *text);
extern bool pgr_sync_is_by_hand(const char *text);	 /* an operator's own, and not empty */
extern bool pgr_sync_lets_pass(void);				 /* the server has read that commits wait for nobody */
extern PgrSyncReader *pgr_sync_reader_of(pid_t pid); /* of a walsender, or NULL */

#endif /* PGR_SYNC_READERS_H */
