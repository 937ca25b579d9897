/*
 * assistant/sessions/role_password.c
 *		The primary gives the replication user a new password when the cluster
 *		has a new secret, if found() made the password from the secret.
 *
 * While the former secret is accepted, nodes may have no other, and the role
 * keeps the former password.
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/xlog.h"
#include "executor/spi.h"
#include "libpq/crypt.h"
#include "libpq/scram.h"
#include "postmaster/bgworker.h"
#include "utils/builtins.h"
#include "utils/guc.h"

#include "assistant/assistant.h"
#include "assistant/sessions/role_password.h"
#include "base/clock.h"
#include "base/own_session.h"
#include "base/process.h"
#include "base/text.h"
#include "fence/fence.h"
#include "peers/auth.h"
#include "remote/password.h"

extern PGDLLEXPORT void pgr_role_password_main(Datum argument);

/* A failed change of the role is repeated only this often, so that it does not fill the log. */
#define AGAIN_MS 60000

/* The workers of check() may have the last places for a moment. */
#define PLACE_AGAIN_MS 1000

/* Loads the secret, too.  False: an operator chose the password, or nodes may still have the former secret. */
static bool
follows_from_secret(char password[PGR_PASSWORD_SIZE])
{
	char problem[256];

	return pgr_password_is_made() && pgr_auth_load(pgr_secret_file, problem, sizeof(problem)) &&
		   !pgr_auth_has_former() && pgr_password_make(false, password);
}

void
pgr_role_password_reloaded(void)
{
	pg_atomic_fetch_add_u32(&pgr_assistant->secrets, 1);
}

static bool
is_in_force(const char *password)
{
	const char *detail = NULL;
	char *stored = get_role_password(pgr_replication_user, &detail);

	return stored != NULL && plain_crypt_verify(pgr_replication_user, stored, password, &detail) == STATUS_OK;
}

static void
give_password(const char *password)
{
	(void) SPI_execute(psprintf("ALTER ROLE %s PASSWORD %s", quote_identifier(pgr_replication_user),
								quote_literal_cstr(pg_be_scram_build_secret(password))),
					   false, 0);
}

/*
 * Standbys that cannot log in confirm no commit, and keep a new primary's fence closed.  So this process gets a fence
 * of its own, which is open.  No client is told of its commit, and the next primary repeats it if it is lost.
 */
static void
commit_alone(void)
{
	static PgrFenceShared own_fence;

	pg_atomic_init_u64(&own_fence.deadline, PG_INT64_MAX);
	pgr_fence = &own_fence;
	SetConfigOption("synchronous_commit", "local", PGC_SUSET, PGC_S_OVERRIDE);
}

/* In a worker of its own, because it is a transaction, and may wait for a lock. */
void
pgr_role_password_main(Datum argument)
{
	char password[PGR_PASSWORD_SIZE];

	pgr_session_begin(PGR_DATABASE, InvalidOid);
	if (!follows_from_secret(password))
		return;
	commit_alone();
	pgr_session_transaction_begin();
	if (!is_in_force(password))
	{
		give_password(password);
		ereport(LOG, (errmsg("pg_replica gives \"%s\" the password that follows from the cluster's secret",
							 pgr_replication_user)));
	}
	pgr_session_transaction_end();
	if (pgr_password_write(password))
		pg_atomic_write_u32(&pgr_assistant->password_of, DatumGetUInt32(argument));
}

static void
start_worker(uint32 secret)
{
	static uint32 begun = 0;
	static int64 begun_ms = 0;
	BackgroundWorker worker;

	if (begun == secret && pgr_now_ms() - begun_ms < AGAIN_MS)
		return;
	pgr_process_describe_worker(&worker, "pg_replica password", "pgr_role_password_main");
	worker.bgw_flags |= BGWORKER_BACKEND_DATABASE_CONNECTION;
	worker.bgw_start_time = BgWorkerStart_RecoveryFinished;
	worker.bgw_main_arg = UInt32GetDatum(secret);
	if (!RegisterDynamicBackgroundWorker(&worker, NULL))
	{
		pgr_assistant_turn_within(PLACE_AGAIN_MS);
		return;
	}
	begun = secret;
	begun_ms = pgr_now_ms();
}

void
pgr_role_password_tend(void)
{
	char password[PGR_PASSWORD_SIZE];
	uint32 secret = pg_atomic_read_u32(&pgr_assistant->secrets);

	if (RecoveryInProgress())
		pgr_role_password_reloaded(); /* a change can be lost with the former primary */
	else if (pg_atomic_read_u32(&pgr_assistant->password_of) == secret)
		return;
	else if (follows_from_secret(password))
		start_worker(secret);
	else
		pg_atomic_write_u32(&pgr_assistant->password_of, secret);
}

/* Loads the secret, too.  The password that the role has to have now, which is the former one during a change. */
static bool
is_due(char password[PGR_PASSWORD_SIZE])
{
	char problem[256];

	return pgr_auth_load(pgr_secret_file, problem, sizeof(problem)) &&
		   pgr_password_make(pgr_auth_has_former(), password);
}

bool
pgr_role_password_will_be_reset(void)
{
	char password[PGR_PASSWORD_SIZE];

	if (!pgr_password_is_made())
		return false;
	return !is_due(password) ||
		   !(is_in_force(password) || (pgr_password_make(false, password) && is_in_force(password)));
}

bool
pgr_role_password_restore(void)
{
	char password[PGR_PASSWORD_SIZE];

	if (!is_due(password))
		return false;
	SPI_connect();
	give_password(password);
	SPI_finish();
	return true;
}

bool
pgr_role_password_is_well(char *value, size_t value_size, char *why, size_t why_size)
{
	char password[PGR_PASSWORD_SIZE];
	bool follows = follows_from_secret(password);
	bool well = !follows || RecoveryInProgress() || is_in_force(password);

	strlcpy(value, follows ? "made from the secret" : "", value_size);
	if (!follows && pgr_password_is_left_over(is_in_force))
		return pgr_fail(why, why_size,
						"the role still has the password that was made from a former secret; it follows the secret "
						"only if pg_replica.passfile begins with the line that found() writes");
	snprintf(why, why_size, "%s",
			 well ? "" : "the role has another password than the secret gives, or none, or an expired one");
	return well;
}
