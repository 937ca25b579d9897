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
	pg_atomic_init_u32(&pgr_addresses->resolve_asked, 0);
}

void
pgr_addresses_reset(void)
{
	/* The process that was ended may have held it. */
	SpinLockInit(&pgr_addresses->mutex);
}

void
pgr_addresses_reached(int node, const PgrAddress *address)
{
	PgrAddressesShared *shared = pgr_addresses;

	SpinLockAcquire(&shared->mutex);
	shared->reached[node] = *address;
	SpinLockRelease(&shared->mutex);
}

/* Of several addresses some may swallow whatever is sent there, and a name server lists them in any order. */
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
	PgrAddressesShared *shared = pgr_addresses;
	int n;

	if (node < 0 || node >= PGR_MAX_NODES)
		return 0;
	SpinLockAcquire(&shared->mutex);
	n = is_of_now(node) ? Min((int) shared->resolved[node].count, max) : 0;
	memcpy(out, shared->resolved[node].addresses, n * sizeof(PgrAddress));
	put_first(out, n, &shared->reached[node]);
	SpinLockRelease(&shared->mutex);
	return n;
}

int
pgr_addresses_lookup_error(int node)
{
	PgrAddressesShared *shared = pgr_addresses;
	int error;

	SpinLockAcquire(&shared->mutex);
	error = is_of_now(node) ? shared->resolved[node].error : 0;
	SpinLockRelease(&shared->mutex);
	return error;
}

void
pgr_addresses_remember(int node, const PgrResolved *found)
{
	PgrAddressesShared *shared = pgr_addresses;

	SpinLockAcquire(&shared->mutex);
	if (shared->resolved[node].count == 0)
	{
		shared->resolved[node].count = found->count;
		strlcpy(shared->resolved[node].host, found->host, PGR_HOST_SIZE);
		memcpy(shared->resolved[node].addresses, found->addresses, sizeof(found->addresses));
	}
	SpinLockRelease(&shared->mutex);
}

void
pgr_addresses_resolve_soon(void)
{
	pg_atomic_uint32 *asked = &pgr_addresses->resolve_asked;

	if (pg_atomic_exchange_u32(asked, 1) == 0)
		(void) syscall(SYS_futex, &asked->value, FUTEX_WAKE, 1, NULL, NULL, 0);
}
