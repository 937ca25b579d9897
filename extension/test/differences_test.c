/*
 * differences_test.c
 *		What check() says where nodes differ, and where they may.
 *
 * A plain program: it has check/differences.c inside and needs no server.  See
 * run.sh beside it.
 */
#include "../src/check/differences.c"

#include "../src/settings/compared.c"

/* The host has a header of this name, too. */
#undef PGR_CHECK_H
#include "check.h"

#define RULE "host app app 10.1.0.0 255.255.0.0 scram-sha-256"

static bool is_superuser = true;
static char said[8192];
static const char *archive_mode = "on", *archive_command = "";
char *pgr_expected_differences = "";
int pgr_sync_mode = PGR_SYNC_OFF;
int pgr_sync_standbys = 0;
int max_locks_per_xact, MaxBackends, max_prepared_xacts;

#define CHECK(condition) CHECK_OR_SAY(condition, "\n  it was said: %s", said)

/* ---- stand-ins for the rest of the host and for the server ---- */

bool
superuser(void)
{
	return is_superuser;
}

bool
pgr_certificate_is_self_made(void)
{
	return true;
}

void
pgr_check_report(PgrReport *to, const char *setting, const char *value, bool ok, const char *problem, const char *fix)
{
	size_t used = strlen(said);

	snprintf(said + used, sizeof(said) - used, "%s|%s|%s|%s\n", setting, value, ok ? "ok" : "not ok", problem);
}

const char *
GetConfigOption(const char *name, bool missing_ok, bool restrict_privileged)
{
	if (strcmp(name, "archive_mode") == 0)
		return archive_mode;
	if (strcmp(name, "log_line_prefix") == 0)
		return "db1 %m [%-5p] %q%u@%d 100%% %";
	if (strcmp(name, "archive_command") == 0)
		return archive_command;
	return strcmp(name, "shared_preload_libraries") == 0 ? "pg_replica, $libdir/auto_explain.so,\"auto_explain\""
														 : NULL;
}

char *
GetConfigOptionByName(const char *name, const char **varname, bool missing_ok)
{
	abort();
}

/* Only a number is asked for its unit. */
static struct config_generic asked = {.vartype = PGC_STRING};

#if PG_VERSION_NUM >= 160000
struct config_generic *
find_option(const char *name, bool create_placeholders, bool skip_errors, int elevel)
{
	return &asked;
}
#else
struct config_generic **
get_guc_variables(void)
{
	static struct config_generic *all = &asked;

	return &all;
}

int
GetNumConfigOptions(void)
{
	return 1;
}
#endif

/* ---- questions ---- */

static void
compare(const char *first, const char *second, const char *third)
{
	PgrCompany company = {3, {{"n1", first}, {"n2", second}, {"n3", third}}};
	PgrReport to = {0};

	said[0] = '\0';
	pgr_report_differences(&to, &company);
}

static bool
says(const char *row)
{
	return strstr(said, row) != NULL;
}

static void
test_settings(void)
{
	compare("TimeZone\tUTC\nssl\ton\n", "TimeZone\tUTC\nssl\ton\n", "TimeZone\tUTC\nssl\ton\n");
	CHECK(strcmp(said, "differences between nodes|none; compared: n1, n2, n3|ok|\n") == 0);
	compare("TimeZone\tUTC\nssl\ton\n", "TimeZone\tAsia/Tokyo\nssl\ton\n", "TimeZone\tUTC\nssl\t\n");
	CHECK(says("TimeZone|n1, n3: UTC; n2: Asia/Tokyo|not ok|the nodes differ in it (n1, n3; n2): after a failover "));
	CHECK(says("ssl|n1, n2: on; n3: empty|not ok|") && says("nodes|2; compared: "));

	/* A node of a release that knows fewer settings, and names of which one begins like another. */
	compare("search_path\ta\nssl_min_protocol_version\tTLSv1\n", "search_path\ta\n", "search_path\ta\nssl\ton\n");
	CHECK(says("none; "));

	pgr_expected_differences = "ssl , timezone";
	compare("TimeZone\tUTC\nssl\ton\n", "TimeZone\tAsia/Tokyo\nssl\ton\n", "TimeZone\tUTC\nssl\toff\n");
	CHECK(says("TimeZone|n1, n3: UTC; n2: Asia/Tokyo|ok|\n") && says("ssl|n1, n2: on; n3: off|ok|\n"));
	pgr_expected_differences = "";
}

static void
test_rules(void)
{
	compare("pg_hba.conf\tlocal all all peer\v" RULE "\n", "pg_hba.conf\tlocal all all peer\n",
			"pg_hba.conf\tlocal all all peer\v" RULE "\n");
	CHECK(says("pg_hba.conf|only n1, n3: " RULE "|not ok|the nodes do not let the same clients in (n1, n3; n2)"));
	compare("pg_hba.conf\ta\vb\n", "pg_hba.conf\tb\va\n", "pg_hba.conf\ta\vb\n");
	CHECK(says("|the same lines in another order|not ok|"));

	/* PostgreSQL shows them to superusers alone. */
	is_superuser = false;
	compare("pg_hba.conf\t" RULE "\n", "pg_hba.conf\t\n", "pg_hba.conf\t\n");
	CHECK(says("pg_hba.conf||not ok|the nodes do not let the same clients in (n1; n2, n3)") && !says("10.1.0.0"));
	is_superuser = true;
}

static void
test_extensions(void)
{
	compare("extension postgis\t3.4\n", "extension postgis\tno control file\n", "extension postgis\t3.4\n");
	CHECK(says(
		"extension files||not ok|the nodes do not have the same files of postgis (n1, n3: 3.4; n2: no control file):"));
	CHECK(strstr(strstr(said, "postgis") + 1, "postgis") == NULL);
	compare("extension postgis\tno library x\n", "extension postgis\tno library x\n",
			"extension postgis\tno library x\n");
	CHECK(says("postgis (n1, n2, n3: no library x)"));

	/* The third has not seen the new extension yet. */
	compare("extension a\t1\n", "extension a\t1\n", "");
	CHECK(says("none; "));
}

static const char *
value_of(const char *setting)
{
	asked.name = setting;
	for (int i = 0; i < pgr_n_compared; i++)
		if (strcmp(pgr_compared[i].setting, setting) == 0)
			return pgr_compared_value(&pgr_compared[i]);
	abort();
}

/* Written otherwise is not different, and on is not always on. */
static void
test_values(void)
{
	strlcpy(said, value_of("shared_preload_libraries"), sizeof(said));
	CHECK(strcmp(said, "auto_explain, pg_replica") == 0);
	CHECK(strcmp(value_of("log_line_prefix"), "%m%p%q%u%d%%") == 0);
	CHECK(strcmp(value_of("archive_mode"), "on, without archive_command") == 0);
	archive_command = "/bin/true";
	CHECK(strcmp(value_of("archive_mode"), "on, but archive_command does nothing") == 0);
	archive_command = "cp %p /archive/n1/%f";
	CHECK(strcmp(value_of("archive_mode"), "on") == 0);
	CHECK(value_of("transaction_timeout") == NULL);
}

int
main(void)
{
	test_settings();
	test_rules();
	test_extensions();
	test_values();
	return verdict("differences_test");
}
