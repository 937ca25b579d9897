/*
 * assistant/assistant.h
 *		A second background worker for what may take long: forced checkpoints,
 *		flushing WAL, slots, the settings file, archiving.  Children of it look
 *		up names and try the disks.  The node worker leaves requests in shared
 *		memory and looks for the results; it never waits.
 */
#ifndef PGR_ASSISTANT_H
#define PGR_ASSISTANT_H

#include "access/xlogdefs.h"
#include "port/atomics.h"
#include "replication/slot.h"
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

/* In _PG_init: registers the worker, and puts the shared part in order. */
extern void pgr_assistant_init(void);

/* Called after each reload, if it is set in _PG_init. */
extern void (*pgr_assistant_reloaded)(void);

extern PGDLLEXPORT void pgr_assistant_main(Datum argument);

/* For the node worker; none of these waits. */
extern void pgr_assistant_checkpoint(void);
extern void pgr_assistant_try_login(const char *node, bool port_only, bool after_restart);
extern void pgr_assistant_flush(void); /* all WAL that is written by now */
extern void pgr_assistant_slots(const PgrSlotWish *wishes, int n, uint32 majority);
extern void pgr_assistant_copy_slots(const PgrSlotWish *wishes, int n);
extern void pgr_assistant_store(const char *name, const void *content, uint32 length);
extern bool pgr_assistant_result(PgrTaskResult *out);
extern void pgr_assistant_compare_wal(int64 question_id, const char *summary);
extern bool pgr_assistant_wal_answer(PgrWalQuestion *out);
extern void pgr_assistant_wake(void);

/* For a task of the assistant: answers the node worker, and asks for its next turn within so many milliseconds. */
extern void pgr_assistant_answer(PgrTaskCell *cell, uint64 request, bool ok, const char *detail);
extern long pgr_assistant_pause_ms;
#define pgr_assistant_turn_within(ms) (pgr_assistant_pause_ms = Min(pgr_assistant_pause_ms, (ms)))
#define PGR_TURN_WITH_COMMAND_MS 1000

/* The tasks that assistant.c lists; the comment at the head of each file says what it does. */
extern void pgr_sync_write(void);		   /* sync_file.c */
extern void pgr_slots_recall_copied(void); /* copied_slots.c */
extern void pgr_slots_tend_copies(void);
extern void pgr_assistant_tend_wal_questions(void); /* wal_questions.c */
extern void pgr_health_tend(void);					/* health_check.c */
extern void pgr_role_tend(void);					/* role_command.c */
extern void pgr_role_command_reloaded(void);
extern void pgr_role_password_tend(void); /* role_password.c */
extern void pgr_role_password_reloaded(void);
extern void pgr_left_sessions_tend(void); /* left_sessions.c */
extern void pgr_settings_tell(void);	  /* own_settings.c */
extern void pgr_check_tend(void);		  /* check_turns.c */
extern void pgr_check_reloaded(void);
extern void pgr_replay_resume(void);	   /* paused_replay.c */
extern void pgr_refused_files_begin(void); /* refused_files.c */
extern void pgr_refused_files_look(void);
extern void pgr_refused_files_tend(void);
extern void pgr_cleanup_command_tend(void); /* cleanup_command.c */
extern void pgr_checkpoint_tend(void);		/* checkpoint.c */

/* checkpoint_pace.c */
extern void pgr_pace_begin(void);
extern void pgr_pace_hurry(void);
extern bool pgr_pace_finds_no_queue(void); /* the pace is slower than the disk */
extern bool pgr_pace_awaits_sync(void);	   /* so the child is needed */
extern void pgr_pace_sync_loop(void);

/* Copies the next slot in use, from *index on, and moves *index behind it; false: there is none.  May wait for a lock.
 */
extern bool pgr_slot_next(int *index, ReplicationSlot *copy);

/* Whether it belongs to a node, or did.  Other slots may begin with PGR_SLOT_PREFIX, too. */
extern bool pgr_slot_is_ours(const ReplicationSlot *slot);
extern bool pgr_slot_is_named_for_a_node(const char *name);

/* Whether a node of a cluster that follows this one has made it. */
extern bool pgr_slot_is_of_follower(const ReplicationSlot *slot);

/* assistant/slots/idle_slots.c, at each turn of the assistant: tells PGR_FINDING_IDLE_SLOTS. */
extern void pgr_idle_slots_tend(void);

/* A delayed standby connects only when its delay is over.  Only the name of its slot tells it from a lost reader. */
#define pgr_slot_is_of_delayed_standby(slot) (strncmp(NameStr((slot)->data.name), "delayed", strlen("delayed")) == 0)

/* In any process: the slots of the nodes that vote, how many, and the majority of all voters; 0: not known. */
extern uint32 pgr_slots_of_voters(char names[][PGR_NAME_SIZE], int *n);

/* assistant/slots/slots.c, for the assistant alone. */
extern bool pgr_slots_arrange(PgrSlotWish *wishes, int n, char *detail, size_t size);

/* On a primary: that function makes no missing slot until a checkpoint that begins from now on is complete. */
extern void pgr_slots_await_checkpoint(void);

/* The same as pgr_slots_arrange() for one slot. */
extern bool pgr_slot_ensure(const PgrSlotWish *wish, char *detail, size_t size);
extern bool pgr_slot_drop(const char *name, char *detail, size_t size);

/* Drops it, also when somebody reads from it. */
extern bool pgr_slot_give_up(const char *name, char *detail, size_t size);

/* The slot is lost, as by max_slot_wal_keep_size, also when somebody reads from it. */
extern bool pgr_slot_invalidate(const char *name, char *detail, size_t size);

/* This slot keeps WAL for the archive: from the segment "first" on, as far as that is here.  For 0 it is dropped. */
#define PGR_OWN_SLOT pgr_sprintf(PGR_SLOT_PREFIX "%s", pgr_node_name)
extern void pgr_slot_keep_own(XLogSegNo first);
extern XLogSegNo pgr_slot_own_segment(void);

/* In the node worker: the slots of others than nodes, which standbys are to copy; -1: look again later. */
extern int pgr_slots_to_copy(PgrSlotWish *out);
extern bool pgr_slot_is_copied(const char *name);

/* In a backend: how many such slots there are, also beyond PGR_COPIED_SLOTS. */
extern int pgr_slots_count_to_copy(void);

/*
 * In a backend: the names of permanent slots that are not ours and that nobody reads from now; returns how many.
 * If "unread" is valid, only physical slots whose reader has not got past that position.
 */
extern int pgr_slots_of_others(char *names, size_t size, XLogRecPtr unread);

typedef struct PgrDiskPace
{
	bool waits;	 /* a trial write is overdue, was so a moment ago, or has met an I/O error */
	bool busy;	 /* it is overdue, and its disk finishes other writes */
	int slow_ms; /* how long a recent one took that was slow; 0: none was */
	bool loaded; /* a load may explain why it waits */
} PgrDiskPace;

/* Called several times a second, so that a busy disk does not count as hung.  "flushed" is the WAL position, if known.
 */
extern PgrDiskPace pgr_disk_look(XLogRecPtr flushed);

/* The sectors that the device of the data directory has finished writing; 0 if that is not known. */
extern uint64 pgr_disk_data_sectors(void);

/* False when the last trial write failed, or one hangs.  The text says which. */
extern bool pgr_assistant_disks_are_well(char *why, size_t why_size);

/* False when the disk of a tablespace is full.  In a backend. */
extern bool pgr_disk_tablespaces_have_room(char *value, size_t value_size, char *why, size_t why_size);

/* assistant/probes/log_probe.c: the server log has taken no message for some seconds. */
extern bool pgr_log_is_blocked(void);

/* In _PG_init: from now on no worker of pg_replica waits for the log.  Each has it take what was kept, now and then. */
extern void pgr_log_init(void);
extern void pgr_log_catch_up(void);

/* Before each trial write, with which a log file on the same disk would hang; and after each round of them. */
extern void pgr_log_probe_along_with(const char *directory);
extern void pgr_log_probe(void);

/* False when nothing but votes has room in the state directory.  In a backend. */
extern bool pgr_state_disk_has_room(char *value, size_t value_size, char *why, size_t why_size);

/*
 * False when the operator's health check has not passed on this primary for
 * longer than its grace.  "value" says how it stands in any case.
 */
extern bool pgr_assistant_health_is_well(char *value, size_t value_size, char *why, size_t why_size);

/*
 * Tries the disks again and again, in a process of its own that dies with its
 * parent.
 */
extern void pgr_probe_loop(void) pg_attribute_noreturn(); /* assistant/probes/disk_probe.c */
extern void pgr_sessions_probe(void);					  /* assistant/probes/session_probe.c: tells PGR_FINDING_SESSIONS */

/*
 * A server that was ended at once has told nobody, and before it is there again
 * it may be cloned for hours.  In a child that ends when the server starts.
 */
extern void pgr_role_tell_before_start(void);

/* assistant/probes/login_trial.c, in _PG_init. */
extern void pgr_login_trial_init(void);

/* For the node worker: asks for the login after which the assistant tries the next start.  Does not wait. */
extern void pgr_login_trial_before_start(const char *primary);

/* For the assistant: whether the child has to be forked, and what it does. */
struct PgrChild;
extern bool pgr_login_trial_is_due(struct PgrChild *child);
extern void pgr_login_trial_run(void) pg_attribute_noreturn();

/* For the node worker: a handover need not be announced, or the command that announces it has ended. */
extern bool pgr_role_lets_drain(void);

/* In a transaction.  False: on this primary the role has not got the password that follows from the secret. */
extern bool pgr_role_password_is_well(char *value, size_t value_size, char *why, size_t why_size);

/* In a transaction.  Whether the role's present password will give way to one that is made from the secret. */
extern bool pgr_role_password_will_be_reset(void);

/* In a transaction.  Gives the role that password now.  False: the secret cannot be read. */
extern bool pgr_role_password_restore(void);

/* False when the last run of pg_replica.role_change_command failed. */
extern bool pgr_role_command_is_well(char *value, size_t value_size, char *why, size_t why_size);

#endif /* PGR_ASSISTANT_H */
