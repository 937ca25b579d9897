/*
 * session_test.c
 *		Which answers to a new session say that another server would do better.
 *
 * A plain program: it has assistant/probes/session_probe.c inside, plays the server to it,
 * and needs none.  See run.sh beside it.
 */
#include "../src/assistant/probes/session_probe.c"

#include "check.h"

/* Stand-ins for the rest of the host. */
static PgrFenceShared fence;
PgrFenceShared *pgr_fence = &fence;
char *pgr_replication_user = "replicator";
static bool is_primary = true;

bool
pgr_fence_is_open(void)
{
	return is_primary;
}

#define WELCOME "R\0\0\0\10\0\0\0\0S\0\0\0\10a\0b\0Z\0\0\0\5I"
#define PASSWORD "R\0\0\0\27\0\0\0\12SCRAM-SHA-256\0\0"
#define REFUSAL(sqlstate) "N\0\0\0\10a\0b\0E\0\0\0\30SFATAL\0C" sqlstate "\0Mwhy\0\0"

/* The problem that is found with a server that gives this answer; empty if there is none. */
#define AFTER(answer) after(answer, sizeof(answer) - 1)

static const char *
after(const char *answer, size_t length)
{
	int ends[2];
	const char *wrong;

	session.leaves = true;
	if (socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0 || write(ends[1], answer, length) != (ssize_t) length)
		abort();
	wrong = try_session(ends[0]);
	close(ends[0]);
	close(ends[1]);
	return wrong != NULL ? wrong : "";
}

int
main(void)
{
	char packet[512];

	pg_atomic_write_u64(&fence.term, 7);
	CHECK_OR_SAY(AFTER(REFUSAL("XX000"))[0] == '\0' && session.refusals == 1, " of who keeps this user out");
	CHECK_OR_SAY(strstr(AFTER(REFUSAL("58P01")), "no new session in: why") != NULL, " of a file that is missing");
	CHECK_OR_SAY(!session.leaves, ", though nobody got in since it is the primary");
	session.refusals = 0;
	CHECK_OR_SAY(AFTER(WELCOME)[0] == '\0', " when all is well");
	CHECK_OR_SAY(AFTER(REFUSAL("XX000"))[0] != '\0', " of who was let in before");
	CHECK_OR_SAY(AFTER(REFUSAL("XX001"))[0] != '\0' && session.leaves, " of a damaged catalog");
	CHECK_OR_SAY(session.due_ms == 0, ": it is tried again at once");
	CHECK_OR_SAY(AFTER("E\0\0\0\36SFATAL\0C42501\0Mwhy\0Fmd.c\0\0")[0] != '\0', " of a read-only file system");
	is_primary = false;
	CHECK_OR_SAY(AFTER(REFUSAL("53200"))[0] != '\0' && !session.leaves, " of a standby");

	/* These are the client's own. */
	CHECK_OR_SAY(AFTER(REFUSAL("53300"))[0] == '\0' && AFTER(REFUSAL("57P03"))[0] == '\0' && session.refusals == 0,
				 " of too many connections, or at a start");
	(void) session_request(packet, sizeof(packet));
	CHECK_OR_SAY(strcmp(packet + 8 + 5, getpwuid(geteuid())->pw_name) == 0, ": %s", packet + 8 + 5);
	CHECK_OR_SAY(AFTER(REFUSAL("28000"))[0] == '\0' && session.due_ms > pgr_now_ms() + SESSION_EVERY_MS,
				 " of its user");
	(void) session_request(packet, sizeof(packet));
	CHECK_OR_SAY(strcmp(packet + 8 + 5, "replicator") == 0, ": %s", packet + 8 + 5);

	/* A server that wants a password is tried as often as any other, and hands over when its sessions fail. */
	is_primary = true;
	pg_atomic_write_u64(&fence.term, 8);
	CHECK_OR_SAY(AFTER(PASSWORD)[0] == '\0' && session.due_ms <= pgr_now_ms() + SESSION_EVERY_MS, " of a password");
	CHECK_OR_SAY(AFTER(REFUSAL("58P01"))[0] != '\0' && session.leaves, " of a file that is missing since");
	return verdict("session_test");
}
