/*
 * state/long_writers.c
 *		The transactions that a switchover would end, for its dry run.
 *
 * The words have no statement in them, because the caller need not have the right to see it.
 */
#include "postgres.h"

#include "base/compat.h"

#include "commands/dbcommands.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "utils/timestamp.h"

#include "settings/settings.h"
#include "state/long_writers.h"

/* 0: it does not write.  CREATE INDEX CONCURRENTLY is several transactions, and mostly has no transaction ID. */
static TimestampTz
writes_since(const LocalPgBackendStatus *session)
{
	const PgBackendStatus *status = &session->backendStatus;

	if (status->st_procpid == MyProcPid || status->st_backendType == B_AUTOVAC_WORKER)
		return 0;
	if (status->st_progress_command == PROGRESS_COMMAND_CREATE_INDEX)
		return Min(status->st_activity_start_timestamp, status->st_xact_start_timestamp);
	return TransactionIdIsValid(session->backend_xid) ? status->st_xact_start_timestamp : 0;
}

/* The name of a role or database may be in the encoding of another database. */
static const char *
readable(const char *name)
{
	return name != NULL && pg_verifymbstr(name, (int) strlen(name), true) ? name : "?";
}

char *
pgr_long_writers_here(void)
{
	TimestampTz now = GetCurrentTimestamp();
	TimestampTz oldest_since = now;
	const PgBackendStatus *oldest = NULL;
	int count = 0;

	pgstat_clear_backend_activity_snapshot();
	for (int i = 1; i <= pgstat_fetch_stat_numbackends(); i++)
	{
		TimestampTz since = writes_since(PgrBackendStatus(i));

		if (since == 0 || !TimestampDifferenceExceeds(since, now, pgr_handover_patience))
			continue;
		count++;
		if (since <= oldest_since)
			oldest = &PgrBackendStatus(i)->backendStatus;
		oldest_since = Min(oldest_since, since);
	}
	if (oldest == NULL)
		return "";
	return psprintf("the writing transaction of process %d (role \"%s\", database \"%s\", application \"%s\"), which "
					"has been open for %d s%s",
					oldest->st_procpid, readable(GetUserNameFromId(oldest->st_userid, true)),
					readable(get_database_name(oldest->st_databaseid)), oldest->st_appname,
					(int) ((now - oldest_since) / USECS_PER_SEC),
					count > 1 ? psprintf(", and %d more", count - 1) : "");
}
