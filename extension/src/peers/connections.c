/*
 * peers/connections.c
 *		Connections to the other nodes: dialling, reading, queues, time limits.
 */
#include "postgres.h"

#include <netdb.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "base/text.h"
#include "peers/frame.h"
#include "peers/internal.h"
#include "state/findings.h"

#define COMPLAIN_MIN_MS 10000
#define COMPLAIN_MAX_MS 600000

static PgrConnection *frame_in_use = NULL; /* the connection of the frame that was taken last */
static int next_connection = 0;			   /* its frame is taken next */

/* Complaints about strangers share one limit. */
static PgrPeer strangers;

/* The node that a finding names because it has another secret or version; -1: none. */
static int refusing_node = -1;

/*
 * One line per node, and one for all strangers, every ten seconds at most, and
 * less and less often while nothing changes: whoever knocks, or stays away,
 * cannot fill the server log.
 */
static void
complain(const PgrConnection *c, int64 now, const char *what)
{
	PgrPeer *limit = c->outgoing ? &pgr_peers[c->node] : &strangers;
	char host[64] = "unknown address";
	char port[16] = "";
	char more[64] = "";

	if (limit->complain_every_ms == 0 || now - limit->complained_ms > 2 * (int64) limit->complain_every_ms)
		limit->complain_every_ms = COMPLAIN_MIN_MS;
	if (limit->complained_ms != 0 && now - limit->complained_ms < limit->complain_every_ms)
	{
		limit->complaints++;
		return;
	}
	(void) getnameinfo((const struct sockaddr *) &c->remote.address, c->remote.length, host, sizeof(host), port,
					   sizeof(port), NI_NUMERICHOST | NI_NUMERICSERV);
	if (limit->complaints > 0)
		snprintf(more, sizeof(more), " (%d more since the last such line)", limit->complaints);
	if (limit->complained_ms != 0)
		limit->complain_every_ms = Min(2 * limit->complain_every_ms, COMPLAIN_MAX_MS);
	limit->complained_ms = now;
	limit->complaints = 0;
	if (c->outgoing)
		ereport(LOG, (errmsg("pg_replica cannot talk to node \"%s\" at %s port %s: %s%s",
							 pgr_config.nodes[c->node].name, host, port, what, more)));
	else
		ereport(LOG, (errmsg("pg_replica closed a connection from %s port %s: %s%s", host, port, what, more)));
}

/* A refusal is shown until that node can be talked to, or is gone. */
static void
forget_refusal(int node)
{
	if (node != refusing_node)
		return;
	pgr_finding_set(PGR_FINDING_SECRET, "");
	pgr_finding_set(PGR_FINDING_VERSION, "");
	pgr_finding_set(PGR_FINDING_IS_TWIN, "");
	refusing_node = -1;
}

static void
note_refusal(int node, PgrFinding which, const char *text)
{
	refusing_node = node;
	pgr_finding_set(which, text);
}

/* The connection ended by itself: tell the core, and look what is left. */
static void
lose(PgrConnection *c, int64 now)
{
	bool was_established = c->state == PGR_CONNECTION_ESTABLISHED;
	bool outgoing = c->outgoing;
	int node = c->node;

	if (c->state == PGR_CONNECTION_DIALLING)
		forget_refusal(node);
	pgr_connections_drop(c);
	if (outgoing)
	{
		PgrPeer *peer = &pgr_peers[node];

		peer->dial_at_ms = now + peer->retry_ms;
		peer->retry_ms = Min(peer->retry_ms * 2, PGR_NET_RETRY_MAX_MS);
		peer->next_address = was_established ? 0 : peer->next_address + 1;
		if (was_established)
			pgr_connections_report(PGR_NET_LOST, node, 0);
		else
			pgr_addresses_resolve_soon();
	}
	if (was_established && node >= 0)
		pgr_probe_begin(node, now);
}

bool
pgr_connections_send(int node, const uint8 *payload, int32 length)
{
	PgrConnection *c = &pgr_connections[node];

	if (c->state != PGR_CONNECTION_ESTABLISHED || c->ended || c->out_length - c->out_at > PGR_NET_QUEUE_MAX ||
		length < 1 || length > PGR_FRAME_PAYLOAD_MAX)
		return false;
	if (!pgr_buffer_room(c, PGR_FRAME_SIZE(length)) ||
		!pgr_frame_encode(c->out + c->out_length, c->key, c->sequence, payload, length))
		return false;
	c->sequence++;
	/* The frame lies behind the queue, and its records take its place. */
	c->ended = !pgr_tls_encrypt(c->tls, c->out + c->out_length, PGR_FRAME_SIZE(length));
	return !c->ended && pgr_buffer_queue_records(c);
}

void
pgr_connections_flush_all(void)
{
	for (int node = 0; node < pgr_config.n_nodes; node++)
		if (pgr_connections[node].out_at < pgr_connections[node].out_length)
			pgr_buffer_flush(&pgr_connections[node]);
}

void
pgr_connections_set_addresses(int node, const PgrAddress *addresses, int n)
{
	PgrPeer *peer = &pgr_peers[node];

	n = Min(n, PGR_ADDRESSES_PER_NODE);
	memcpy(peer->addresses, addresses, n * sizeof(PgrAddress));
	peer->n_addresses = n;
}

/* connect() has ended with this errno, or with 0. */
static void
dialled(PgrConnection *c, int error, int64 now)
{
	if (error != 0)
	{
		complain(c, now, strerror(error));
		lose(c, now);
		return;
	}
	pgr_peers[c->node].reached = c->remote;
	c->deadline_ms = now + PGR_NET_HANDSHAKE_MS;
	if (!pgr_handshake_begin(c))
		lose(c, now);
}

static void
dial(int node, int64 now)
{
	PgrPeer *peer = &pgr_peers[node];
	PgrConnection *c = &pgr_connections[node];
	int error;

	if (c->state != PGR_CONNECTION_UNUSED || peer->n_addresses == 0 || now < peer->dial_at_ms)
		return;
	c->remote = peer->addresses[peer->next_address % peer->n_addresses];
	pgr_socket_with_port(&c->remote, pgr_config.nodes[node].raft_port);
	error = pgr_socket_connect(&c->remote, &c->fd);
	if (c->fd < 0)
	{
		peer->dial_at_ms = now + PGR_NET_RETRY_MAX_MS;
		return;
	}
	pgr_socket_set_options(c->fd);
	c->outgoing = true;
	c->node = node;
	c->state = PGR_CONNECTION_DIALLING;
	c->since_ms = now;
	c->deadline_ms = now + PGR_NET_DIAL_MS;
	if (error != EINPROGRESS)
		dialled(c, error, now);
}

void
pgr_connections_tick(int64 now)
{
	pgr_listen_tick(now);
	pgr_probe_tick(now);
	for (int i = 0; i < pgr_connections_used; i++)
	{
		PgrConnection *c = &pgr_connections[i];

		if (c->state == PGR_CONNECTION_UNUSED || c->state == PGR_CONNECTION_ESTABLISHED)
			continue;
		if (!c->ended && now < c->deadline_ms)
			continue;
		if (c->outgoing && !c->ended)
			complain(c, now, "no answer in time");
		lose(c, now);
	}
	for (int node = 0; node < pgr_config.n_nodes; node++)
		if (node != pgr_config.self)
			dial(node, now);
}

int64
pgr_connections_next_tick(void)
{
	int64 next = Min(pgr_listen_next_tick(), pgr_probe_next_tick());

	for (int i = 0; i < pgr_connections_used; i++)
	{
		const PgrConnection *c = &pgr_connections[i];

		if (c->ended)
			return 0;
		if (c->state != PGR_CONNECTION_UNUSED && c->state != PGR_CONNECTION_ESTABLISHED)
			next = Min(next, c->deadline_ms);
		if (i < pgr_config.n_nodes && i != pgr_config.self && c->state == PGR_CONNECTION_UNUSED &&
			pgr_peers[i].n_addresses > 0)
			next = Min(next, pgr_peers[i].dial_at_ms);
	}
	return next;
}

/* Is there a whole frame in the buffer (or something that can never be one)? */
static bool
holds_frame(const PgrConnection *c)
{
	const uint8 *at = c->in + c->in_at;
	int32 available = c->in_length - c->in_at;

	if (available < PGR_FRAME_HEAD)
		return false;
	return pgr_frame_size(at) < 0 || available >= pgr_frame_size(at);
}

int
pgr_connections_poll_set(struct pollfd *fds, int max, bool patient, int leader)
{
	int n = pgr_listen_poll_set(fds, max);

	n += pgr_probe_poll_set(fds + n, max - n);
	for (int i = 0; i < pgr_connections_used && n < max; i++)
	{
		const PgrConnection *c = &pgr_connections[i];

		if (c->state == PGR_CONNECTION_UNUSED || c->ended)
			continue;
		fds[n] = (struct pollfd){.fd = c->fd};
		if (c->state == PGR_CONNECTION_DIALLING)
			fds[n].events = POLLOUT;
		else if (patient && c->state == PGR_CONNECTION_ESTABLISHED && !c->outgoing && c->node != leader)
			fds[n].events = POLLRDHUP;
		else
		{
			if (c->state != PGR_CONNECTION_ESTABLISHED || !holds_frame(c))
				fds[n].events |= POLLIN;
			if (c->out_at < c->out_length)
				fds[n].events |= POLLOUT;
		}
		n++;
	}
	return n;
}

static void
on_readable(PgrConnection *c, int64 now)
{
	PgrConnectionState before = c->state;
	const char *problem = "";

	if (!pgr_buffer_read(c))
		complain(c, now, pgr_tls_problem());
	if (before == PGR_CONNECTION_ESTABLISHED)
	{
		/* On the connection we dialled only we speak. */
		if (c->outgoing && c->in_length > 0)
			c->ended = true;
		return;
	}
	if (!pgr_handshake_advance(c, &problem))
	{
		complain(c, now, problem);
		if (c->outgoing && (c->version == PGR_NET_NO_VERSION || c->is_twin))
			note_refusal(c->node, c->is_twin ? PGR_FINDING_IS_TWIN : PGR_FINDING_VERSION,
						 pgr_sprintf("node \"%s\": %s", pgr_config.nodes[c->node].name, problem));
		lose(c, now);
		return;
	}
	if (c->state == PGR_CONNECTION_ESTABLISHED && c->outgoing)
	{
		forget_refusal(c->node);
		pgr_peers[c->node].retry_ms = PGR_NET_RETRY_MIN_MS;
		pgr_peers[c->node].complain_every_ms = 0;
		pgr_probe_cancel(c->node);
		pgr_addresses_reached(c->node, &c->remote);
		ereport(DEBUG1, (errmsg_internal("pg_replica speaks version %u of the protocol with node \"%s\"", c->version,
										 pgr_config.nodes[c->node].name)));
		pgr_connections_report(PGR_NET_CONNECTED, c->node, 0);
	}
	else if (c->ended && c->state == PGR_CONNECTION_SECURING)
		complain(c, now, "the connection ended during the TLS handshake");
	else if (c->ended && before == PGR_CONNECTION_PROVED)
	{
		pgr_peers[c->node].former_secret = !c->former_secret && pgr_auth_has_former();
		if (pgr_peers[c->node].former_secret)
			return;
		note_refusal(c->node, PGR_FINDING_SECRET,
					 pgr_sprintf("node \"%s\" does not accept this node's secret%s", pgr_config.nodes[c->node].name,
								 pgr_auth_invisible_part()));
		complain(c, now,
				 "it closed the connection instead of accepting our proof; do both nodes have the same secret?");
	}
}

static void
handle_connection(PgrConnection *c, short revents, int64 now)
{
	if (c->state == PGR_CONNECTION_DIALLING)
	{
		dialled(c, pgr_socket_error(c->fd), now);
		return;
	}
	if ((revents & POLLOUT) != 0)
		pgr_buffer_flush(c);
	if ((revents & (POLLIN | POLLRDHUP | POLLHUP | POLLERR)) != 0)
		on_readable(c, now);
}

/* The frame taken last has been used: its place may be used again. */
static void
give_back(void)
{
	if (frame_in_use != NULL)
		frame_in_use->in_at += frame_in_use->in_lent;
	frame_in_use = NULL;
}

void
pgr_connections_handle(const struct pollfd *fds, int n, int64 now)
{
	give_back();
	for (int i = 0; i < n; i++)
	{
		/* poll() was not asked whether a connection that can wait has data, so it is read in any case. */
		short revents = fds[i].events == POLLRDHUP ? POLLIN : fds[i].revents;

		if (revents == 0 || pgr_listen_handle(&fds[i], now) || pgr_probe_handle(&fds[i], now))
			continue;
		for (int k = 0; k < pgr_connections_used; k++)
		{
			PgrConnection *c = &pgr_connections[k];

			if (c->state != PGR_CONNECTION_UNUSED && c->fd == fds[i].fd)
			{
				handle_connection(c, revents, now);
				break;
			}
		}
	}
}

/* The next whole frame of one connection; a bad one ends the connection. */
static bool
take_frame(PgrConnection *c, PgrNetEvent *event)
{
	const char *problem;
	int32 size;

	if (c->state != PGR_CONNECTION_ESTABLISHED || c->outgoing)
		return false;
	switch (pgr_frame_decode(c->in + c->in_at, c->in_length - c->in_at, c->key, c->sequence, &size, &event->payload,
							 &event->length, &problem))
	{
		case PGR_FRAME_COMPLETE:
			event->kind = PGR_NET_MESSAGE;
			strlcpy(event->name, pgr_handshake_name(c), sizeof(event->name));
			c->sequence++;
			c->heard_ms = pgr_now_ms();
			frame_in_use = c;
			c->in_lent = size;
			return true;
		case PGR_FRAME_BAD:
			complain(c, pgr_now_ms(), problem);
			c->ended = true;
			c->in_at = c->in_length;
			return false;
		case PGR_FRAME_INCOMPLETE:
			break;
	}
	return false;
}

bool
pgr_connections_next(PgrNetEvent *event)
{
	give_back();
	if (pgr_connections_take_report(event))
		return true;
	for (int i = 0; i < pgr_connections_used; i++)
	{
		PgrConnection *c = &pgr_connections[next_connection % pgr_connections_used];

		next_connection = (next_connection + 1) % pgr_connections_used;
		if (take_frame(c, event))
			return true;
		/* The frames that arrived before the end are taken first. */
		if (c->state != PGR_CONNECTION_UNUSED && c->ended)
			lose(c, pgr_now_ms());
	}
	return pgr_connections_take_report(event);
}

void
pgr_connections_close(void)
{
	pgr_listen_close();
	for (int i = 0; i < PGR_MAX_NODES; i++)
		pgr_probe_cancel(i);
	for (int i = 0; i < PGR_NET_CONNECTIONS; i++)
		pgr_connections_drop(&pgr_connections[i]);
}
