/*
 * peers/resolver.c
 *		Asks name servers where the nodes are.
 *
 * That can hang for a long time without an end.  So a child of the assistant,
 * or before a start of the postmaster, does it, with nothing of Postgres in it,
 * and nobody waits for it.
 */
#include "postgres.h"
#include "base/compat.h"

#include <linux/futex.h>
#include <netdb.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "peers/addresses.h"
#include "state/node_table.h"

#define RESOLVE_INTERVAL_MS 30000
#define RESOLVE_SOON_MS 1000
#define RESOLVE_FAILED_MS 2000

static void
take_addresses(PgrResolved *found, const struct addrinfo *list)
{
	for (const struct addrinfo *entry = list; entry != NULL && found->count < PGR_ADDRESSES_PER_NODE;
		 entry = entry->ai_next)
	{
		if (entry->ai_addrlen > sizeof(struct sockaddr_storage))
			continue;
		found->addresses[found->count].length = entry->ai_addrlen;
		memcpy(&found->addresses[found->count].address, entry->ai_addr, entry->ai_addrlen);
		found->count++;
	}
}

/* False: there is no answer now, and what is known stays. */
static bool
resolve(int node)
{
	struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
	struct addrinfo *list = NULL;
	PgrResolved found = {0};

	strlcpy(found.host, pgr_config.nodes[node].host, sizeof(found.host));
	found.error = getaddrinfo(pgr_config.nodes[node].host, NULL, &hints, &list);
	if (found.error == 0)
	{
		take_addresses(&found, list);
		freeaddrinfo(list);
	}
	SpinLockAcquire(&pgr_addresses->mutex);
	if (found.count > 0 || strcmp(pgr_addresses->resolved[node].host, found.host) != 0)
		pgr_addresses->resolved[node] = found;
	else
		pgr_addresses->resolved[node].error = found.error;
	SpinLockRelease(&pgr_addresses->mutex);
	return found.count > 0;
}

/* Returns at once if somebody has asked already. */
static void
sleep_until_asked(int ms)
{
	struct timespec duration = {ms / 1000, (ms % 1000) * 1000000L};

	(void) syscall(SYS_futex, &pgr_addresses->resolve_asked.value, FUTEX_WAIT, 0, &duration, NULL, 0);
}

void
pgr_resolver_loop(void)
{
	pgr_addresses_recall();
	for (;;)
	{
		bool all = true;

		pg_atomic_write_u32(&pgr_addresses->resolve_asked, 0);
		pgr_nodes_keep();
		for (int i = 0; i < pgr_config.n_nodes; i++)
			if (pgr_config.nodes[i].name[0] != '\0')
				all = resolve(i) && all;
		pgr_addresses_keep();
		pg_usleep(RESOLVE_SOON_MS * 1000L);
		sleep_until_asked((all ? RESOLVE_INTERVAL_MS : RESOLVE_FAILED_MS) - RESOLVE_SOON_MS);
	}
}
