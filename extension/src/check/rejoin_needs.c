/*
 * check/rejoin_needs.c
 *		Finds what will be missing when another node is to be rewound or cloned from this
 *		server, or to stream from it anew: nothing shows it before, since a connection that
 *		stands needs less.
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "base/compat.h"

#include "access/htup_details.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_tablespace.h"
#include "commands/dbcommands.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/fmgrprotos.h"
#include "utils/guc.h"
#include "utils/syscache.h"
#include "utils/timestamp.h"

#include "base/files.h"
#include "base/own_session.h"
#include "check/configuration.h"
#include "remote/password.h"
#include "state/consent.h"

#define SETTING "rejoin"

/* So long before a password expires an operator is told. */
#define NOTICE_DAYS 7

/*
 * Postgres looks at a client's address first, whoever it is.  So it asks for each
 * host name above the line that lets the nodes in.
 */
#define HOST_NAMES                                                                                            \
	"WITH rules AS (SELECT " PGR_RULE_NUMBER " AS number, database, user_name, address, "                     \
	"address !~ '^[0-9.]+$' AND address !~ ':' AND address NOT IN ('all', 'samehost', 'samenet') AS is_name " \
	"FROM pg_hba_file_rules WHERE error IS NULL AND type <> 'local') "                                        \
	"SELECT address FROM rules WHERE is_name AND number < coalesce((SELECT min(number) FROM rules "           \
	"WHERE NOT is_name AND address NOT IN ('127.0.0.1', '::1') AND user_name && ARRAY['all', %s] "            \
	"AND database && ARRAY['all', 'replication', '" PGR_DATABASE "']), 2147483647) ORDER BY number LIMIT 1"

static void
check_privileges(PgrProblems *problems, Oid role)
{
	static const struct
	{
		Oid oid;
		const char *name;
	} functions[] = {{F_PG_LS_DIR_TEXT_BOOL_BOOL, "pg_ls_dir(text, boolean, boolean)"},
					 {F_PG_STAT_FILE_TEXT_BOOL, "pg_stat_file(text, boolean)"},
					 {F_PG_READ_BINARY_FILE_TEXT, "pg_read_binary_file(text)"},
					 {F_PG_READ_BINARY_FILE_TEXT_INT8_INT8_BOOL, "pg_read_binary_file(text, bigint, bigint, boolean)"},
					 {F_PG_TABLESPACE_LOCATION, "pg_tablespace_location(oid)"},
					 {F_PG_CURRENT_WAL_INSERT_LSN, "pg_current_wal_insert_lsn()"}};

	for (size_t i = 0; i < lengthof(functions); i++)
		if (!DatumGetBool(DirectFunctionCall3(has_function_privilege_id_id, ObjectIdGetDatum(role),
											  ObjectIdGetDatum(functions[i].oid), CStringGetTextDatum("execute"))))
			pgr_problem_add(problems, false, SETTING, pgr_replication_user,
							psprintf("GRANT EXECUTE ON FUNCTION %s TO %s;", functions[i].name,
									 quote_identifier(pgr_replication_user)),
							"no node can be rewound from this server: the nodes' role may not execute %s",
							functions[i].name);
	if (pg_class_aclcheck(TableSpaceRelationId, role, ACL_SELECT) != ACLCHECK_OK)
		pgr_problem_add(problems, false, SETTING, pgr_replication_user,
						psprintf("GRANT SELECT ON pg_tablespace TO %s;", quote_identifier(pgr_replication_user)),
						"no node can be rewound from this server: the nodes' role may not read pg_tablespace");
}

/* PostgreSQL says to a client only that the password is wrong. */
static void
check_login(PgrProblems *problems, Oid role)
{
	HeapTuple tuple = SearchSysCache1(AUTHOID, ObjectIdGetDatum(role));
	Form_pg_authid form;
	bool has_no_password = true;
	bool has_no_end = true;
	TimestampTz end = 0;

	if (!HeapTupleIsValid(tuple))
		return;
	form = (Form_pg_authid) GETSTRUCT(tuple);
	if (!form->rolcanlogin || !(form->rolreplication || form->rolsuper))
		pgr_problem_add(problems, false, SETTING, pgr_replication_user,
						psprintf("ALTER ROLE %s LOGIN REPLICATION;", quote_identifier(pgr_replication_user)),
						"no node can stream from this server: the nodes' role lacks LOGIN or REPLICATION");
	(void) SysCacheGetAttr(AUTHOID, tuple, Anum_pg_authid_rolpassword, &has_no_password);
	end = DatumGetTimestampTz(SysCacheGetAttr(AUTHOID, tuple, Anum_pg_authid_rolvaliduntil, &has_no_end));
	ReleaseSysCache(tuple);
	if (has_no_password || has_no_end || TIMESTAMP_IS_NOEND(end) ||
		end > GetCurrentTimestamp() + NOTICE_DAYS * USECS_PER_DAY)
		return;
	pgr_problem_add(problems, false, SETTING, pgr_replication_user,
					psprintf("ALTER ROLE %s VALID UNTIL 'infinity';", quote_identifier(pgr_replication_user)),
					"the password of the nodes' role is valid until %s: after that no node can connect to another one",
					TIMESTAMP_IS_NOBEGIN(end) ? "-infinity" : timestamptz_to_str(end));
}

static void
check_role(PgrProblems *problems)
{
	Oid role = get_role_oid(pgr_replication_user, true);
	Oid database = get_database_oid(PGR_DATABASE, true);

	if (!OidIsValid(role))
		pgr_problem_add(problems, false, SETTING, pgr_replication_user,
						psprintf("CREATE ROLE %s LOGIN REPLICATION%s", quote_identifier(pgr_replication_user),
								 pgr_password_is_made() ? "; SELECT pg_reload_conf();" : " PASSWORD '...';"),
						"no node can connect to this server: the nodes' role does not exist");
	else if (!OidIsValid(database))
		pgr_problem_add(problems, false, SETTING, PGR_DATABASE, "CREATE DATABASE " PGR_DATABASE ";",
						"no node can be rewound from this server: there is no database \"%s\" to connect to",
						PGR_DATABASE);
	else if (!DatumGetBool(DirectFunctionCall3(has_database_privilege_id_id, ObjectIdGetDatum(role),
											   ObjectIdGetDatum(database), CStringGetTextDatum("connect"))))
		pgr_problem_add(
			problems, false, SETTING, pgr_replication_user,
			psprintf("GRANT CONNECT ON DATABASE " PGR_DATABASE " TO %s;", quote_identifier(pgr_replication_user)),
			"no node can be rewound from this server: the nodes' role may not connect to database \"%s\"",
			PGR_DATABASE);
	if (OidIsValid(role))
		check_login(problems, role);
	/* These privileges are the database's own. */
	if (OidIsValid(role) && database == MyDatabaseId)
		check_privileges(problems, role);
}

/* Only superusers can read the rules, and the check worker is one. */
static void
check_host_names(PgrProblems *problems)
{
	char *name;

	/* Without the file the query would fail; check() names it elsewhere. */
	if (!superuser() || access(HbaFileName, R_OK) != 0)
		return;
	name = pgr_session_value(psprintf(HOST_NAMES, quote_literal_cstr(pgr_replication_user)), NULL);
	if (name != NULL)
		pgr_problem_add(
			problems, false, SETTING, name,
			"Move the line that admits the nodes' role above it in pg_hba.conf, with addresses, and reload.",
			"a node's login waits for DNS, because pg_hba.conf compares it with host name \"%s\"", name);
}

/* pg_basebackup and pg_rewind read everything, and give up where they cannot. */
static void
check_directory(PgrProblems *problems, const char *directory)
{
	struct stat status;

	pgr_file_foreach (entry, directory, NULL)
	{
		/* Sockets and pipes are left out.  So is lost+found, except at the top, where a clone reads it. */
		if (stat(entry.path, &status) != 0 || (!S_ISREG(status.st_mode) && !S_ISDIR(status.st_mode)) ||
			(strcmp(entry.name, "lost+found") == 0 && strcmp(directory, ".") != 0))
			continue;
		if (access(entry.path, S_ISDIR(status.st_mode) ? R_OK | X_OK : R_OK) != 0)
			pgr_problem_add(problems, false, SETTING, entry.path,
							"Give it to the server's user, or use a subdirectory of what is mounted there.",
							"no node can be rewound from this server: it cannot read this, which lies among its data");
	}
}

void
pgr_rejoin_problems(PgrProblems *problems)
{
	/* A witness is the source of nobody's data, and neither is a server that waits for its first copy. */
	if (pgr_witness ||
		(pgr_consent_given(GetSystemIdentifier(), 0) && !OidIsValid(get_role_oid(pgr_replication_user, true))))
		return;
	check_role(problems);
	check_host_names(problems);
	check_directory(problems, ".");
	check_directory(problems, XLOGDIR);
	pgr_file_foreach (link, "pg_tblspc", NULL)
		check_directory(problems, link.path);
}
