/*
 * assistant/passphrase_command.c
 *		Ends an ssl_passphrase_command that holds up the postmaster.
 *
 * With ssl_passphrase_command_supports_reload the postmaster runs that command at each reload.  Until it ends there is
 * no login and no promotion, and in the synchronous modes a failover reloads all nodes several times.  If the command
 * is killed, Postgres logs that and keeps the key that it has.
 */
#include "postgres.h"
#include "base/compat.h"

#include <unistd.h>

#include "libpq/libpq.h"
#include "miscadmin.h"
#include "postmaster/postmaster.h"

#include "assistant/assistant.h"
#include "base/clock.h"
#include "base/files.h"
#include "base/program.h"
#include "restart/restart.h"

/* Runs with shorter gaps between them count together against the limit.  Beyond it, each still has a moment. */
#define LIMIT_MS 10000
#define GAP_MS 5000
#define MOMENT_MS 1000
#define WATCH_MS 30000
#define TURN_MS 250
/* Longer than a trial of the next start, during which this worker cannot look. */
#define EXPLAINS_SILENCE_MS 15000

static int64 begun_ms; /* no process from before this time is the command */
static int64 watch_until_ms = 0;
static int64 looked_ms = 0;

void
pgr_passphrase_command_begin(void)
{
	begun_ms = pgr_now_ms();
}

/* A trial of the next start runs the command, too.  If each reload began a slow one, this worker would never look. */
static void
note_look(int64 now)
{
	if (now < watch_until_ms && now - looked_ms > 2 * MOMENT_MS)
		pgr_next_start_postpone(now + GAP_MS);
	looked_ms = now;
}

/* The postmaster passes the signal on before it runs the command. */
void
pgr_passphrase_command_reloaded(void)
{
	if (!EnableSSL || !ssl_passphrase_command_supports_reload || ssl_passphrase_command[0] == '\0')
		return;
	note_look(pgr_now_ms());
	/* The command may have begun before this worker came to the reload. */
	if (pgr_now_ms() >= watch_until_ms)
		begun_ms = Max(begun_ms, pgr_now_ms() - WATCH_MS);
	watch_until_ms = pgr_now_ms() + WATCH_MS;
	pg_atomic_write_u64(&pgr_assistant->passphrase_until_ms, pgr_now_ms() + EXPLAINS_SILENCE_MS);
}

/*
 * Each process of the server is a mere fork, and soon has a session of its own.  A start script may have left its
 * background jobs to the postmaster, but those are older than this worker.
 */
static bool
is_command(pid_t pid, int64 *started_ms)
{
	PgrProcessOrigin origin;

	if (pid <= 0 || getsid(pid) != getsid(PostmasterPid))
		return false;
	origin = pgr_program_origin(pid);
	*started_ms = origin.started_ms;
	return origin.parent == PostmasterPid && origin.has_own_program && origin.started_ms >= begun_ms;
}

static void
kill_if_overdue(pid_t pid, int64 started_ms, int64 now)
{
	static int64 since_ms = 0;
	static int64 seen_ms = 0;
	static pid_t killed = 0;

	if (started_ms - seen_ms > GAP_MS)
		since_ms = started_ms;
	seen_ms = now;
	if (now - since_ms < LIMIT_MS || now - started_ms < MOMENT_MS)
		return;
	if (pid != killed)
		ereport(LOG, (errmsg("pg_replica kills ssl_passphrase_command, which has blocked the postmaster for %d s",
							 (int) ((now - since_ms) / 1000)),
					  errhint("The server keeps its key and certificate. Reload when the command works again.")));
	pgr_program_kill_tree(pid);
	killed = pid;
}

void
pgr_passphrase_command_tend(void)
{
	int64 now = pgr_now_ms();

	if (now >= watch_until_ms)
		return;
	note_look(now);
	pgr_assistant_turn_within(TURN_MS);
	pgr_file_foreach (entry, "/proc", NULL)
	{
		pid_t pid = atoi(entry.name);
		int64 started_ms;

		if (!is_command(pid, &started_ms))
			continue;
		pg_atomic_write_u64(&pgr_assistant->passphrase_until_ms, now + EXPLAINS_SILENCE_MS);
		/* A trial would run the slow command, too, while a failover may need this worker. */
		if (now - started_ms >= MOMENT_MS)
			pgr_next_start_postpone(now + GAP_MS);
		kill_if_overdue(pid, started_ms, now);
	}
}
