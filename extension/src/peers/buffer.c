/*
 * peers/buffer.c
 *		The bytes between a socket and its frames, in both directions.
 */
#include "postgres.h"

#include <sys/socket.h>

#include "peers/frame.h"
#include "peers/internal.h"

#define IN_MIN 1024
#define FRAME_MAX PGR_FRAME_SIZE(PGR_FRAME_PAYLOAD_MAX)

/* TLS adds some bytes to each record, and a host's OpenSSL may be configured to fill the last one up. */
#define OUT_MAX (PGR_NET_QUEUE_MAX + FRAME_MAX + 2 * PGR_TLS_RECORD_MAX)

/* Less than a frame, a record that had arrived in part, one read, and room for the call that finds no more. */
#define DECRYPTED_MAX (FRAME_MAX + 2 * PGR_TLS_RECORD_MAX + IN_MIN)

/* Makes room for "more" bytes behind the used part, at most "limit" in all. */
static bool
reserve(uint8 **buffer, int32 *capacity, int32 *at, int32 *length, int32 more, int32 limit)
{
	int32 used = *length - *at;
	int32 wanted = Max(*capacity, IN_MIN);
	uint8 *grown;

	if (*at > 0)
	{
		memmove(*buffer, *buffer + *at, used);
		*at = 0;
		*length = used;
	}
	if (*capacity - used >= more)
		return true;
	if (more > limit - used)
		return false;
	while (wanted - used < more)
		wanted *= 2;
	wanted = Min(wanted, limit);
	grown = realloc(*buffer, wanted);
	if (grown == NULL)
		return false;
	*buffer = grown;
	*capacity = wanted;
	return true;
}

void
pgr_buffer_flush(PgrConnection *c)
{
	while (c->out_at < c->out_length && !c->ended)
	{
		ssize_t n = send(c->fd, c->out + c->out_at, c->out_length - c->out_at, MSG_NOSIGNAL | MSG_DONTWAIT);

		if (n > 0)
			c->out_at += n;
		else if (n < 0 && errno == EINTR)
			continue;
		else if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK))
			return;
		else
			c->ended = true;
	}
	if (c->out_at == c->out_length)
		c->out_at = c->out_length = 0;
}

/* Room for one frame behind what is queued. */
bool
pgr_buffer_room(PgrConnection *c, int32 size)
{
	return reserve(&c->out, &c->out_capacity, &c->out_at, &c->out_length, size, OUT_MAX);
}

bool
pgr_buffer_queue(PgrConnection *c, const uint8 *bytes, int32 length)
{
	if (!pgr_buffer_room(c, length))
		return false;
	memcpy(c->out + c->out_length, bytes, length);
	c->out_length += length;
	pgr_buffer_flush(c);
	return true;
}

bool
pgr_buffer_queue_records(PgrConnection *c)
{
	while (pgr_buffer_room(c, IN_MIN / 2))
	{
		int32 n = pgr_tls_take(c->tls, c->out + c->out_length, c->out_capacity - c->out_length);

		if (n == 0)
			return true;
		c->out_length += n;
	}
	c->ended = true;
	return false;
}

/* Takes all whole records, because poll() does not see what OpenSSL holds. */
bool
pgr_buffer_decrypt(PgrConnection *c)
{
	int32 n = 0;

	while (n >= 0 && reserve(&c->in, &c->in_capacity, &c->in_at, &c->in_length, 1, DECRYPTED_MAX))
	{
		n = pgr_tls_decrypt(c->tls, c->in + c->in_length, c->in_capacity - c->in_length);
		if (n == 0)
			return true;
		c->in_length += Max(n, 0);
	}
	c->ended = true;
	return n >= 0;
}

/* Returns how many bytes have arrived. */
static int32
receive(PgrConnection *c, uint8 *bytes, int32 size)
{
	ssize_t n;

	do
		n = recv(c->fd, bytes, size, MSG_DONTWAIT);
	while (n < 0 && errno == EINTR);
	if (n == 0 || (n < 0 && errno != EAGAIN && errno != EWOULDBLOCK))
		c->ended = true;
	return (int32) Max(n, 0);
}

static bool
read_records(PgrConnection *c)
{
	uint8 records[PGR_TLS_RECORD_MAX];
	int32 n;

	/* So many bytes hold a whole frame, which the loop takes first. */
	if (c->in_length - c->in_at >= FRAME_MAX || (n = receive(c, records, sizeof(records))) == 0)
		return true;
	if (pgr_tls_give(c->tls, records, n))
		return pgr_buffer_decrypt(c);
	c->ended = true;
	return false;
}

bool
pgr_buffer_read(PgrConnection *c)
{
	int32 wanted = IN_MIN - (c->in_length - c->in_at);

	/* A dialler decrypts nothing: any byte after the handshake ends its connection. */
	if (c->state == PGR_CONNECTION_ESTABLISHED && !c->outgoing)
		return read_records(c);
	/* More memory is given only to whom we believe. */
	if (wanted <= 0 || !reserve(&c->in, &c->in_capacity, &c->in_at, &c->in_length, wanted, IN_MIN))
		c->ended = true;
	else
		c->in_length += receive(c, c->in + c->in_length, c->in_capacity - c->in_length);
	return true;
}
