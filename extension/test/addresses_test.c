/*
 * addresses_test.c
 *		Addresses are written down by whoever looks names up, when there are
 *		others than before, and never by the voting loop.
 *
 * A plain program: it has peers/address_file.c inside, plays the name server and the
 * state directory to it, and needs no server.  See run.sh beside it.
 */
#include "../src/peers/address_file.c"

#include "check.h"

#define MOVED 2 /* the node whose addresses change */

static const char *const *listed; /* its addresses, as the name server says them now */
static bool disk_fails = false;
static int writes = 0;
static char written[1024];

/* Stand-ins for the rest of the host. */
int
pgr_addresses_lookup_error(int node)
{
	return 0;
}
void
pgr_addresses_remember(int node, const PgrResolved *found)
{
}
void
pgr_finding_set(PgrFinding which, const char *text)
{
}

int
pgr_addresses_of(int node, PgrAddress *out, int max)
{
	int n = 0;

	while (node == MOVED && n < max && listed[n] != NULL && pgr_socket_numeric(listed[n], &out[n]))
		n++;
	return n;
}

static int told = 0; /* how many addresses of that node the network was told */

void
pgr_connections_set_addresses(int node, const PgrAddress *addresses, int n)
{
	if (node == MOVED)
		told = n;
}

bool
pgr_state_directory_replace(const char *name, const void *content, int32 length, char *problem, size_t size)
{
	writes++;
	if (!disk_fails)
		snprintf(written, sizeof(written), "%.*s", (int) length, (const char *) content);
	return !disk_fails;
}

uint8 *
pgr_state_directory_read(const char *name, int32 *length, bool *missing, char *problem, size_t size)
{
	*length = (int32) strlen(written);
	return (uint8 *) strdup(written);
}

/* The name server's next answer; how often that is written down. */
static int
look_up(const char *const *answer)
{
	int before = writes;

	listed = answer;
	pgr_addresses_keep();
	return writes - before;
}

int
main(void)
{
	static const char *const first[PGR_ADDRESSES_PER_NODE] = {"10.0.0.1", "10.0.0.2"};
	static const char *const turned[PGR_ADDRESSES_PER_NODE] = {"10.0.0.2", "10.0.0.1"};
	static const char *const other[PGR_ADDRESSES_PER_NODE] = {"10.0.0.1", "10.0.0.3"};

	strlcpy(pgr_config.nodes[MOVED].host, "n3.test", PGR_HOST_SIZE);

	/* The loop takes them over, and leaves the disk alone. */
	listed = first;
	pgr_addresses_refresh(1);
	CHECK_OR_SAY(told == 2 && writes == 0, " told %d, written %d times", told, writes);

	/* The one that looks names up is another process, which begins with what is written. */
	pgr_addresses_recall();
	CHECK_OR_SAY(look_up(first) == 1, " at first");
	CHECK_OR_SAY(strstr(written, "n3 n3.test 10.0.0.2\n") != NULL, ": %s", written);
	CHECK_OR_SAY(look_up(turned) == 0, " in another order");
	pgr_addresses_recall();
	CHECK_OR_SAY(look_up(first) == 0, " after another start");

	disk_fails = true;
	CHECK_OR_SAY(look_up(other) == 1, " on a disk that fails");
	disk_fails = false;
	CHECK_OR_SAY(look_up(other) == 1 && strstr(written, "10.0.0.3") != NULL, " when it is well again: %s", written);
	CHECK_OR_SAY(look_up(other) == 0, " once more");

	return verdict("addresses_test");
}
