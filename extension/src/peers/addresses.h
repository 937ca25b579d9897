/*
 * peers/addresses.h
 *		Where the nodes can be reached, as name servers have said and as they
 *		answered.
 */
#ifndef PGR_ADDRESSES_H
#define PGR_ADDRESSES_H

#include <sys/socket.h>

#include "port/atomics.h"
#include "storage/spin.h"

#include "settings/settings.h"

#define PGR_ADDRESSES_PER_NODE 4

/* A numeric address without its port: the caller puts in the one it wants. */
typedef struct PgrAddress
{
	uint32 length;
	struct sockaddr_storage address;
} PgrAddress;

typedef struct PgrResolved
{
	uint32 count;
	int error;				  /* of the last getaddrinfo(); 0: none */
	char host[PGR_HOST_SIZE]; /* that was looked up: the node may have moved since */
	PgrAddress addresses[PGR_ADDRESSES_PER_NODE];
} PgrResolved;

typedef struct PgrAddressesShared
{
	slock_t mutex; /* protects what follows */
	PgrResolved resolved[PGR_MAX_NODES];
	PgrAddress reached[PGR_MAX_NODES]; /* where each answered last; length 0: nowhere yet */

	/* not under the mutex */
	pg_atomic_uint32 resolve_asked;
} PgrAddressesShared;

extern PgrAddressesShared *pgr_addresses;

/* In _PG_init. */
extern void pgr_addresses_init(void);

/*
 * Addresses of node number "node" of pgr_config.nodes, numeric, first the one
 * at which it answered last.  Those of the last successful resolution stay
 * when a later one fails, so that a broken name server decides nothing.
 */
extern int pgr_addresses_of(int node, PgrAddress *out, int max);

/* The node answered at this address, whatever its port. */
extern void pgr_addresses_reached(int node, const PgrAddress *address);

/* Why they could not be looked up the last time, for gai_strerror(); 0: they were. */
extern int pgr_addresses_lookup_error(int node);

/* Uses the addresses of an earlier start until this one has found some. */
extern void pgr_addresses_remember(int node, const PgrResolved *found);

/* A connection failed: look the names up again soon. */
extern void pgr_addresses_resolve_soon(void);

/*
 * peers/resolver.c: resolves the names again and again, in a process of its own
 * that dies with its parent.  For the assistant and for pgr_before_start_run().
 */
extern void pgr_resolver_loop(void) pg_attribute_noreturn();

#define PGR_ADDRESS_TEXT_SIZE 64

/* The address in digits; false if it is none. */
extern bool pgr_address_text(const PgrAddress *address, char *text, size_t size);

/*
 * peers/address_file.c: reads what an earlier start found, and, for whoever looks names up and may
 * wait for a disk, writes it down when it has changed.
 */
extern void pgr_addresses_recall(void);
extern void pgr_addresses_keep(void);

/* For the node worker: tells peers/connections.c what is known by now. */
extern void pgr_addresses_refresh(int64 now);

#endif /* PGR_ADDRESSES_H */
