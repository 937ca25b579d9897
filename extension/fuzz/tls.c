/*
 * tls.c
 *		Fuzz target: what somebody on the way says once both proofs of version 2 have passed.
 *
 * Input: a byte of flags, a byte for the size of the pieces in which the bytes arrive, then the
 * stream.  He does not know the key, so he establishes no connection and adds no byte to one.
 */
#include "host.h"

#include <sys/socket.h>
#include <unistd.h>

#include "peers/internal.h"

#define WE_DIAL 1
#define CHANGES_FLIGHT 2 /* the stream is XORed onto a real handshake that has another key */
#define AFTER_HANDSHAKE 4

#define STREAM_MAX 65536

static int network;

/* False: the node has closed the connection. */
static bool
deliver(PgrConnection *c, const uint8 *bytes, size_t length, size_t piece)
{
	for (size_t at = 0; at < length; at += piece)
	{
		const char *problem = NULL;

		PROMISE(write(network, bytes + at, Min(piece, length - at)) > 0);
		if (!pgr_buffer_read(c))
			return false;
		if (!pgr_handshake_advance(c, &problem))
		{
			PROMISE(problem != NULL && problem[0] != '\0');
			return false;
		}
	}
	return !c->ended;
}

/* The other end takes what the node has sent, and answers. */
static int32
answer_of(PgrTls *other, uint8 *flight)
{
	ssize_t n = read(network, flight, STREAM_MAX);

	PROMISE(pgr_tls_give(other, flight, (int32) Max(n, 0)));
	(void) pgr_tls_shake_hands(other);
	return pgr_tls_take(other, flight, STREAM_MAX);
}

int
LLVMFuzzerTestOneInput(const uint8 *data, size_t size)
{
	static uint8 flight[STREAM_MAX];
	static const uint8 keys[2][PGR_MAC_SIZE] = {{0}, {1}};
	PgrConnection *c = &pgr_connections[0];
	const char *problem;
	PgrTls *other;
	bool after;
	int pair[2];
	size_t length = 0;

	if (size < 2 || size > STREAM_MAX)
		return 0;
	after = (data[0] & AFTER_HANDSHAKE) != 0;
	PROMISE(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair) == 0);
	network = pair[1];
	*c = (PgrConnection){
		.state = PGR_CONNECTION_SECURING, .fd = pair[0], .node = 1, .outgoing = !after && (data[0] & WE_DIAL) != 0};
	PROMISE(pgr_handshake_advance(c, &problem));
	other = pgr_tls_open(!c->outgoing, keys[!after]);

	for (int turn = 0; after && turn < 2; turn++)
		PROMISE(deliver(c, flight, answer_of(other, flight), 1024));
	memset(flight, 0, size);
	if (!after && (data[0] & CHANGES_FLIGHT) != 0)
		length = answer_of(other, flight);
	for (size_t i = 2; i < size; i++)
		flight[i - 2] ^= data[i];
	(void) deliver(c, flight, Max(length, size - 2), 1 + 4 * (size_t) data[1]);

	PROMISE((c->state == PGR_CONNECTION_ESTABLISHED) == after);
	PROMISE(!after || c->in_at == c->in_length);
	pgr_tls_free(other);
	pgr_connections_drop(c);
	close(network);
	return 0;
}
