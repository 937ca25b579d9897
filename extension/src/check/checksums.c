/*
 * check/checksums.c
 *		Damaged pages that a query, a backup or another node's clone has met on this server.
 */
#include "postgres.h"

#include "base/own_session.h"
#include "check/subjects.h"

/* PostgreSQL keeps the count after a repair, so only recent failures are reported. */
#define DAMAGED_DATABASES                                                                             \
	"SELECT pg_catalog.string_agg(COALESCE(datname::text, 'shared catalogs'), ', ' ORDER BY datname)" \
	" FROM pg_catalog.pg_stat_database WHERE checksum_last_failure > pg_catalog.now() - interval '7 days'"

void
pgr_report_checksums(PgrReport *to)
{
	const char *names = pgr_session_value(DAMAGED_DATABASES, NULL);

	if (names != NULL)
		pgr_check_report(
			to, "damaged pages", names, false,
			"a page on this server has failed its checksum within the last 7 days; the server log names the file",
			"Check the disk, and replace the data of this node with pg_replica.reinit(). If it is the primary, "
			"switch over first.");
}
