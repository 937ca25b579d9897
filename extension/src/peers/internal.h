/*
 * peers/internal.h
 *		Declarations that the parts of the network code share.
 */
#ifndef PGR_NET_INTERNAL_H
#define PGR_NET_INTERNAL_H

#include "peers/auth.h"
#include "peers/connections.h"
#include "peers/tls.h"
#include "settings/settings.h"

#define PGR_NET_INCOMING_MAX 48
#define PGR_NET_CONNECTIONS (PGR_MAX_NODES + PGR_NET_INCOMING_MAX)
/* An answer takes less than an election timeout, or nobody is ever elected; the handshake waits for two. */
#define PGR_NET_HANDSHAKE_MS Max(2000, 2 * pgr_election_timeout)
#define PGR_NET_DIAL_MS Max(1000, pgr_election_timeout)
#define PGR_NET_RETRY_MIN_MS 50
#define PGR_NET_RETRY_MAX_MS 1000

#define PGR_NET_HELLO_SIZE 176
#define PGR_NET_CHALLENGE_SIZE 48
#define PGR_NET_TRANSCRIPT_SIZE (PGR_NET_HELLO_SIZE + PGR_NET_CHALLENGE_SIZE)

typedef enum PgrConnectionState
{
	PGR_CONNECTION_UNUSED,
	PGR_CONNECTION_DIALLING,   /* connect() is under way */
	PGR_CONNECTION_GREETED,	   /* we said hello, and expect a challenge */
	PGR_CONNECTION_PROVED,	   /* we proved ourselves, and expect a proof */
	PGR_CONNECTION_ACCEPTED,   /* a stranger, who should say hello */
	PGR_CONNECTION_CHALLENGED, /* a stranger, who should prove himself */
	PGR_CONNECTION_SECURING,   /* both are proved, and the handshake of TLS is under way */
	PGR_CONNECTION_ESTABLISHED
} PgrConnectionState;

/* The versions of the protocol that a node speaks. A test gives two nodes different ones. */
typedef struct PgrNetVersions
{
	uint16 oldest;
	uint16 newest;
} PgrNetVersions;

#define PGR_NET_NO_VERSION (-1) /* none that both speak */

/* A byte of the challenge, with which found() tells join() its mode (install/reception.c). */
#define PGR_NOTE_NONE 1

typedef struct PgrConnection
{
	PgrConnectionState state;
	int fd;
	bool outgoing;
	bool ended; /* nothing more will arrive or leave */
	int node;	/* -1: a stranger, or on no list */
	int64 since_ms;
	int64 deadline_ms; /* of the handshake */
	int64 heard_ms;	   /* its last frame */
	PgrAddress remote;
	int version;		/* of what follows the challenge */
	bool is_twin;		/* the listener hears this node from another address */
	bool former_secret; /* both prove themselves with the one that is being replaced */
	uint8 transcript[PGR_NET_TRANSCRIPT_SIZE];
	uint8 key[PGR_MAC_SIZE];
	uint64 sequence; /* of the next frame */
	PgrTls *tls;	 /* NULL until both are proved */

	/* received, decrypted and not yet used: [in_at, in_length) */
	uint8 *in;
	int32 in_capacity;
	int32 in_at;
	int32 in_length;
	int32 in_lent; /* size of the frame at in_at that the loop is reading */

	/* to be sent as it is: [out_at, out_length) */
	uint8 *out;
	int32 out_capacity;
	int32 out_at;
	int32 out_length;
} PgrConnection;

/* The facts about a node that outlive a connection to it. */
typedef struct PgrPeer
{
	PgrAddress addresses[PGR_ADDRESSES_PER_NODE];
	int n_addresses;
	int next_address;
	PgrAddress reached; /* last address that answered; length 0: none */
	int64 dial_at_ms;
	int retry_ms;
	int64 start_number; /* highest seen */
	bool former_secret; /* it refused our new one: it may not have it yet */
	int64 complained_ms;
	int complain_every_ms;
	int complaints; /* not logged since */
	uint8 note;		/* of its last challenge */
} PgrPeer;

/*
 * First our connections to the nodes, by their index, then those that others
 * made; pgr_connections_used is behind the last one in use.
 */
extern PgrConnection pgr_connections[PGR_NET_CONNECTIONS];
extern int pgr_connections_used;
extern PgrPeer pgr_peers[PGR_MAX_NODES];
extern int64 pgr_connections_start_number;

/* peers/connection_table.c */
extern void pgr_connections_report(PgrNetEventKind kind, int node, int64 refused_ms);
extern bool pgr_connections_take_report(PgrNetEvent *event);
extern void pgr_connections_drop(PgrConnection *c);

/* peers/socket.c */
extern void pgr_socket_set_options(int fd);

/* peers/buffer.c */
extern bool pgr_buffer_room(PgrConnection *c, int32 size);
extern bool pgr_buffer_queue(PgrConnection *c, const uint8 *bytes, int32 length);
extern void pgr_buffer_flush(PgrConnection *c);

/* False: TLS has failed, and pgr_tls_problem() says why.  The connection has ended then. */
extern bool pgr_buffer_read(PgrConnection *c);
extern bool pgr_buffer_decrypt(PgrConnection *c);

/* Queues what TLS has to send.  False: there is no room, and the connection has ended. */
extern bool pgr_buffer_queue_records(PgrConnection *c);

/* peers/handshake.c */
extern PgrNetVersions pgr_handshake_versions;
extern uint8 pgr_handshake_note;
extern bool pgr_handshake_welcomes_others;
extern uint32 pgr_handshake_list; /* of join() and found() alone: which list of servers was asked for */
extern bool (*pgr_handshake_is_twin)(const PgrConnection *caller); /* NULL: nobody is */
extern bool pgr_handshake_begin(PgrConnection *c);

/* False: "problem" says why the connection must be closed. */
extern bool pgr_handshake_advance(PgrConnection *c, const char **problem);

/* As the node that has called us names itself. */
extern const char *pgr_handshake_name(const PgrConnection *c);

/* peers/listen.c */
extern void pgr_listen_tick(int64 now);
extern int64 pgr_listen_next_tick(void);
extern int pgr_listen_poll_set(struct pollfd *fds, int max);
extern bool pgr_listen_handle(const struct pollfd *fd, int64 now);
extern void pgr_listen_close(void);

/* peers/probe_gone.c */
extern void pgr_probe_begin(int node, int64 now);
extern void pgr_probe_cancel(int node);
extern void pgr_probe_tick(int64 now);
extern int64 pgr_probe_next_tick(void);
extern int pgr_probe_poll_set(struct pollfd *fds, int max);
extern bool pgr_probe_handle(const struct pollfd *fd, int64 now);

#endif /* PGR_NET_INTERNAL_H */
