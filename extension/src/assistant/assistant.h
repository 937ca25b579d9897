/*
 * assistant/assistant.h
 *		The memory through which the node worker gives the two assistants their
 *		tasks.  It leaves requests there and looks for the results; it never waits.
 */
#ifndef PGR_ASSISTANT_H
#define PGR_ASSISTANT_H

#include "access/xlogdefs.h"
#include "port/atomics.h"
#include "storage/spin.h"

#include "assistant/archive/archive_frontier.h"
#include "base/text.h"
#include "runtime/shared_numbers.h"
#include "settings/settings.h"
#include "state/identity.h"
#include "wal/comparison.h"

#define PGR_SLOT_WISHES 32
#define PGR_COPIED_SLOTS 20 /* slots that belong to no node; further ones get no copies */
#define PGR_TASK_DETAIL_SIZE 256

/* The bits of flush_asked. */
#define PGR_FLUSH_WRITTEN 1
#define PGR_FLUSH_NEW_RECORD 2
#define PGR_LATER_FILE_SIZE (PGR_IDENTITY_MAX + 64) /* the floor: an identity, and a position in the WAL */

/* The roles that pg_replica.role_change_command is told. */
typedef enum PgrRole
{
	PGR_ROLE_UNKNOWN,
	PGR_ROLE_PRIMARY, /* it takes writes */
	PGR_ROLE_STANDBY, /* it does not */
	PGR_ROLE_STOPPED,
	PGR_ROLE_HANDOVER /* it takes writes, and is about to hand over */
} PgrRole;

typedef struct PgrSlotWish
{
	char name[PGR_NAME_SIZE];
	XLogRecPtr restart_lsn; /* 0: leave where it is */
	bool keeps_old;			/* a new one keeps WAL from there on, not from now on */
	bool votes;				/* the node that it is for does */
} PgrSlotWish;

typedef struct PgrSlotNames
{
	int n;
	char names[PGR_COPIED_SLOTS][PGR_NAME_SIZE];
} PgrSlotNames;

/* One request and its answer; a newer request replaces one not yet begun. */
typedef struct PgrTaskCell
{
	uint64 asked;	  /* raised by the node worker */
	uint64 answered;  /* the request the result belongs to */
	uint64 collected; /* the answer the node worker has seen */
	bool ok;
	char detail[PGR_TASK_DETAIL_SIZE];
} PgrTaskCell;

/* A question of the core about WAL; its number tells the slot, and a newer one replaces it. */
#define PGR_WAL_QUESTIONS 16
typedef struct PgrWalQuestion
{
	int64 question_id;
	bool asked;
	bool answered;
	bool yes;
	char text[PGR_WAL_SUMMARY_SIZE]; /* empty: sum up the WAL here */
	char words[PGR_WAL_WORDS_SIZE];
} PgrWalQuestion;

typedef struct PgrAssistantShared
{
	slock_t mutex; /* protects what follows */
	PgrTaskCell checkpoint;
	PgrTaskCell slots;
	PgrTaskCell login;
	char login_node[PGR_NAME_SIZE];
	bool login_port_only;
	bool login_after_restart;
	PgrTaskCell sync; /* the assistant alone raises "asked", when it reports a failure */
	uint32 n_wishes;
	PgrSlotWish wishes[PGR_SLOT_WISHES];
	uint32 majority; /* of the voters; 0: the core has not said it */
	bool copies_asked;
	uint32 n_copies;
	PgrSlotWish copies[PGR_COPIED_SLOTS]; /* as the core wants them */
	PgrSlotNames copied;	/* as they are; the assistant alone writes them, and reads them without the lock */
	char replay_needs[160]; /* which setting is too low for replay; empty: none is */
	PgrWalQuestion wal_questions[PGR_WAL_QUESTIONS];
	PgrArchiveLook archive_look;
	PgrArchiveOrder archive_order;
	bool has_archive_order; /* the assistant has not taken it yet */
	uint32 file_length;		/* 0: nothing to store */
	char file_name[PGR_NAME_SIZE];
	uint8 file_content[PGR_LATER_FILE_SIZE];

	/* not under the mutex */
	pg_atomic_uint64 extensions_seen; /* the state of all databases when check/server_files.c last looked into them */
	pg_atomic_uint32 flush_asked;
	pg_atomic_uint32 checkpoint_failed;	  /* set by the checkpointer, cleared by the assistant */
	pg_atomic_uint32 followed;			  /* the timeline that the WAL receiver was last about to receive */
	pg_atomic_uint32 proc_index;		  /* of the assistant's PGPROC, plus 1 */
	pg_atomic_uint32 urgent_proc_index;	  /* the same of the urgent assistant */
	pg_atomic_uint64 slots_await_redo;	  /* no missing slot of a node is made before a checkpoint from there on */
	pg_atomic_uint64 slots_held_until_ms; /* nor before this time */
	pg_atomic_uint64 probe_begun_ms;	  /* 0: none is running */
	pg_atomic_uint64 probe_device;		  /* st_dev of the disk that it tries; 0: not known yet */
	pg_atomic_uint64 wal_device;		  /* the same of pg_wal */
	pg_atomic_uint64 data_device;		  /* the device of the data directory */
	pg_atomic_uint64 probe_busy_ms;		  /* when that disk was last seen to finish other writes */
	pg_atomic_uint64 load_until_ms;		  /* much WAL was flushed; shared, since the watchdog sees no WAL */
	pg_atomic_uint64 probe_slow_end_ms;	  /* end of the last one that was slow */
	pg_atomic_uint64 probe_slow_ms;		  /* how long that one took */
	pg_atomic_uint32 probe_errno;		  /* of the last one; 0: it succeeded */
	pg_atomic_uint32 probe_place;		  /* the disk that it tries: a tablespace's OID, or 0 for pg_wal */
	pg_atomic_uint32 probe_errno_place;	  /* the one to which probe_errno belongs */
	pg_atomic_uint64 log_waits_since_ms;  /* 0: the server log takes messages */
	pg_atomic_uint32 no_sessions;		  /* not 0: no new one gets in, and another server may do better */
	pg_atomic_uint32 sessions_overloaded; /* not 0: the cause of that may be the load */
	pg_atomic_uint32 reloads_passphrase;  /* the postmaster runs ssl_passphrase_command at each reload */
	pg_atomic_uint64 health_passed_ms;	  /* when the operator's check last did, here as primary; 0: never */
	pg_atomic_uint64 health_failing_ms;	  /* since when it fails; 0: it does not, or is not run */
	pg_atomic_uint32 role_told;			  /* PgrRole that role_change_command was run for last */
	pg_atomic_uint32 role_status;		  /* its status, as of wait() */
	pg_atomic_uint32 secrets;			  /* raised when the cluster's secret may be another one */
	pg_atomic_uint32 password_of; /* the value of "secrets" for which the replication user's password is right */
} PgrAssistantShared;

extern PgrAssistantShared *pgr_assistant;

typedef struct PgrTaskResult
{
	PgrTask task;
	bool ok;
	char detail[PGR_TASK_DETAIL_SIZE];
} PgrTaskResult;

/* In _PG_init: registers the workers, and puts the shared part in order. */
extern void pgr_assistant_init(void);

/* Called after each reload, if it is set in _PG_init. */
extern void (*pgr_assistant_reloaded)(void);

extern PGDLLEXPORT void pgr_assistant_main(Datum argument);
extern PGDLLEXPORT void pgr_assistant_urgent_main(Datum argument);
extern bool pgr_assistant_is_the_urgent_one(pid_t pid);

/* For the node worker; none of these waits. */
extern void pgr_assistant_checkpoint(void);
extern void pgr_assistant_try_login(const char *node, bool port_only, bool after_restart);
extern void pgr_assistant_flush(void); /* all WAL that is written by now */
extern void pgr_assistant_slots(const PgrSlotWish *wishes, int n, uint32 majority);
extern void pgr_assistant_copy_slots(const PgrSlotWish *wishes, int n);
extern void pgr_assistant_store(const char *name, const void *content, uint32 length);
extern bool pgr_assistant_result(PgrTaskResult *out);
extern void pgr_assistant_wake(void); /* both */

/* For a task of the assistant: answers the node worker, and asks for its next turn within so many milliseconds. */
extern void pgr_assistant_answer(PgrTaskCell *cell, uint64 request, bool ok, const char *detail);
extern long pgr_assistant_pause_ms;
#define pgr_assistant_turn_within(ms) (pgr_assistant_pause_ms = Min(pgr_assistant_pause_ms, (ms)))
#define PGR_TURN_WITH_COMMAND_MS 1000

#endif /* PGR_ASSISTANT_H */
