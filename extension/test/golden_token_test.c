/*
 * golden_token_test.c
 *		A commit token that a server of release 1.7.0 gave out is read, and the same facts still make the same token.
 *
 * A plain program that needs no server; see run.sh and golden.h beside it.  The facts below are those of that server.
 */
#include "../src/fence/commit_token.c"

#define GOLDEN_RELEASE "1.7.0"
#include "check.h"
#include "golden.h"

#define CHECK(condition) CHECK_OR_SAY(condition, "%s", "")

uint64
GetSystemIdentifier(void)
{
	return UINT64CONST(7726989336621826135);
}

bool
pgr_table_find(const char *name, PgrTable *table)
{
	static char *columns[] = {"cluster_id", "timeline", "at"};
	static char *row[] = {"f5cf203f1357e2c9", "2", "1799079904164"};
	static char **rows[] = {row};

	*table = (PgrTable){lengthof(columns), columns, lengthof(rows), rows};
	return true;
}

int
main(int argc, char **argv)
{
	TimeLineHistoryEntry timeline = {.tli = 2, .begin = 0x15B57D8};
	PgrToken made = {.xid = 728, .end = 0x505B838, .timeline = timeline.tli};
	PgrToken read = {0};
	char written[PGR_TOKEN_SIZE];
	char kept[PGR_TOKEN_SIZE] = "";

	golden_folder = argv[1];
	CHECK(pgr_token_mark(&timeline, &made.mark));
	print_token(written, &made, pgr_token_cluster());
	(void) golden_kept("commit-token", written, strlen(written), kept, sizeof(kept) - 1);

	CHECK_OR_SAY(strcmp(written, kept) == 0, ": %s", written);
	CHECK(pgr_token_read(kept, pgr_token_cluster(), &read) == PGR_TOKEN_GENUINE);
	CHECK(read.xid == made.xid && read.end == made.end && read.timeline == made.timeline && read.mark == made.mark);
	CHECK(pgr_token_read(kept, pgr_token_cluster() + 1, &read) == PGR_TOKEN_FOREIGN);
	return verdict("golden_token_test");
}
