/*
 * restart/restart.h
 *		Restart in place: the postmaster re-executes itself, with the same pid,
 *		when it would otherwise exit.  An operator's stop always wins.
 */
#ifndef PGR_RESTART_H
#define PGR_RESTART_H

#include "access/xlogdefs.h"
#include "port/atomics.h"
#include "storage/spin.h"

#define PGR_FAILURE_SIZE 512
#define PGR_WAITING_MAX 64

/* What the files say for the next start, and this server does not have. */
typedef struct PgrNextStart
{
	uint32 version; /* another one for other content; 0: nobody has looked yet */
	uint32 n_settings;
	char settings[PGR_WAITING_MAX][NAMEDATALEN];
	char obstacle[512]; /* why they would not come into force; "": nothing is known */
} PgrNextStart;

typedef enum PgrRestartMode
{
	PGR_RESTART_NONE = 0,
	PGR_RESTART_FAST = 1,
	PGR_RESTART_IMMEDIATE = 2
} PgrRestartMode;

typedef struct PgrRestartShared
{
	pg_atomic_uint32 mode;			/* PgrRestartMode that was asked for */
	pg_atomic_uint32 requester_pid; /* the only sender SIGUSR2 is taken from */
	pg_atomic_uint32 accepted;		/* the postmaster has begun to shut down for it */
	pg_atomic_uint32 operator_stop; /* the signal with which somebody else stops the server */
	pg_atomic_uint32 reads_files;	/* as an operator's restart: what waits for one comes into force */
	pg_atomic_uint64 files_kept;	/* when the copies of files_for_restart.c were made last: a TimestampTz */
	pg_atomic_uint64 requested_ms;
	pg_atomic_uint32 began;			 /* this start has come as far as its first process */
	pg_atomic_uint64 ready_ms;		 /* since when the server is open for clients; 0: it never was */
	pg_atomic_uint32 startup_pid;	 /* the startup process, as soon as it has said something */
	pg_atomic_uint64 failed_ms;		 /* when it could not go on; 0: it could, in this start */
	pg_atomic_uint32 failure_waited; /* it has waited before it ended */
	slock_t mutex;					 /* protects the next */
	XLogRecPtr failure_position;
	char failure[PGR_FAILURE_SIZE];
	PgrNextStart next_start;
} PgrRestartShared;

extern PgrRestartShared *pgr_restart;

/* In _PG_init. */
extern void pgr_restart_init(void);

/*
 * In _PG_init: takes the lock on the data directory, which goes along through
 * re-execution and to the helper of pgr_before_start_run().  FATAL if somebody
 * else has it.
 */
extern void pgr_data_lock(void);
extern int pgr_data_lock_fd;

/* Tells the next image which descriptor it is. */
#define PGR_LOCK_VARIABLE "PG_REPLICA_DATA_LOCK"

/*
 * Asks the postmaster to restart in place.  Returns at once; false if the
 * server is being stopped by somebody else.  Asking for an immediate restart
 * while a fast one is under way escalates it.
 */
extern bool pgr_restart_request(PgrRestartMode mode);

/* A restart in place was asked for and no operator has overruled it. */
extern bool pgr_restart_is_under_way(void);

/* The server is going down, for whatever reason, and takes no clients. */
extern bool pgr_restart_server_is_stopping(void);

/*
 * For the node worker, when the server shuts down (it was told to leave with
 * SIGTERM): call at least every 200 ms and leave when this returns false.
 * Postgres waits for the worker, so it may vote for as long as clients hold
 * up the shutdown, and a shutdown that hangs is escalated.
 */
extern bool pgr_restart_watch(void);

/* In the postmaster, when a process has crashed and the others are told to end. */
extern void pgr_restart_note_crash(void);

/* In the assistant, when it starts and after each reload: looks what waits for the next start. */
extern void pgr_next_start_look(void);

/* In the assistant, now and then: looks again while something waits. */
extern void pgr_next_start_tend(void);

/* True, and what waits, if that is not "version". */
extern bool pgr_next_start_get(uint32 version, PgrNextStart *out);

/* The server is open for clients. */
extern void pgr_restart_note_ready(void);

/* In the postmaster, at its end: this start came to nothing, and what the files say by now may be the mending. */
extern bool pgr_restart_has_failed(void);

/* How many starts have failed, one after the other, before this one; and whether that is a reason to wait with it. */
extern int pgr_failed_starts;
extern bool pgr_start_pauses;

/*
 * A process of the running server is there, so whoever started it was not told
 * that it failed: from now on it starts again after a crash.
 */
extern void pgr_restart_note_began(void);

/*
 * Why replay or a promotion could not go on here, in this start or in one
 * before, and up to where WAL was replayed; empty if it can.  Any process may
 * ask and tell.
 */
extern void pgr_restart_failure_set(XLogRecPtr position, const char *text);
extern XLogRecPtr pgr_restart_failure_get(char *text, size_t size);

/* How long such a server waits before it tries again: longer each time, up to the limit. */
#define PGR_FAILURE_PAUSE_MAX_MS 640000
extern int64 pgr_restart_failure_pause_ms(void);

/* In the assistant: what an earlier start failed with is forgotten when this one has got past it, or has lasted. */
extern void pgr_restart_failure_tend(bool recovering, XLogRecPtr replayed);

/* In pgr_restart_init: remembers how the server was started. */
extern void pgr_restart_exec_prepare(void);

/* Called before it does, if there is one: it may wait. */
extern void (*pgr_restart_before_exec)(void);

/* Re-executes the postmaster now.  Returns only if that is impossible, or if a stop waits to be served. */
extern void pgr_restart_exec(void);

/* The same for an operator's start that repeats what a restart in place has added: without it. */
extern void pgr_restart_exec_anew(void);

/* The value that the last restart in place gave to a setting, or NULL; and whether there is any. */
extern const char *pgr_restart_added(const char *name);
extern bool pgr_restart_has_added(void);

/* Where the server was told to look for its data, or its configuration; NULL: nowhere. */
extern const char *pgr_restart_directory(void);

#endif /* PGR_RESTART_H */
