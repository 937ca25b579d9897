/*
 * conninfo_test.c
 *		What was set for clients does not reach the nodes' own connections.
 *
 * A plain program: it has remote/conninfo.c inside, and needs no server.  See
 * run.sh beside it.
 */
#include "../src/remote/conninfo.c"

#include "check.h"

char *pgr_replication_user = "replicator";
char *pgr_passfile = "/etc/its passfile";
char *pgr_conninfo_options = "sslmode=require port=1";

int
pgr_addresses_of(int node, PgrAddress *out, int max)
{
	return 0;
}

bool
pgr_address_text(const PgrAddress *address, char *out, size_t size)
{
	return false;
}

/* The names of the variables beginning with PG that are left, each followed by a space. */
static const char *
left_of_environment(void)
{
	static char names[1024];

	names[0] = '\0';
	pgr_conninfo_forget_environment();
	for (char **entry = environ; *entry != NULL; entry++)
		if (strncmp(*entry, "PG", 2) == 0)
			snprintf(names + strlen(names), sizeof(names) - strlen(names), "%s ", *entry);
	return names;
}

static void
set_as_a_container_does(void)
{
	static const char *const names[] = {"PGPASSWORD", "PGOPTIONS",	"PGSSLMODE", "PGSERVICE",
										"PGHOST",	  "PGHOSTADDR", "PGTZ",		 "PGTARGETSESSIONATTRS",
										"PG_COLOR",	  "PGPASSFILE"};

	for (size_t i = 0; i < lengthof(names); i++)
		(void) setenv(names[i], "x", 1);
}

static bool
demands(char *options, const char *where, const char *sslmode, bool binding)
{
	char conninfo[PGR_CONNINFO_SIZE];

	pgr_conninfo_options = options;
	return pgr_conninfo_elsewhere(conninfo, sizeof(conninfo), where, &(PgrServer){0}, NULL, "x") &&
		   pgr_options_have(conninfo, "sslmode", sslmode) &&
		   pgr_options_have(conninfo, "channel_binding", "require") == binding;
}

/* P12: TLS and channel binding are demanded unless the operator has chosen otherwise. */
static void
test_encryption(void)
{
	char *before = pgr_conninfo_options;
	FILE *services = tmpfile();

	fputs("[plain]\nhost=a\n[verified]\nsslmode=verify-full\n", services);
	fflush(services);
	(void) setenv("PGSERVICEFILE", pgr_sprintf("/proc/self/fd/%d", fileno(services)), 1);
	CHECK_OR_SAY(demands("", "service=plain", "require", true), " with a service");
	CHECK_OR_SAY(demands("", "service=verified", "verify-full", false), " with the mode of a service");
	(void) unsetenv("PGSERVICEFILE");
	CHECK_OR_SAY(demands("", "", "require", true), " by default");
	CHECK_OR_SAY(demands("sslcert=/etc/sslmode=disable", "host=sslmode", "require", true), " with the word in a value");
	CHECK_OR_SAY(demands("sslmode = 'disable'", "", "disable", false), " with the operator's mode");
	CHECK_OR_SAY(demands("", "host=a sslmode=verify-full", "verify-full", false), " with a mode for the other site");
	CHECK_OR_SAY(demands("channel_binding=prefer", "", "require", false), " with the operator's binding");
	pgr_passfile = "";
	(void) setenv("HOME", "/dev/null", 1);
	CHECK_OR_SAY(demands("", "", "require", false), " without a password");
	CHECK_OR_SAY(demands("password=x", "", "require", true), " with a password in the options");
	pgr_passfile = "/etc/its passfile";
	pgr_conninfo_options = before;
}

int
main(void)
{
	char conninfo[PGR_CONNINFO_SIZE];

	/* The program that runs this test has environment variables of its own. */
	(void) clearenv();
	test_encryption();
	(void) setenv("NOT_FOR_PG", "x", 1);
	set_as_a_container_does();
	CHECK_OR_SAY(left_of_environment()[0] == '\0', ": %s", left_of_environment());
	CHECK_OR_SAY(getenv("NOT_FOR_PG") != NULL, " is left");
	/* A backup tool's, for the command that brings a copy. */
	(void) setenv("PGBACKREST_REPO1_PATH", "x", 1);
	(void) setenv("PGCONNECT_TIMEOUT", "x", 1);
	CHECK_OR_SAY(strcmp(left_of_environment(), "PGBACKREST_REPO1_PATH=x ") == 0, ": %s", left_of_environment());
	(void) unsetenv("PGBACKREST_REPO1_PATH");

	/* Nothing else says what the password is. */
	pgr_passfile = "";
	set_as_a_container_does();
	CHECK_OR_SAY(strstr(left_of_environment(), "PGPASSWORD=x ") != NULL &&
					 strstr(left_of_environment(), "PGPASSFILE=x ") != NULL &&
					 strlen(left_of_environment()) == strlen("PGPASSWORD=x PGPASSFILE=x "),
				 ": %s", left_of_environment());

	/* Settings of the role or the database come before these. */
	CHECK_OR_SAY(pgr_conninfo(conninfo, sizeof(conninfo), 1, PGR_DATABASE, "x"), " fits");
	CHECK_OR_SAY(strstr(conninfo, "-c search_path=pg_catalog") != NULL && strstr(conninfo, "-c role=none") != NULL &&
					 strstr(conninfo, "-c statement_timeout=0") != NULL,
				 ": %s", conninfo);
	/* The operator's parameters are in the connection string, and cannot lead to another server. */
	CHECK_OR_SAY(strncmp(conninfo, "sslmode=require port=1 host=", 28) == 0 && strstr(conninfo, " port='5432'") != NULL,
				 ": %s", conninfo);

	/* A server that looks its clients up gets more time, a dead one not for ever. */
	CHECK_OR_SAY(strstr(conninfo, " connect_timeout='5'") != NULL, ": %s", conninfo);
	for (int limit = 10000; limit <= 20000; limit += 10000)
	{
		pgr_conninfo_limit_was_short();
		CHECK_OR_SAY(pgr_conninfo_limit_ms() == limit, ": %d", pgr_conninfo_limit_ms());
	}
	CHECK_OR_SAY(pgr_conninfo(conninfo, sizeof(conninfo), 1, PGR_DATABASE, "x") &&
					 strstr(conninfo, " connect_timeout='20'") != NULL,
				 ": %s", conninfo);
	pgr_conninfo_limit_was_short();
	CHECK_OR_SAY(pgr_conninfo_limit_ms() == 5000, ": %d", pgr_conninfo_limit_ms());
	/* Answers may take longer between servers that are far apart. */
	pgr_election_timeout = 6000;
	CHECK_OR_SAY(pgr_conninfo_limit_ms() == 12000, ": %d", pgr_conninfo_limit_ms());

	/* A new option goes into the "options" that libpq uses, which is the last one. */
	strlcpy(conninfo, "options='-c x=1' options='-c y=2'", sizeof(conninfo));
	CHECK_OR_SAY(pgr_conninfo_add_option(conninfo, sizeof(conninfo), "a.b", "3") &&
					 strcmp(conninfo, "options='-c x=1' options='-c a.b=3 -c y=2'") == 0,
				 ": %s", conninfo);
	CHECK_OR_SAY(!pgr_conninfo_add_option(conninfo, strlen(conninfo) + 9, "a.b", "3"), " fits");
	return verdict("conninfo_test");
}
