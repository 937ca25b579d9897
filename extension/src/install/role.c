/*
 * install/role.c
 *		The role with which the nodes connect to each other.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xlog.h"
#include "executor/spi.h"
#include "libpq/crypt.h"
#include "libpq/scram.h"
#include "utils/builtins.h"

#include "base/own_session.h"
#include "install/installation.h"

/* If somebody else uses the usual one. */
#define OTHER_USER "node_replicator"

static void
execute(const char *sql)
{
	SPI_connect();
	if (SPI_execute(sql, false, 0) < 0)
		elog(ERROR, "could not execute: %s", sql);
	SPI_finish();
}

typedef enum Role
{
	ROLE_MISSING,
	ROLE_READY,
	ROLE_OF_OTHERS /* it has another password */
} Role;

static Role
role_now(const char *user, const char *password)
{
	const char *detail = NULL;
	char *stored = pgr_session_value("SELECT coalesce(rolpassword, '') FROM pg_authid WHERE rolname = $1", user);

	if (stored == NULL)
		return ROLE_MISSING;
	return stored[0] != '\0' && plain_crypt_verify(user, stored, password, &detail) == STATUS_OK ? ROLE_READY
																								 : ROLE_OF_OTHERS;
}

/* The standbys of today may log in with a role of the usual name, and must go on. */
void
pgr_install_choose_user(PgrInstallation *it, bool asked_for)
{
	if (role_now(it->user, it->password) != ROLE_OF_OTHERS || !it->passfile_is_ours)
		return;
	if (asked_for || strcmp(it->user, OTHER_USER) == 0)
		ereport(ERROR, (errcode(ERRCODE_DUPLICATE_OBJECT),
						errmsg("role \"%s\" exists already, with another password", it->user),
						errhint("Let this function make a role of its own: replication_user => '...'.")));
	it->user = OTHER_USER;
	pgr_install_choose_user(it, false);
}

/* A standby has the role that found() has made, and knows it by its password. */
void
pgr_install_recognize_user(PgrInstallation *it)
{
	if (RecoveryInProgress() && role_now(it->user, it->password) == ROLE_OF_OTHERS &&
		role_now(OTHER_USER, it->password) == ROLE_READY)
		it->user = OTHER_USER;
}

static char *
role_sql(const PgrInstallation *it)
{
	return psprintf("CREATE ROLE %s LOGIN REPLICATION PASSWORD %s;", quote_identifier(it->user),
					quote_literal_cstr(pg_be_scram_build_secret(it->password)));
}

/* The role may connect, and gets the privileges that the manual of pg_rewind asks for. */
static char *
grants_sql(const PgrInstallation *it)
{
	const char *user = quote_identifier(it->user);
	bool is_open = pgr_session_value("SELECT 1 WHERE has_database_privilege('public', $1, 'CONNECT')", PGR_DATABASE);

	return psprintf("GRANT EXECUTE ON FUNCTION pg_catalog.pg_ls_dir(text, boolean, boolean),"
					" pg_catalog.pg_stat_file(text, boolean), pg_catalog.pg_read_binary_file(text),"
					" pg_catalog.pg_read_binary_file(text, bigint, bigint, boolean) TO %s;%s",
					user, is_open ? "" : psprintf("\n    GRANT CONNECT ON DATABASE " PGR_DATABASE " TO %s;", user));
}

void
pgr_install_role(const PgrInstallation *it, bool write, StringInfo by_hand)
{
	if (role_now(it->user, it->password) != ROLE_MISSING)
		return;
	if (write)
	{
		/* Audit logs hide the password in CREATE ROLE, but show the whole text of which a GRANT is a part. */
		execute(role_sql(it));
		execute(grants_sql(it));
	}
	else
		appendStringInfo(by_hand, "\nIn the database \"" PGR_DATABASE "\":\n\n    %s\n    %s\n", role_sql(it),
						 grants_sql(it));
}
