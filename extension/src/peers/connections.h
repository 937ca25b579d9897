/*
 * peers/connections.h
 *		Talking to the other nodes: one authenticated connection for what we
 *		send to a node, one for what we receive from it.
 *
 * Nothing here waits, resolves a name, or needs Postgres's shared memory.
 * The voting loop polls the descriptors, hands them back, and then takes
 * events until there are none.
 */
#ifndef PGR_CONNECTIONS_H
#define PGR_CONNECTIONS_H

#include <poll.h>

#include "peers/addresses.h"

#define PGR_NET_POLL_MAX 160
#define PGR_NET_QUEUE_MAX (256 * 1024)

typedef enum PgrNetEventKind
{
	PGR_NET_CONNECTED, /* what we send arrives from now on */
	PGR_NET_LOST,	   /* the connection ended, or its host still refuses others */
	PGR_NET_MESSAGE
} PgrNetEventKind;

typedef struct PgrNetEvent
{
	PgrNetEventKind kind;
	char name[PGR_NAME_SIZE]; /* of the node */
	const uint8 *payload;	  /* valid until the next call of this module */
	int32 length;
	int64 refused_ms; /* so long have the Raft port and the Postgres port both refused */
} PgrNetEvent;

/* start_number: of this voting process, told to the other nodes. */
extern void pgr_connections_init(int64 start_number);

/* From now on a second server with the name of a node that answers is refused. */
extern void pgr_twins_init(void);

/* Lets check() forget such a server when it has stopped calling. */
extern void pgr_twins_tick(int64 now);

/* Where a node can be reached, numeric, best first. */
extern void pgr_connections_set_addresses(int node, const PgrAddress *addresses, int n);

/* peers/socket.c: false if the text is no numeric address.  No name server is asked. */
extern bool pgr_socket_numeric(const char *text, PgrAddress *address);
extern void pgr_socket_with_port(PgrAddress *address, int port);

/* Begins to connect without waiting.  Returns 0, EINPROGRESS or the error; the caller closes *fd unless it is -1. */
extern int pgr_socket_connect(const PgrAddress *address, int *fd);

/* The outcome of such a connect(), when poll() says that there is one: 0 or an errno. */
extern int pgr_socket_error(int fd);

typedef struct PgrListener
{
	char host[PGR_HOST_SIZE]; /* as the operator wrote it */
	PgrAddress address;		  /* length 0: the host is not numeric */
	bool optional;			  /* half of "*" or "localhost": the machine may lack one family */
	int fd;					  /* -1: not listening */
	int error;				  /* errno of the last attempt */
} PgrListener;

/* Fills in one listener for a host, or two for "*" and "localhost"; returns how many. */
extern int pgr_socket_listeners_for(const char *host, int port, PgrListener out[2]);

/*
 * Opens those that do not listen yet.  True if all that matter listen.  Otherwise *failed is the last that does not,
 * or NULL if the machine has none of the addresses.
 */
extern bool pgr_socket_listen(PgrListener *listeners, int n, const PgrListener **failed);

/* Compares two addresses without their ports. */
extern bool pgr_socket_same_host(const PgrAddress *a, const PgrAddress *b);

/*
 * The nodes are others now, or elsewhere.  From then on those that know the
 * secret are heard although no list has them: the core decides who joins.
 */
extern void pgr_newcomers_meet(void);

/* Does the work that is due by the clock: dialling, time limits, probes, listening. */
extern void pgr_connections_tick(int64 now);

/* When pgr_connections_tick() has something to do next. */
extern int64 pgr_connections_next_tick(void);

/*
 * A "patient" loop is woken only by messages of the leader (-1: of nobody).  The
 * others are read whenever it wakes up.
 */
extern int pgr_connections_poll_set(struct pollfd *fds, int max, bool patient, int leader);
extern void pgr_connections_handle(const struct pollfd *fds, int n, int64 now);
extern bool pgr_connections_next(PgrNetEvent *event);

/*
 * False: not connected, or too much is queued; the message is dropped.  Queued messages leave with
 * pgr_connections_flush_all(): several messages to one node wake it once.
 */
extern bool pgr_connections_send(int node, const uint8 *payload, int32 length);
extern void pgr_connections_flush_all(void);

/* A secret is not accepted any longer: all connections end, and the nodes prove themselves anew. */
extern void pgr_handshake_meet_anew(void);

extern void pgr_connections_close(void);

#endif /* PGR_CONNECTIONS_H */
