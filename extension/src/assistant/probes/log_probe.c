/*
 * assistant/probes/log_probe.c
 *		Does the server log take messages?
 *
 * Every process writes its messages to standard error, and waits there when the
 * logging collector, journald or a container's log driver does not read, or the
 * log file's disk hangs.  Sessions stop one after the other, and a standby cannot
 * be promoted.  The workers of pg_replica must go on to vote and to hand over, so
 * they keep their messages until the log takes them again.
 */
#include "postgres.h"
#include "base/compat.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "miscadmin.h"
#include "postmaster/bgworker.h"

#include "assistant/assistant.h"
#include "assistant/probes/log_probe.h"
#include "base/clock.h"

#define BLOCKED_AFTER_MS 8000
#define TRIAL_WAITS_MS 1000
#define MESSAGE_WAITS_MS 50
#define KEPT_MESSAGES 64

static emit_log_hook_type former_log_hook = NULL;

/* The messages that this process has not written yet. */
static struct
{
	int n;
	int written; /* of these */
	int lost;	 /* further ones, for which there was no room */
	int64 at_ms[KEPT_MESSAGES];
	char text[KEPT_MESSAGES][512];
} kept;

static int64
waited_ms(void)
{
	int64 since = (int64) pg_atomic_read_u64(&pgr_assistant->log_waits_since_ms);

	return since == 0 ? 0 : pgr_now_ms() - since;
}

static void
note_waiting(bool waits)
{
	if (!waits || pg_atomic_read_u64(&pgr_assistant->log_waits_since_ms) == 0)
		pg_atomic_write_u64(&pgr_assistant->log_waits_since_ms, waits ? pgr_now_ms() : 0);
}

/* For a pipe, a socket or a terminal; a file always has room.  Without a reader a write fails, and does not wait. */
static bool
has_room_within(int ms)
{
	struct pollfd log = {.fd = STDERR_FILENO, .events = POLLOUT};
	int ready;

	while ((ready = poll(&log, 1, ms)) < 0 && errno == EINTR)
		ms = 0;
	return ready != 0;
}

/* A log that is slower than its writers is full most of the time, but what waits in it changes. */
static bool
has_moved(const struct stat *log)
{
	static int before = -1;
	int bytes = -1;
	bool moved;

	(void) ioctl(STDERR_FILENO, S_ISFIFO(log->st_mode) ? FIONREAD : TIOCOUTQ, &bytes);
	moved = bytes != before;
	before = bytes;
	return moved;
}

void
pgr_log_probe_along_with(const char *directory)
{
	struct stat log, disk;

	if (fstat(STDERR_FILENO, &log) == 0 && S_ISREG(log.st_mode))
		note_waiting(stat(directory, &disk) == 0 && disk.st_dev == log.st_dev);
}

void
pgr_log_probe(void)
{
	struct stat log;

	if (fstat(STDERR_FILENO, &log) != 0)
		return;
	if (!S_ISREG(log.st_mode))
	{
		note_waiting(!has_room_within(TRIAL_WAITS_MS) && !has_moved(&log));
		return;
	}
	/* A write of no bytes waits for a frozen file system, and behind any other write to this file. */
	note_waiting(true);
	if (write(STDERR_FILENO, "", 0) < 0)
		(void) 0; /* a log that fails holds nobody up */
	note_waiting(false);
}

bool
pgr_log_is_blocked(void)
{
	return waited_ms() > BLOCKED_AFTER_MS;
}

static bool
takes_a_message_within(int ms)
{
	return waited_ms() <= TRIAL_WAITS_MS && has_room_within(ms);
}

static bool catches_up = false;

void
pgr_log_catch_up(void)
{
	if (kept.n == 0)
		return;
	catches_up = true;
	for (; kept.written < kept.n && takes_a_message_within(0); kept.written++)
		ereport(LOG, (errmsg_internal("%s", kept.text[kept.written]),
					  errdetail("The server log took this message %lld ms late.",
								(long long) (pgr_now_ms() - kept.at_ms[kept.written]))));
	if (kept.written == kept.n && takes_a_message_within(0))
	{
		if (kept.lost > 0)
			ereport(LOG, (errmsg("pg_replica left out %d messages while the server log was blocked", kept.lost)));
		kept.n = kept.written = kept.lost = 0;
	}
	catches_up = false;
}

static void
keep(ErrorData *message)
{
	message->output_to_server = false;
	if (kept.n == KEPT_MESSAGES)
	{
		kept.lost++;
		return;
	}
	kept.at_ms[kept.n] = pgr_now_ms();
	snprintf(kept.text[kept.n++], sizeof(kept.text[0]), "%s%s%s", message->message, message->detail != NULL ? ": " : "",
			 message->detail != NULL ? message->detail : "");
}

static void
on_log_message(ErrorData *message)
{
	if (former_log_hook != NULL)
		former_log_hook(message);
	/* PostgreSQL tells of a failed checkpoint only in its log, and to processes that block until the end. */
	if (MyBackendType == B_CHECKPOINTER && message->elevel == ERROR)
		pg_atomic_write_u32(&pgr_assistant->checkpoint_failed, 1);
	if (catches_up || !message->output_to_server || message->message == NULL || MyBgworkerEntry == NULL ||
		strncmp(MyBgworkerEntry->bgw_type, "pg_replica ", strlen("pg_replica ")) != 0)
		return;
	pgr_log_catch_up();
	if (kept.n > 0 || !takes_a_message_within(MESSAGE_WAITS_MS))
		keep(message);
}

void
pgr_log_init(void)
{
	former_log_hook = emit_log_hook;
	emit_log_hook = on_log_message;
}
