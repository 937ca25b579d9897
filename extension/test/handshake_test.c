/*
 * handshake_test.c
 *		Two nodes of the same and of different releases meet: they agree on a
 *		version of the protocol, or both can say why they do not.
 *
 * A plain program: it links peers/handshake.c and peers/auth.c, plays both sides, and
 * needs no server.  See run.sh beside it.
 */
#include "postgres.h"

#include <sys/stat.h>

#include "check.h"
#include "golden.h"
#include "peers/internal.h"

/* Stand-ins for the rest of the host; those for the server are in fuzz/host.c. */
PgrConnection pgr_connections[PGR_NET_CONNECTIONS];
int pgr_connections_used = 0;
PgrPeer pgr_peers[PGR_MAX_NODES];
int64 pgr_connections_start_number = 7;

/* Counts the warnings about a node that comes back. */
static int warnings;
extern bool __real_errstart(int elevel, const char *domain);

bool
__wrap_errstart(int elevel, const char *domain)
{
	if (elevel == WARNING)
		warnings++;
	return __real_errstart(elevel, domain);
}

void
pgr_connections_drop(PgrConnection *c)
{
}

/* TLS has a test of its own, tls_test.c: here its handshake ends at once. */
PgrTls *
pgr_tls_open(bool dials, const uint8 key[PGR_MAC_SIZE])
{
	return (PgrTls *) key;
}

bool
pgr_tls_give(PgrTls *tls, const uint8 *bytes, int32 length)
{
	return true;
}

PgrTlsProgress
pgr_tls_shake_hands(PgrTls *tls)
{
	return PGR_TLS_READY;
}

const char *
pgr_tls_problem(void)
{
	return "";
}

bool
pgr_buffer_queue_records(PgrConnection *c)
{
	return false;
}

bool
pgr_buffer_decrypt(PgrConnection *c)
{
	return true;
}

void
pgr_buffer_flush(PgrConnection *c)
{
}

/* So that a handshake is the same each time. */
bool
pg_strong_random(void *out, size_t length)
{
	memset(out, 0xa5, length);
	return true;
}

/* The two ends of one connection, and what each side thinks in the end. */
static PgrConnection dialler;
static PgrConnection listener;
static uint8 received[2][1024];
static char complaint[2][512];

/* Where each side has its secret. */
static const char *secrets[2] = {"secret", "secret"};
static const char *directory;

static void
take_secret_of(int side)
{
	char path[MAXPGPATH];
	char problem[512];

	snprintf(path, sizeof(path), "%s/handshake.%s", directory, secrets[side]);
	if (!pgr_auth_load(path, problem, sizeof(problem)))
		abort();
}

bool
pgr_buffer_queue(PgrConnection *c, const uint8 *bytes, int32 length)
{
	PgrConnection *other = c == &dialler ? &listener : &dialler;

	memcpy(other->in + other->in_length, bytes, length);
	other->in_length += length;
	return true;
}

static void
advance(PgrConnection *c, PgrNetVersions versions, char *told)
{
	const char *problem = "";

	pgr_config.self = c == &dialler ? 0 : 1;
	take_secret_of(pgr_config.self);
	pgr_handshake_versions = versions;
	if (told[0] == '\0' && !pgr_handshake_advance(c, &problem))
		strlcpy(told, problem, sizeof(complaint[0]));
}

/* The dialler has said its first word. */
static void
call(PgrNetVersions dials)
{
	memset(&dialler, 0, sizeof(dialler));
	memset(&listener, 0, sizeof(listener));
	memset(complaint, 0, sizeof(complaint));
	dialler.in = received[0];
	listener.in = received[1];
	dialler.outgoing = true;
	dialler.node = 1;
	listener.node = -1;
	listener.state = PGR_CONNECTION_ACCEPTED;

	pgr_config.self = 0;
	pgr_handshake_versions = dials;
	(void) pgr_handshake_begin(&dialler);
}

static void
meet(PgrNetVersions dials, PgrNetVersions listens)
{
	call(dials);
	for (int turn = 0; turn < 2; turn++)
	{
		advance(&listener, listens, complaint[1]);
		advance(&dialler, dials, complaint[0]);
	}
}

#define CHECK(condition) CHECK_OR_SAY(condition, " (\"%s\", \"%s\")", complaint[0], complaint[1])

/* Every byte of a handshake that is not drawn by lot, as a released version sends it. */
static void
test_golden(void)
{
	uint8 golden[1024];
	int lengths[2] = {PGR_NET_CHALLENGE_SIZE + PGR_MAC_SIZE, PGR_NET_HELLO_SIZE + PGR_MAC_SIZE};

	pgr_handshake_note = 0;
	meet((PgrNetVersions){1, 1}, (PgrNetVersions){1, 1});
	pgr_handshake_note = PGR_NOTE_NONE;
	CHECK(dialler.in_length == lengths[0] && listener.in_length == lengths[1]);
	CHECK(golden_kept("handshake-listener", received[0], lengths[0], golden, sizeof(golden)) == lengths[0]);
	CHECK(memcmp(golden, received[0], lengths[0]) == 0);
	CHECK(golden_kept("handshake-dialler", received[1], lengths[1], golden, sizeof(golden)) == lengths[1]);
	CHECK(memcmp(golden, received[1], lengths[1]) == 0);
	CHECK(golden_kept("handshake-key", dialler.key, PGR_MAC_SIZE, golden, sizeof(golden)) == PGR_MAC_SIZE);
	CHECK(memcmp(golden, dialler.key, PGR_MAC_SIZE) == 0);
}

static void
agree(PgrNetVersions dials, PgrNetVersions listens, int version)
{
	meet(dials, listens);
	CHECK(dialler.state == PGR_CONNECTION_ESTABLISHED && listener.state == PGR_CONNECTION_ESTABLISHED);
	CHECK(dialler.version == version && listener.version == version);
	CHECK(memcmp(dialler.key, listener.key, PGR_MAC_SIZE) == 0);
}

static void
refuse(PgrNetVersions dials, PgrNetVersions listens, const char *by_dialler, const char *by_listener)
{
	meet(dials, listens);
	CHECK(dialler.state != PGR_CONNECTION_ESTABLISHED && listener.state != PGR_CONNECTION_ESTABLISHED);
	CHECK(dialler.version == PGR_NET_NO_VERSION && listener.version == PGR_NET_NO_VERSION);
	CHECK(strstr(complaint[0], by_dialler) != NULL);
	CHECK(strstr(complaint[1], by_listener) != NULL);
}

/* Nobody on the way can make two nodes speak an older version than they would. */
static void
test_changed_on_the_way(void)
{
	PgrNetVersions both = {1, 2};
	const char *problem = "";

	meet(both, both);
	CHECK(dialler.version == 2);

	call(both);
	listener.in[5] = 1; /* the newest that the dialler is said to speak */
	advance(&listener, both, complaint[1]);
	advance(&dialler, both, complaint[0]);
	pgr_config.self = 1;
	CHECK(!pgr_handshake_advance(&listener, &problem) && strstr(problem, "secret") != NULL);
}

/* "n9" calls "n2", whose list does not have it. */
static bool
takes_newcomer(void)
{
	PgrNetVersions any = {1, 1};

	call(any);
	listener.in[9] = dialler.transcript[9] = '9';
	for (int turn = 0; turn < 2; turn++)
	{
		advance(&listener, any, complaint[1]);
		advance(&dialler, any, complaint[0]);
	}
	CHECK(listener.node == -1);
	return listener.state == PGR_CONNECTION_ESTABLISHED && dialler.state == PGR_CONNECTION_ESTABLISHED;
}

/* P12: a node that is on no list is heard only by a member of a cluster, and only with the secret. */
static void
test_newcomer(void)
{
	secrets[0] = secrets[1] = "new";
	CHECK(!takes_newcomer());
	CHECK(strstr(complaint[1], "not another node of pg_replica.nodes") != NULL);
	pgr_handshake_welcomes_others = true;
	CHECK(takes_newcomer());
	CHECK(strcmp(pgr_handshake_name(&listener), "n9") == 0);
	secrets[0] = "old";
	CHECK(!takes_newcomer());
	pgr_handshake_welcomes_others = false;
}

/* Both sides call with a list; a node that runs has none, and its peers decide later. */
static bool
meet_with_lists(uint32 dials, uint32 listens)
{
	PgrNetVersions any = {1, 1};

	pgr_handshake_list = dials;
	call(any);
	pgr_handshake_list = listens;
	for (int turn = 0; turn < 2; turn++)
	{
		advance(&listener, any, complaint[1]);
		advance(&dialler, any, complaint[0]);
	}
	pgr_handshake_list = 0;
	return dialler.state == PGR_CONNECTION_ESTABLISHED && listener.state == PGR_CONNECTION_ESTABLISHED;
}

static void
test_lists(void)
{
	secrets[0] = secrets[1] = "new";
	CHECK(meet_with_lists(7, 7) && meet_with_lists(7, 0) && meet_with_lists(0, 7));
	CHECK(!meet_with_lists(8, 7));
	CHECK(strstr(complaint[0], "found() was called there with another list") != NULL);
	CHECK(strstr(complaint[1], "join() was called there with another list") != NULL);
}

/* B12: an older copy of a node knows less than the node did, and is not taken for it without a word. */
static void
test_older_copy(void)
{
	PgrNetVersions any = {1, 1};

	memset(pgr_peers, 0, sizeof(PgrPeer) * PGR_MAX_NODES);
	warnings = 0;
	meet(any, any);
	CHECK(warnings == 0 && pgr_peers[0].start_number == 7 && pgr_peers[1].start_number == 7);
	pgr_connections_start_number = 8;
	meet(any, any);
	CHECK(warnings == 0 && pgr_peers[1].start_number == 8);
	pgr_connections_start_number = 6;
	meet(any, any);
	CHECK(warnings == 2 && pgr_peers[1].start_number == 6);
	pgr_connections_start_number = 7;
	meet(any, any);
	CHECK(warnings == 2);
}

static void
write_secret(const char *name, const char *secret)
{
	char path[MAXPGPATH];
	FILE *file;

	snprintf(path, sizeof(path), "%s/handshake.%s", directory, name);
	file = fopen(path, "w");
	fputs(secret, file);
	fclose(file);
	chmod(path, 0600);
}

static bool
understand_each_other(const char *dials, const char *listens)
{
	secrets[0] = dials;
	secrets[1] = listens;
	meet((PgrNetVersions){1, 1}, (PgrNetVersions){1, 1});
	CHECK(dialler.state != PGR_CONNECTION_ESTABLISHED || memcmp(dialler.key, listener.key, PGR_MAC_SIZE) == 0);
	return dialler.state == PGR_CONNECTION_ESTABLISHED && listener.state == PGR_CONNECTION_ESTABLISHED;
}

/* A new secret comes to one node after the other, and then the former one goes. */
static void
test_exchanged_secrets(void)
{
	write_secret("old", "0123456789abcdef");
	write_secret("both", "a new and longer secret");
	write_secret("both.former", "0123456789abcdef");
	write_secret("new", "a new and longer secret");
	CHECK(!understand_each_other("old", "new"));
	CHECK(understand_each_other("old", "both"));
	CHECK(!understand_each_other("both", "old"));
	pgr_peers[1].former_secret = true; /* as peers/connections.c does when it is refused */
	CHECK(understand_each_other("both", "old"));
	CHECK(understand_each_other("both", "both"));
	CHECK(understand_each_other("new", "both"));
	pgr_peers[1].former_secret = false;
	CHECK(understand_each_other("both", "new"));
}

int
main(int argc, char **argv)
{
	if (argc != 3)
		return 2;
	directory = argv[1];
	golden_folder = argv[2];
	write_secret("secret", "0123456789abcdef\n");

	test_golden();
	agree((PgrNetVersions){1, 1}, (PgrNetVersions){1, 1}, 1);
	agree((PgrNetVersions){1, 2}, (PgrNetVersions){1, 1}, 1);
	agree((PgrNetVersions){1, 1}, (PgrNetVersions){1, 2}, 1);
	agree((PgrNetVersions){1, 3}, (PgrNetVersions){2, 4}, 3);
	agree((PgrNetVersions){300, 300}, (PgrNetVersions){1, 300}, 300);
	refuse(
		(PgrNetVersions){2, 2}, (PgrNetVersions){3, 4},
		"speaks version 3 of the protocol of pg_replica, this node 2 to 2; install a newer release of pg_replica here",
		"speaks version 2 of the protocol of pg_replica, this node 3 to 4; install a newer release of pg_replica "
		"there");
	refuse(
		(PgrNetVersions){3, 4}, (PgrNetVersions){1, 2},
		"speaks version 2 of the protocol of pg_replica, this node 3 to 4; install a newer release of pg_replica there",
		"speaks version 3 of the protocol of pg_replica, this node 1 to 2; install a newer release of pg_replica here");
	/* one that says what cannot be */
	refuse((PgrNetVersions){3, 2}, (PgrNetVersions){2, 2}, "install", "install");
	test_changed_on_the_way();
	test_older_copy();
	test_exchanged_secrets();
	test_newcomer();
	test_lists();
	return verdict("handshake_test");
}
