/*
 * install_test.c
 *		What operators write as a list of servers and as a secret, and what is
 *		made of it.
 *
 * A plain program that needs no server; see run.sh beside it.
 */
#include "postgres.h"

#include <setjmp.h>
#include <unistd.h>

#include "check.h"
#include "peers/auth.h"
#include "check/configuration.h"
#include "install/installation.h"

/* Stand-ins for the rest of the host and for the server. */
int PostPortNumber = 5432;
pid_t PostmasterPid = 1;
char *ListenAddresses = "*";
char *pgr_nodes = "";
char *pgr_node_name = "";
int pgr_port = 0;
PgrConfig pgr_config;

static sigjmp_buf after_error;
static char problem[512];
static int level;

bool
errstart(int elevel, const char *domain)
{
	level = elevel;
	return true;
}

bool
errstart_cold(int elevel, const char *domain)
{
	return errstart(elevel, domain);
}

int
errmsg(const char *fmt, ...)
{
	va_list values;

	va_start(values, fmt);
	vsnprintf(problem, sizeof(problem), fmt, values);
	va_end(values);
	return 0;
}

int
errhint(const char *fmt, ...)
{
	return 0;
}

int
errdetail(const char *fmt, ...)
{
	return 0;
}

int
errcode(int sqlerrcode)
{
	return 0;
}

void
errfinish(const char *filename, int lineno, const char *funcname)
{
	if (level >= ERROR)
		siglongjmp(after_error, 1);
}

uint64
GetSystemIdentifier(void)
{
	return UINT64CONST(7391234567890123456);
}

void
pgr_problem_add(PgrProblems *problems, bool fatal, const char *setting, const char *value, const char *fix,
				const char *format, ...)
{
	PgrProblem *one = &problems->all[problems->n++];
	va_list values;

	one->fatal = fatal;
	strlcpy(one->setting, setting, sizeof(one->setting));
	strlcpy(one->value, value, sizeof(one->value));
	va_start(values, format);
	vsnprintf(one->problem, sizeof(one->problem), format, values);
	va_end(values);
}

/* Returns the list in the form of pg_replica.nodes, or the text of the error. */
static const char *
nodes_of(const char *list, const char *name)
{
	PgrInstallation *it = palloc0(sizeof(PgrInstallation));

	if (sigsetjmp(after_error, 0) != 0)
		return problem;
	pgr_install_nodes(it, list, name);
	return it->nodes;
}

static bool
says(const char *text, const char *part)
{
	if (strstr(text, part) != NULL)
		return true;
	printf("\"%s\" does not say \"%s\"\n", text, part);
	return false;
}

#define CHECK(condition) CHECK_OR_SAY(condition, " (%s)", problem)

static void
test_lists(void)
{
	static const char three[] = "db1=db1:5432/7432,db2=db2:5432/7432,db3=db3:5432/7432";

	CHECK(says(nodes_of("db1, db2, db3", "db1"), three));
	CHECK(says(nodes_of("db1 db2 db3", "db1"), three));
	CHECK(says(nodes_of("\xEF\xBB\xBF"
						"DB1\r\nDb2\r\n\tdb3 ;\r\n",
						"DB1\r\n"),
			   three));
	CHECK(says(nodes_of("db1\xC2\xA0,\xC2\xA0"
						"db2,,db3,",
						"db1"),
			   three));
	CHECK(says(nodes_of("n1 = 10.0.0.1, n2= 10.0.0.2 ,n3 =10.0.0.3:6000/6001", "n1"),
			   "n1=10.0.0.1:5432/7432,n2=10.0.0.2:5432/7432,n3=10.0.0.3:6000/6001"));
	CHECK(says(nodes_of("n1=fd00::1, n2=[fd00::2]:5433, n3=fd00::3", "n1"),
			   "n1=[fd00::1]:5432/7432,n2=[fd00::2]:5433/7433,n3=[fd00::3]:5432/7432"));
	CHECK(says(nodes_of("pg-a.example.com, pg-b.example.com, c:65000", "pg_a"),
			   "c=c:65000/63000,pg_a=pg-a.example.com:5432/7432,pg_b=pg-b.example.com:5432/7432"));
	CHECK(says(nodes_of(three, "db2"), three));
	CHECK(says(nodes_of("pg-1, pg-2, pg-3", "PG-2"), "pg_2=pg-2:5432/7432"));
	CHECK(says(nodes_of("pg-1.example.com, pg-2.example.com, c", "pg-2.example.com"), "pg_2=pg-2.example.com:"));
	CHECK(says(nodes_of("db3, db1 db2", "db2"), three));
	/* the end of a whole name, as name servers write it */
	CHECK(says(nodes_of("db1.example.com., db2.example.com.:5433, db3.", "db1"),
			   "db1=db1.example.com:5432/7432,db2=db2.example.com:5433/7433,db3=db3:5432/7432"));
	CHECK(says(nodes_of("db1,\xE2\x80\xAF"
						"db2,\xE2\x80\xAF"
						"db3.",
						"db1"),
			   three));
}

static void
test_mistakes(void)
{
	CHECK(says(nodes_of("", "db1"), "a cluster needs three servers, and the list has 0"));
	CHECK(says(nodes_of("db1", "db1"), "a cluster needs three servers, and the list has 1"));
	CHECK(says(nodes_of("a b c d e f g h i j k l m n o p q", "a"), "it has more than 16"));
	CHECK(says(nodes_of("db1, db2, db1", "db1"), "two nodes have the same name"));
	CHECK(says(nodes_of("db.a, db.b, db.c", "db"), "two nodes have the same name"));
	CHECK(says(nodes_of("db1, 10.0.0.2, db3", "db1"), "the server at 10.0.0.2 has no name"));
	CHECK(says(nodes_of("db1, db2:x, db3", "db1"), "an entry cannot be understood"));
	CHECK(says(nodes_of("db1, db2:5432/5432, db3", "db1"), "Postgres port and Raft port are the same"));
	CHECK(says(nodes_of("db1, db2, db\xC3\xA4", "db1"), "an entry cannot be understood"));
	CHECK(says(nodes_of("db1, db2, postgres-production-eu-west-3.example.com", "db1"), "gives no node name"));
	CHECK(says(nodes_of("db1, db2, db3", "db4"), "there is no \"db4\" in the list"));
	CHECK(says(nodes_of("db1:5433, db2, db3", "db1"), "listens on port 5433, but its port is 5432"));
}

/* The setting, as a template writes it. */
static void
test_setting(void)
{
	PgrProblems problems = {0};

	pgr_nodes = " a=a:5432/7432, b=b:5432/7432, , c=c:5432/7432, ";
	pgr_node_name = "a";
	pgr_nodes_configure(&problems, &pgr_config);
	CHECK(problems.n == 0 && pgr_config.n_nodes == 3);
	pgr_nodes = " , ";
	pgr_nodes_configure(&problems, &pgr_config);
	CHECK(problems.n > 0 && says(problems.all[0].problem, "it is not set"));
	pgr_nodes = pgr_node_name = "";
}

/* These lists can be used, but the operator is warned. */
static void
test_warnings(void)
{
	problem[0] = '\0';
	CHECK(says(nodes_of("db1, db2", "db1"), "db1=db1:5432/7432,db2=db2:5432/7432"));
	CHECK(level == WARNING && says(problem, "with two nodes there is no automatic failover"));
	problem[0] = '\0';
	ListenAddresses = "localhost"; /* that is mended */
	CHECK(says(nodes_of("db1, db2, db3", "db1"), "db3"));
	CHECK(problem[0] == '\0');
	ListenAddresses = "*";
}

static void
test_addresses(void)
{
	CHECK(pgr_nodes_is_loopback("localhost") && pgr_nodes_is_loopback("127.0.0.1") && pgr_nodes_is_loopback("::1"));
	CHECK(pgr_nodes_is_loopback("127.0.0.1, ::1 ,localhost") && pgr_nodes_is_loopback(""));
	CHECK(!pgr_nodes_is_loopback("*") && !pgr_nodes_is_loopback("::") && !pgr_nodes_is_loopback("0.0.0.0"));
	CHECK(!pgr_nodes_is_loopback("localhost,10.0.0.1") && !pgr_nodes_is_loopback("10.0.0.1 , localhost"));
	CHECK(!pgr_nodes_is_loopback("localhost.example.com"));
}

/* Founding demands equal lists, however they were written. */
static void
test_equal_lists(void)
{
	PgrInstallation one = {0};
	PgrInstallation other = {0};

	pgr_install_nodes(&one, "db1, db2, db3", "db1");
	pgr_install_nodes(&other, "DB3 db2:5432 db1", "db2");
	CHECK(pgr_install_list_number(&one.config) == pgr_install_list_number(&other.config));
	pgr_install_nodes(&other, "db1, db2, db3:5433", "db2");
	CHECK(pgr_install_list_number(&one.config) != pgr_install_list_number(&other.config));
	pgr_install_nodes(&other, "db1, db2, db3=10.0.0.3", "db2");
	CHECK(pgr_install_list_number(&one.config) != pgr_install_list_number(&other.config));
}

static void
test_volumes(void)
{
	PostmasterPid = 1;
	CHECK(pgr_install_is_volume("/proc") && !pgr_install_is_volume("/proc/sys"));
	CHECK(!pgr_install_is_volume("/") && !pgr_install_is_volume("/missing"));
	/* Elsewhere a data directory with a disk of its own is nothing special. */
	PostmasterPid = 100;
	CHECK(!pgr_install_is_volume("/proc"));
}

/* Returns the secret that is made of this pasted text, or the text of the error. */
static const char *
given(const char *text)
{
	if (sigsetjmp(after_error, 0) != 0)
		return problem;
	return pgr_secret_given(text);
}

static void
test_secret(void)
{
	char *secret = pgr_secret_new("00c0ffee12345678");
	uint64 system_identifier = 0;
	int major = 0;

	CHECK(strcmp(pgr_secret_trust(secret), "00c0ffee12345678") == 0);
	CHECK(pgr_secret_trust("a secret of our own") == NULL);
	/* Up to release 1.8.0, the random part had 48 digits. */
	CHECK(pgr_secret_trust(pgr_secret_new("0123456789")) == NULL);
	CHECK(pgr_secret_facts(secret, &major, &system_identifier));
	CHECK(!pgr_secret_facts("5f0c7a9e31d2b8465f0c7a9e31d2b846", &major, &system_identifier));
	CHECK(major == PG_VERSION_NUM / 10000 && system_identifier == GetSystemIdentifier());
	CHECK(strcmp(secret, pgr_secret_new("00c0ffee12345678")) != 0);
	CHECK(strcmp(given(psprintf(" %.30s\r\n%s\r\n", secret, secret + 30)), secret) == 0);
	CHECK(says(given(pnstrdup(secret, strlen(secret) - 1)), "the secret is not complete"));
	CHECK(says(given(pnstrdup(secret, 40)), "the secret is not complete"));
	secret[40] = secret[40] == '0' ? '1' : '0';
	CHECK(says(given(secret), "a character of it is wrong"));

	/* an operator's own is what its file has */
	CHECK(strcmp(given("a secret of our own\r\n"), "a secret of our own") == 0);
	CHECK(!pgr_secret_facts("a secret of our own", &major, &system_identifier));
	CHECK(says(given("short"), "the secret must have 16 to 1024 bytes"));
}

static void
test_services(void)
{
	CHECK(strcmp(pgr_restart_command_service("0::/system.slice/postgresql-17.service\n"), "postgresql-17") == 0);
	CHECK(strcmp(pgr_restart_command_service("0::/system.slice/system-postgresql.slice/postgresql@15-main.service\n"),
				 "postgresql@15-main") == 0);
	CHECK(strcmp(pgr_restart_command_service("1:name=systemd:/system.slice/db.service\n"), "db") == 0);
	CHECK(pgr_restart_command_service("0::/\n") == NULL &&
		  pgr_restart_command_service("0::/system.slice/docker-1f.scope\n") == NULL);
	CHECK(pgr_restart_command_service("0::/user.slice/user-0.slice/session-3.scope\n") == NULL);
	CHECK(pgr_restart_command_service("0::/user.slice/user-7.slice/user@7.service/app.slice/db.service\n") == NULL);
	CHECK(pgr_restart_command_service("0::/system.slice/system-patroni.slice/patroni@15-main.service\n") == NULL);
}

int
main(void)
{
	test_services();
	test_lists();
	test_mistakes();
	test_warnings();
	test_setting();
	test_addresses();
	test_equal_lists();
	test_volumes();
	test_secret();
	return verdict("install_test");
}
