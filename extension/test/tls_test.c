/*
 * tls_test.c
 *		Version 2 of the protocol: two nodes talk through TLS, and somebody on the way
 *		reads nothing, changes nothing and talks nobody down.
 *
 * A plain program: it plays both nodes and the network between them, and needs no server.
 * See run.sh beside it.
 */
#include "postgres.h"

#include <openssl/ssl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "check.h"
#define GOLDEN_RELEASE "1.7.0"
#include "golden.h"
#include "peers/frame.h"
#include "peers/internal.h"

#define PLANTED "zone of the planted node"

/* So that the proofs are the same each time.  OpenSSL has random numbers of its own. */
bool
pg_strong_random(void *out, size_t length)
{
	memset(out, 0xa5, length);
	return true;
}

/* One node, and all that it has sent.  The network has passed on the first "passed" bytes. */
typedef struct Side
{
	PgrConnection *c;
	int self;
	PgrNetVersions versions;
	int network;
	uint8 sent[4 * PGR_FRAME_PAYLOAD_MAX];
	int length;
	int passed;
	char complaint[256];
} Side;

/* What this release speaks, and release 1.8.0 without pg_replica.raft_tls and with it. */
static PgrNetVersions present;
static const PgrNetVersions clear = {1, 1}, former = {1, 2};

static Side dialler, listener;
static const char *directory;

#define CHECK(condition) CHECK_OR_SAY(condition, " (\"%s\", \"%s\")", dialler.complaint, listener.complaint)

static void
become(const Side *side)
{
	pgr_config.self = side->self;
	pgr_handshake_versions = side->versions;
}

static void
plug_in(Side *side, PgrConnection *c, int self, PgrNetVersions versions)
{
	int pair[2];

	if (side->c != NULL)
	{
		pgr_connections_drop(side->c);
		close(side->network);
	}
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair) != 0)
		abort();
	*side = (Side){.c = c, .self = self, .versions = versions, .network = pair[1]};
	*c = (PgrConnection){.state = PGR_CONNECTION_ACCEPTED, .fd = pair[0], .outgoing = self == 0, .node = -1};
}

static void
record(Side *side)
{
	ssize_t n;

	do
	{
		pgr_buffer_flush(side->c);
		n = read(side->network, side->sent + side->length, sizeof(side->sent) - side->length);
		side->length += Max(n, 0);
	} while (n > 0);
}

/* The node reads once, as after poll(). */
static void
arrive(Side *to, const uint8 *bytes, int length)
{
	const char *problem = "";

	become(to);
	if (write(to->network, bytes, length) != length)
		abort();
	if (!pgr_buffer_read(to->c))
		problem = pgr_tls_problem();
	else if (to->complaint[0] == '\0')
		(void) pgr_handshake_advance(to->c, &problem);
	if (problem != NULL && problem[0] != '\0')
		strlcpy(to->complaint, problem, sizeof(to->complaint));
}

static void
pass_in_pieces(Side *from, Side *to, int piece)
{
	record(from);
	while (from->passed < from->length)
	{
		int n = Min(piece, from->length - from->passed);

		arrive(to, from->sent + from->passed, n);
		from->passed += n;
	}
}

static void
pass(Side *from, Side *to)
{
	pass_in_pieces(from, to, 1024);
}

/* The dialler has said hello. */
static void
call(PgrNetVersions dialler_offers, PgrNetVersions listener_offers)
{
	plug_in(&dialler, &pgr_connections[1], 0, dialler_offers);
	plug_in(&listener, &pgr_connections[PGR_MAX_NODES], 1, listener_offers);
	pgr_connections_used = PGR_MAX_NODES + 1;
	dialler.c->node = 1;
	become(&dialler);
	(void) pgr_handshake_begin(dialler.c);
	record(&dialler);
}

static void
round_trips(int n, int piece)
{
	for (int i = 0; i < n; i++)
	{
		pass_in_pieces(&dialler, &listener, piece);
		pass_in_pieces(&listener, &dialler, piece);
	}
}

static void
meet(PgrNetVersions dialler_offers, PgrNetVersions listener_offers)
{
	call(dialler_offers, listener_offers);
	round_trips(4, 1024);
}

static bool
is_established(const Side *side)
{
	return side->c->state == PGR_CONNECTION_ESTABLISHED && !side->c->ended;
}

static bool
say(const char *text)
{
	return pgr_connections_send(1, (const uint8 *) text, (int32) strlen(text));
}

/* Takes the listener's next frame, without reading from its socket. */
static bool
hears_bytes(const void *wanted, int32 wanted_length)
{
	PgrConnection *c = listener.c;
	const uint8 *payload;
	const char *problem;
	int32 size, length;

	if (pgr_frame_decode(c->in + c->in_at, c->in_length - c->in_at, c->key, c->sequence, &size, &payload, &length,
						 &problem) != PGR_FRAME_COMPLETE)
		return false;
	c->in_at += size;
	c->sequence++;
	return length == wanted_length && memcmp(payload, wanted, length) == 0;
}

static bool
hears(const char *text)
{
	return hears_bytes(text, (int32) strlen(text));
}

static void
test_versions(PgrNetVersions dialler_offers, PgrNetVersions listener_offers)
{
	meet(dialler_offers, listener_offers);
	CHECK(is_established(&dialler) && is_established(&listener));
	CHECK(dialler.c->version == 2 && listener.c->version == 2);
	CHECK(say(PLANTED));
	pass(&dialler, &listener);
	CHECK(hears(PLANTED));
	CHECK(memmem(dialler.sent, dialler.length, PLANTED, strlen(PLANTED)) == NULL);
}

static void
test_clear_node_is_refused(void)
{
	meet(present, clear);
	CHECK(!is_established(&dialler) && !say(PLANTED) && strstr(dialler.complaint, "pg_replica there") != NULL);
	meet(clear, present);
	CHECK(!is_established(&listener) && strstr(listener.complaint, "pg_replica there") != NULL);
}

/* A dialler ends a connection on which the listener speaks, and a session ticket would be such a word. */
static void
test_listener_stays_silent(void)
{
	int before;

	call(present, present);
	round_trips(3, 1024);
	CHECK(is_established(&dialler) && listener.c->state == PGR_CONNECTION_SECURING);
	before = listener.length;
	/* The first frames come in one piece with the end of the handshake, and nothing comes to wake the listener again.
	 */
	CHECK(say("first") && say("second"));
	pass(&dialler, &listener);
	CHECK(hears("first") && hears("second"));
	record(&listener);
	CHECK(listener.length == before);
}

static void
test_pieces_and_sizes(void)
{
	static uint8 large[PGR_FRAME_PAYLOAD_MAX];
	int heard = 0;

	call(present, present);
	round_trips(4, 1);
	CHECK(is_established(&dialler) && is_established(&listener));
	for (int i = 0; i < 100; i++)
		CHECK(say(PLANTED));
	pass_in_pieces(&dialler, &listener, PGR_TLS_RECORD_MAX);
	while (hears(PLANTED))
		heard++;
	CHECK(heard == 100);

	/* The largest frame fits behind a queue that is just not full, and nothing fits behind that. */
	for (size_t i = 0; i < sizeof(large); i++)
		large[i] = (uint8) (i % 251);
	CHECK(pgr_connections_send(1, large, PGR_NET_QUEUE_MAX - 500));
	CHECK(pgr_connections_send(1, large, sizeof(large)));
	CHECK(!say("too much") && is_established(&dialler));
	record(&dialler);
	for (heard = 0; dialler.passed < dialler.length;)
	{
		int n = Min(PGR_TLS_RECORD_MAX, dialler.length - dialler.passed);

		arrive(&listener, dialler.sent + dialler.passed, n);
		dialler.passed += n;
		heard += hears_bytes(large, heard == 0 ? PGR_NET_QUEUE_MAX - 500 : (int32) sizeof(large));
	}
	CHECK(heard == 2 && is_established(&listener));
}

static void
test_changed_record(void)
{
	meet(present, present);
	CHECK(say(PLANTED));
	record(&dialler);
	dialler.sent[dialler.length - 20] ^= 1;
	pass(&dialler, &listener);
	CHECK(!hears(PLANTED) && listener.c->ended && strstr(listener.complaint, "TLS failed") != NULL);
}

/* Whatever is changed on the way, two nodes that offer TLS do not talk without it. */
static void
test_nobody_is_talked_down(void)
{
	/* the newest version in the hello */
	call(former, present);
	dialler.sent[5] = 1;
	round_trips(4, 1024);
	CHECK(!is_established(&dialler) && !is_established(&listener));

	/* the chosen version in the challenge */
	call(former, present);
	pass(&dialler, &listener);
	record(&listener);
	listener.sent[5] = 1;
	round_trips(4, 1024);
	CHECK(!is_established(&dialler) && !is_established(&listener) && dialler.c->version == 1);
	CHECK(listener.c->tls == NULL && strstr(listener.complaint, "secret") != NULL);

	/* the handshake of TLS itself */
	call(present, present);
	round_trips(2, 1024);
	record(&dialler);
	dialler.sent[dialler.length - 1] ^= 1;
	round_trips(2, 1024);
	CHECK(!is_established(&dialler) && !is_established(&listener));
	CHECK(strstr(dialler.complaint, "TLS failed") != NULL && strstr(listener.complaint, "TLS failed") != NULL);
}

/* ---- another program at the other end, which knows nothing of peers/tls.c ---- */

static uint8 kept_key[PGR_MAC_SIZE];

static int
offer_kept_key(SSL *ssl, const EVP_MD *digest, const unsigned char **identity, size_t *length, SSL_SESSION **session)
{
	*identity = (const unsigned char *) "pg_replica";
	*length = 10;
	*session = SSL_SESSION_new();
	return SSL_SESSION_set1_master_key(*session, kept_key, sizeof(kept_key)) &&
		   SSL_SESSION_set_cipher(*session, SSL_CIPHER_find(ssl, (const unsigned char *) "\x13\x02")) &&
		   SSL_SESSION_set_protocol_version(*session, TLS1_3_VERSION);
}

/* Its handshake with one of our nodes, from where both proofs have passed. */
static SSL *
shake_hands_with(Side *side, SSL_CTX *context)
{
	SSL *ssl = SSL_new(context);
	uint8 bytes[1024];
	int n;

	SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
	if (side == &listener)
		SSL_set_connect_state(ssl);
	else
		SSL_set_accept_state(ssl);
	for (int turn = 0; turn < 3; turn++)
	{
		record(side);
		BIO_write(SSL_get_rbio(ssl), side->sent + side->passed, side->length - side->passed);
		side->passed = side->length;
		(void) SSL_do_handshake(ssl);
		while ((n = BIO_read(SSL_get_wbio(ssl), bytes, sizeof(bytes))) > 0)
			arrive(side, bytes, n);
	}
	return ssl;
}

static bool
is_kept(const char *name, const uint8 *bytes, size_t length)
{
	uint8 golden[1024];

	return golden_kept(name, bytes, length, golden, sizeof(golden)) == length && memcmp(golden, bytes, length) == 0;
}

/* All that a released version demands of the other end: the bytes before TLS, the key, the suite and the group. */
static void
test_golden(void)
{
	static const char label[] = "pg_replica tls 2";
	SSL_CTX *context = SSL_CTX_new(TLS_method());
	EVP_PKEY *exchanged = NULL;
	SSL *ssl;

	pgr_handshake_note = 0;
	call(former, present);
	round_trips(2, 1024);
	pgr_handshake_note = PGR_NOTE_NONE;
	CHECK(is_kept("handshake-dialler", dialler.sent, PGR_NET_HELLO_SIZE + PGR_MAC_SIZE));
	CHECK(is_kept("handshake-listener", listener.sent, listener.length));
	CHECK(is_kept("handshake-key", dialler.c->key, PGR_MAC_SIZE));
	CHECK(pgr_auth_session_mac(dialler.c->key, (const uint8 *) label, sizeof(label), (const uint8 *) "", 0, kept_key));
	CHECK(is_kept("handshake-tls-key", kept_key, sizeof(kept_key)));

	SSL_CTX_set_psk_use_session_callback(context, offer_kept_key);
	SSL_CTX_set1_groups_list(context, "P-256");
	ssl = shake_hands_with(&listener, context);
	CHECK(is_established(&listener) && SSL_session_reused(ssl) && SSL_version(ssl) == TLS1_3_VERSION);
	CHECK(strcmp(SSL_get_cipher_name(ssl), "TLS_AES_256_GCM_SHA384") == 0);
	CHECK(SSL_get_peer_tmp_key(ssl, &exchanged) && EVP_PKEY_bits(exchanged) == 256);

	call(former, present);
	round_trips(2, 1024);
	kept_key[0] ^= 1;
	(void) shake_hands_with(&listener, context);
	CHECK(!is_established(&listener));
}

/* Somebody on the way lets the proofs pass, and then answers the dialler with a certificate of his own. */
static void
test_certificate_is_no_key(void)
{
	SSL_CTX *context = SSL_CTX_new(TLS_method());
	char path[MAXPGPATH];

	snprintf(path, sizeof(path), "%s/tls.pem", directory);
	CHECK(SSL_CTX_use_certificate_file(context, path, SSL_FILETYPE_PEM) &&
		  SSL_CTX_use_PrivateKey_file(context, path, SSL_FILETYPE_PEM));
	call(present, present);
	round_trips(2, 1024);
	CHECK(SSL_is_init_finished(shake_hands_with(&dialler, context)));
	CHECK(!is_established(&dialler) && !say(PLANTED));
	CHECK(strstr(dialler.complaint, "key of this connection was not used") != NULL);
}

/* The last voter is a fork that goes on while its parent leaves, and closes the connections or not. */
static void
test_fork_goes_on(void)
{
	pid_t pid;

	meet(present, present);
	fflush(NULL);
	if ((pid = fork()) == 0)
	{
		pgr_connections_drop(dialler.c);
		exit(0);
	}
	CHECK(waitpid(pid, NULL, 0) == pid && say(PLANTED));
	pass(&dialler, &listener);
	CHECK(hears(PLANTED));
}

/* A node that connects anew is no longer heard on its old connection. */
static void
test_older_connection(void)
{
	PgrConnection *old = &pgr_connections[PGR_MAX_NODES + 1];

	meet(present, present);
	*old = *listener.c;
	*listener.c = (PgrConnection){.fd = -1};
	call(present, present);
	pgr_connections_used = PGR_MAX_NODES + 2;
	round_trips(4, 1024);
	CHECK(is_established(&listener) && old->state == PGR_CONNECTION_UNUSED);
}

/* Whether a process on a host with this line in its OpenSSL configuration can talk.  If not, it has to say why. */
static bool
talks_under_policy(const char *line)
{
	char path[MAXPGPATH];
	FILE *file;
	int status = 0;
	pid_t pid;

	snprintf(path, sizeof(path), "%s/openssl.cnf", directory);
	file = fopen(path, "w");
	fprintf(file, "openssl_conf = all\n[all]\nssl_conf = ssl\n[ssl]\nsystem_default = policy\n[policy]\n%s\n", line);
	fclose(file);
	fflush(NULL);
	if ((pid = fork()) == 0)
	{
		bool talks;

		setenv("OPENSSL_CONF", path, 1);
		meet(present, present);
		talks = is_established(&dialler);
		if (talks)
			test_listener_stays_silent();
		else
			CHECK(!say(PLANTED) && strstr(dialler.complaint, "TLS failed") != NULL);
		exit(failures > 0 ? 2 : talks);
	}
	CHECK(waitpid(pid, &status, 0) == pid && WIFEXITED(status) && WEXITSTATUS(status) < 2);
	return WEXITSTATUS(status) == 1;
}

/* First of all tests, because a process reads the configuration of OpenSSL only once. */
static void
test_policies(void)
{
	CHECK(talks_under_policy(""));
	CHECK(talks_under_policy("MaxProtocol = TLSv1.2"));
	CHECK(talks_under_policy("Ciphersuites = TLS_CHACHA20_POLY1305_SHA256"));
	CHECK(talks_under_policy("Groups = X448"));
	CHECK(talks_under_policy("NumTickets = 5"));
	CHECK(!talks_under_policy("Protocol = -TLSv1.3"));
}

int
main(int argc, char **argv)
{
	if (argc != 3)
		return 2;
	directory = argv[1];
	golden_folder = argv[2];
	pgr_auth_use("0123456789abcdef");
	pgr_connections_init(7);
	present = pgr_handshake_versions;
	test_policies();
	test_versions(present, present);
	test_versions(present, former);
	test_versions(former, present);
	test_clear_node_is_refused();
	test_golden();
	test_listener_stays_silent();
	test_pieces_and_sizes();
	test_changed_record();
	test_nobody_is_talked_down();
	test_certificate_is_no_key();
	test_fork_goes_on();
	test_older_connection();
	return verdict("tls_test");
}
