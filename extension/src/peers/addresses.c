/*
 * peers/addresses.c
 *		Where the nodes can be reached, in shared memory.
 */
#include "postgres.h"

#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "peers/addresses.h"
#include "peers/connections.h"
#include "state/shared_memory.h"

PgrAddressesShared *pgr_addresses = NULL;

void
pgr_addresses_init(void)
{
	pgr_addresses = pgr_shared_part(sizeof(PgrAddressesShared));
	SpinLockInit(&pgr_addresses->mutex);
}

void
pgr_addresses_reached(int node, const PgrAddress *address)
{
	SpinLockAcquire(&pgr_addresses->mutex);
	pgr_addresses->reached[node] = *address;
	SpinLockRelease(&pgr_addresses->mutex);
}

/* The address that answered last comes first. Another one may drop all packets, and a name server lists them in any
 * order. */
static void
put_first(PgrAddress *addresses, int n, const PgrAddress *first)
{
	for (int i = 1; i < n; i++)
	{
		if (!pgr_socket_same_host(&addresses[i], first))
			continue;
		addresses[i] = addresses[0];
		addresses[0] = *first;
	}
}

/* Under the mutex. */
static bool
is_of_now(int node)
{
	return strcmp(pgr_addresses->resolved[node].host, pgr_config.nodes[node].host) == 0;
}

int
pgr_addresses_of(int node, PgrAddress *out, int max)
{
	int n;

	if (node < 0 || node >= PGR_MAX_NODES)
		return 0;
	SpinLockAcquire(&pgr_addresses->mutex);
	n = is_of_now(node) ? Min((int) pgr_addresses->resolved[node].count, max) : 0;
	memcpy(out, pgr_addresses->resolved[node].addresses, n * sizeof(PgrAddress));
	put_first(out, n, &pgr_addresses->reached[node]);
	SpinLockRelease(&pgr_addresses->mutex);
	return n;
}

int
pgr_addresses_lookup_error(int node)
{
	int error;

	SpinLockAcquire(&pgr_addresses->mutex);
	error = is_of_now(node) ? pgr_addresses->resolved[node].error : 0;
	SpinLockRelease(&pgr_addresses->mutex);
	return error;
}

void
pgr_addresses_remember(int node, const PgrResolved *found)
{
	SpinLockAcquire(&pgr_addresses->mutex);
	if (pgr_addresses->resolved[node].count == 0)
	{
		pgr_addresses->resolved[node].count = found->count;
		strlcpy(pgr_addresses->resolved[node].host, found->host, PGR_HOST_SIZE);
		memcpy(pgr_addresses->resolved[node].addresses, found->addresses, sizeof(found->addresses));
	}
	SpinLockRelease(&pgr_addresses->mutex);
}

void
pgr_addresses_resolve_soon(void)
{
	pg_atomic_uint32 *asked = &pgr_addresses->resolve_asked;

	if (pg_atomic_exchange_u32(asked, 1) == 0)
		(void) syscall(SYS_futex, &asked->value, FUTEX_WAKE, 1, NULL, NULL, 0);
}
