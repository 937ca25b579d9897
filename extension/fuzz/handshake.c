/*
 * handshake.c
 *		Fuzz target: what a stranger says to our port, and what answers when we dial.
 *
 * Input: a byte whose lowest bit says who dialled and whose next bit refuses version 1, then the stream.
 * Nobody here knows the secret, so no connection may ever be established.
 */
#include "host.h"

#include "settings/settings.h"
#include "peers/internal.h"

PgrConnection pgr_connections[PGR_NET_CONNECTIONS];
int pgr_connections_used = 0;
PgrPeer pgr_peers[PGR_MAX_NODES];
int64 pgr_connections_start_number = 7;

static int64 queued;

void
pgr_connections_drop(PgrConnection *c)
{
	PROMISE(false);
}

bool
pgr_buffer_queue(PgrConnection *c, const uint8 *bytes, int32 length)
{
	uint8 *copy = exact_copy(bytes, length);

	queued += length;
	free(copy);
	return true;
}

/* TLS has a target of its own, tls.c.  A stranger never gets so far. */
bool
pgr_buffer_queue_records(PgrConnection *c)
{
	abort();
}

bool
pgr_buffer_decrypt(PgrConnection *c)
{
	abort();
}

void
pgr_buffer_flush(PgrConnection *c)
{
}

int
LLVMFuzzerTestOneInput(const uint8 *data, size_t size)
{
	PgrConnection *c = &pgr_connections[PGR_MAX_NODES];
	const char *problem = NULL;

	if (size < 1)
		return 0;
	memset(pgr_connections, 0, sizeof(pgr_connections));
	c->outgoing = data[0] & 1;
	pgr_handshake_versions.oldest = (data[0] & 2) != 0 ? 2 : 1;
	c->node = c->outgoing ? 1 : -1;
	c->state = PGR_CONNECTION_ACCEPTED;
	if (c->outgoing)
		PROMISE(pgr_handshake_begin(c));
	c->in_length = (int32) size - 1;
	c->in = exact_copy(data + 1, size - 1);
	queued = 0;

	if (!pgr_handshake_advance(c, &problem))
		PROMISE(problem != NULL && problem[0] != '\0');
	PROMISE(c->state != PGR_CONNECTION_ESTABLISHED && c->state != PGR_CONNECTION_SECURING && c->tls == NULL);
	PROMISE(c->node >= -1 && c->node < pgr_config.n_nodes && c->node != pgr_config.self);
	PROMISE(c->in_at <= c->in_length);
	PROMISE(queued <= PGR_NET_CHALLENGE_SIZE);
	free(c->in);
	return 0;
}
