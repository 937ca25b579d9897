/*
 * assistant/probes/session_probe.c
 *		Does the postmaster let a new session in?
 *
 * A postmaster that is stopped or stuck disturbs nobody who is connected, and
 * replication goes on; only new clients wait for ever.  So it is asked what a
 * client may ask first, whether it wants TLS.  Whatever the answer, a process
 * was forked to give it.  Only silence counts: a socket that is not there, or
 * refuses, says nothing about the postmaster that this process belongs to.
 *
 * Such a process can still fail each time, for want of a file, of memory or of
 * a sound catalog.  So now and then the trial goes on until the server waits
 * for a statement.
 */
#include "postgres.h"
#include "base/compat.h"

#include <poll.h>
#include <pwd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "libpq/pqcomm.h"
#include "miscadmin.h"
#include "port/pg_bswap.h"
#include "postmaster/postmaster.h"

#include "assistant/assistant.h"
#include "assistant/probes/session_probe.h"
#include "base/bytes.h"
#include "base/clock.h"
#include "base/cpu_times.h"
#include "base/text.h"
#include "fence/fence.h"
#include "settings/settings.h"
#include "state/findings.h"

#define ASK_EVERY_MS 3000
#define ANSWER_WITHIN_MS 2000
#define LASTS_MS 3000

/* A whole session costs some milliseconds, and one that is refused a line in the log. */
#define SESSION_EVERY_MS 10000
#define PAUSE_LIMIT_MS (1024 * SESSION_EVERY_MS)

#define SILENCE "the postmaster answers no new connection"
#define PASSPHRASE_HINT \
	"; if it waits for ssl_passphrase_command, put timeout in front of that, and kill the running one"

#define NO_TRIGGERS "" PGR_SINCE_17("-c event_triggers=off")

static struct
{
	int64 due_ms;
	uint64 tried_in;	/* a new primary is tried at once */
	int refusals;		/* how often a trial session was refused; the two users take turns */
	bool has_passed;	/* a trial session got in on this server */
	uint64 passed_in;	/* the last term in which one passed here as primary */
	bool failed_before; /* the trials had failed for long before this server became the primary */
	bool leaves;		/* what is wrong is a reason to have another primary */
	bool lacks;			/* it is a lack of time, processes, files or memory */
} session;

/* False: the server has none, or its name is too long. */
static bool
socket_address(struct sockaddr_un *address, socklen_t *length)
{
	char directory[MAXPGPATH];
	const char *first = directory;
	char path[MAXPGPATH];

	if (!pgr_text_first_of(Unix_socket_directories, directory, sizeof(directory)))
		return false;
	/* The macro asserts that its argument is not NULL, which a compiler warns of for an array. */
	UNIXSOCK_PATH(path, PostPortNumber, first);
	if (strlen(path) >= sizeof(address->sun_path))
		return false;
	memset(address, 0, sizeof(*address));
	address->sun_family = AF_UNIX;
	strlcpy(address->sun_path, path, sizeof(address->sun_path));
	*length = offsetof(struct sockaddr_un, sun_path) + strlen(path);
	/* An abstract name has a zero byte in front, and none at its end. */
	if (path[0] == '@')
		address->sun_path[0] = '\0';
	else
		(*length)++;
	return true;
}

/*
 * The server's own account is let in by most installations, and the nodes' role by
 * others; what waits for a password says no more.  Login event triggers are for people.
 */
static int
session_request(char *packet, size_t size)
{
	struct passwd *account = session.refusals % 2 == 0 ? getpwuid(geteuid()) : NULL;
	int length;

	length = 9 + snprintf(packet + 8, size - 8,
						  "user%c%s%cdatabase%c" PGR_DATABASE "%capplication_name%cpg_replica probe%coptions%c%s%c", 0,
						  account != NULL ? account->pw_name : pgr_replication_user, 0, 0, 0, 0, 0, 0,
						  account != NULL ? NO_TRIGGERS : "", 0);
	pgr_store_u32((uint8 *) packet, length);
	pgr_store_u32((uint8 *) packet + 4, PG_PROTOCOL(3, 0));
	return length;
}

/* The message that decides: it waits for a statement (Z), for a password (R), or has refused (E).  NULL: none yet. */
static const char *
verdict_in(const char *answer, size_t length)
{
	const char *end = answer + length;

	while (end - answer >= 5)
	{
		uint32 size = pgr_load_u32((const uint8 *) answer + 1);

		if (size >= end - answer)
			return NULL;
		if (*answer == 'Z' || *answer == 'E' || (*answer == 'R' && memcmp(answer + 5, "\0\0\0\0", 4) != 0))
			return answer;
		answer += size + 1;
	}
	return NULL;
}

static const char *
field_of(const char *error, char field)
{
	const char *at = error + 5;

	while (*at != '\0' && *at != field)
		at += strlen(at) + 1;
	return *at != '\0' ? at + 1 : "";
}

/*
 * A lack of resources, a system error or corruption hits every client.  Too many connections are the
 * clients' fault.  An extension that keeps this user out may call it an internal error.
 */
static bool
is_the_servers_fault(const char *sqlstate)
{
	if (strcmp(sqlstate, "XX000") == 0)
		return session.has_passed;
	return strncmp(sqlstate, "58", 2) == 0 || strncmp(sqlstate, "XX", 2) == 0 ||
		   (strncmp(sqlstate, "53", 2) == 0 && strcmp(sqlstate, "53300") != 0);
}

/* 0: this is not the primary, or may not write. */
static uint64
term_served(void)
{
	return pgr_fence_is_open() ? pg_atomic_read_u64(&pgr_fence->term) : 0;
}

/*
 * Why nobody gets in here; NULL: that cannot be said.  Primaries that let nobody
 * in would replace each other for ever.  So only one that did so in its term
 * gives its place to another, or one that was promoted for want of a better node.
 */
static const char *
what_refuses(const char *verdict)
{
	const char *sqlstate = verdict != NULL && *verdict == 'E' ? field_of(verdict, 'C') : "";
	uint64 term = term_served();
	static char text[PGR_FINDING_SIZE];

	/* PostgreSQL has one SQLSTATE for a missing privilege and for a file that cannot be opened for writing. */
	if (strcmp(sqlstate, "42501") == 0 && strcmp(field_of(verdict, 'F'), "md.c") == 0)
		sqlstate = "58030";
	if (is_the_servers_fault(sqlstate))
	{
		session.due_ms = 0;
		session.leaves = term != 0 && (session.passed_in == term || session.failed_before);
		session.lacks = strncmp(sqlstate, "53", 2) == 0;
		snprintf(text, sizeof(text), "it lets no new session in: %s", field_of(verdict, 'M'));
		return text;
	}
	/* A session that asks for a password has come as far as this trial can, and leaves nothing in the log. */
	if (verdict != NULL && *verdict != 'E')
	{
		session.refusals %= 2;
		session.has_passed = true;
		session.passed_in = term;
	}
	else if (verdict != NULL && strncmp(sqlstate, "57P", 3) != 0 && strcmp(sqlstate, "53300") != 0)
	{
		session.due_ms += pgr_clock_backoff(session.refusals, SESSION_EVERY_MS, PAUSE_LIMIT_MS);
		session.refusals++;
	}
	return NULL;
}

static const char *
try_session(int fd)
{
	char packet[512];
	char answer[8192 + 2] = "";
	size_t length = 0;
	const char *verdict = NULL;
	struct pollfd wait = {.fd = fd, .events = POLLIN};
	ssize_t n = send(fd, packet, session_request(packet, sizeof(packet)), MSG_NOSIGNAL);

	session.due_ms = pgr_now_ms() + SESSION_EVERY_MS;
	session.tried_in = term_served();
	while (n > 0 && verdict == NULL && poll(&wait, 1, ANSWER_WITHIN_MS) > 0)
	{
		n = recv(fd, answer + length, sizeof(answer) - 2 - length, MSG_DONTWAIT);
		length += Max(n, 0);
		verdict = verdict_in(answer, length);
	}
	if (verdict != NULL && *verdict == 'Z')
		(void) send(fd, "X\0\0\0\4", 5, MSG_NOSIGNAL);
	return what_refuses(verdict);
}

/* Returns the problem, or NULL. */
static const char *
ask(int fd)
{
	uint32 request[] = {pg_hton32(8), pg_hton32(NEGOTIATE_SSL_CODE)};
	struct pollfd wait = {.fd = fd, .events = POLLIN};
	char answer;

	if (send(fd, request, sizeof(request), MSG_NOSIGNAL) != sizeof(request))
		return NULL; /* it hung up: that is no silence */
	if (poll(&wait, 1, ANSWER_WITHIN_MS) <= 0)
		return pg_atomic_read_u32(&pgr_assistant->reloads_passphrase) != 0 ? SILENCE PASSPHRASE_HINT : SILENCE;
	if (recv(fd, &answer, 1, MSG_DONTWAIT) != 1)
		return NULL;
	/* An error message instead says that no process could be forked. */
	if (answer == 'E')
		return SILENCE;
	return answer == 'N' && (pgr_now_ms() >= session.due_ms || session.tried_in != term_served()) ? try_session(fd)
																								  : NULL;
}

static const char *
connect_and_ask(void)
{
	struct sockaddr_un address;
	socklen_t length;
	const char *wrong;
	int fd;

	if (!socket_address(&address, &length))
		return NULL;
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return errno == ENFILE ? SILENCE : NULL; /* nor can the postmaster have one */
	if (connect(fd, (struct sockaddr *) &address, length) == 0)
		wrong = ask(fd);
	else
		wrong = errno == EAGAIN ? SILENCE : NULL; /* nobody empties the queue */
	close(fd);
	return wrong;
}

/* Called by the process that tries the disks, between two rounds. */
void
pgr_sessions_probe(void)
{
	static int64 asked_ms = 0;
	static int64 wrong_since_ms = 0;
	static long long ran_ns = 0;
	long long ran_before_ns = ran_ns;
	int64 now = pgr_now_ms();
	const char *wrong;

	/* Each answer costs the server a process. */
	if (asked_ms != 0 && now - asked_ms < ASK_EVERY_MS && wrong_since_ms == 0)
		return;
	asked_ms = now;
	session.leaves = session.lacks = true;
	wrong = connect_and_ask();
	if (wrong != NULL)
		ran_ns = pgr_cpu_times_of(PostmasterPid).ran_ns;
	if (wrong == NULL)
		wrong_since_ms = 0;
	else if (wrong_since_ms == 0)
		wrong_since_ms = now;
	if (wrong == NULL || term_served() == 0)
		session.failed_before = wrong != NULL && now - wrong_since_ms >= 10 * (int64) pgr_election_timeout;
	if (wrong != NULL && now - wrong_since_ms < LASTS_MS)
		return;
	pgr_finding_set(PGR_FINDING_SESSIONS, wrong != NULL ? wrong : "");
	/* A postmaster that is stopped or stuck uses no CPU time. */
	pg_atomic_write_u32(&pgr_assistant->sessions_overloaded, wrong != NULL && session.lacks && ran_ns != ran_before_ns);
	pg_atomic_write_u32(&pgr_assistant->no_sessions, wrong != NULL && session.leaves);
}
