/*
 * settings/compared.c
 *		Settings that make a server behave otherwise, should it become the primary.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/twophase.h"
#include "lib/stringinfo.h"
#include "miscadmin.h"
#include "storage/lock.h"
#include "utils/guc.h"

#include "settings/certificate.h"
#include "settings/compared.h"
#include "settings/settings.h"

#define RESULTS "statements give other results, or fail"
#define LIMITS "statements or sessions end sooner or later than now"
#define DURABILITY "commits may be less safe against a loss, or slower"
#define LIBRARIES "functions and settings of the missing library do not work"
#define AUDIT "the server log records other things, which an audit may miss"

const PgrCompared pgr_compared[] = {
	{"server_version", PGR_FIRST_WORD, "another release of PostgreSQL serves",
	 "Install the same release on all nodes, one after the other."},
	{"data_checksums", PGR_AS_IT_IS, "damaged pages are not noticed where they are off",
	 "Where they are off, stop the server, run \"pg_checksums --enable\" and start it: the standbys first."},
	{"lock table", PGR_LOCKS, "or before it, a transaction with many locks can stop replay where the table is smaller",
	 "Give all nodes the same max_locks_per_transaction, max_connections, max_prepared_transactions, "
	 "max_worker_processes, max_wal_senders and autovacuum_max_workers (from PostgreSQL 18 on, "
	 "autovacuum_worker_slots), and restart them; or name lock table in pg_replica.expected_differences."},
	{"shared_preload_libraries", PGR_LIST, LIBRARIES},
	{"session_preload_libraries", PGR_LIST, LIBRARIES},
	{"local_preload_libraries", PGR_LIST, LIBRARIES},
	{"wal_level", PGR_AS_IT_IS, "logical replication ends unless it is logical"},
	{"archive_mode", PGR_ARCHIVING, "WAL may be missing in the archive, and with it every restore to a later moment"},
	{"summarize_wal", PGR_AS_IT_IS, "incremental backups fail where it was off"},
	{"track_commit_timestamp", PGR_AS_IT_IS, "times of commits are not known where it is off"},
	{"synchronous_commit", PGR_AS_IT_IS, DURABILITY},
	{"pg_replica.sync_mode", PGR_SYNC, DURABILITY},
	{"pg_replica.allow_weaker_commit", PGR_AS_IT_IS, DURABILITY},
	{"pg_replica.allow_unlogged", PGR_AS_IT_IS, "new tables that are declared UNLOGGED are stored otherwise"},
	{"pg_replica.election_timeout", PGR_AS_IT_IS, "a lost primary is detected sooner or later than now"},
	{"pg_replica.role_change_command", PGR_WHETHER_SET, "nobody is told of the new primary where it is not set"},
	{"pg_replica.health_check_command", PGR_WHETHER_SET, "the new primary is not checked where it is not set"},
	{"pg_replica.http_listen", PGR_WHETHER_SET, "load balancers do not find the new primary where it is not set"},
	{"ssl", PGR_AS_IT_IS, "clients that demand TLS are refused where it is off"},
	{"ssl_cert_file", PGR_CERTIFICATE, "clients that verify the server are refused where its certificate is self-made",
	 "Give each node your certificate and its key, and reload; or, if this is planned, name ssl_cert_file in "
	 "pg_replica.expected_differences on all nodes."},
	{"ssl_ca_file", PGR_WHETHER_SET, "clients cannot log in with a certificate where it is not set"},
	{"ssl_crl_file", PGR_WHETHER_SET, "revoked certificates of clients may be accepted where it is not set"},
	{"ssl_min_protocol_version", PGR_AS_IT_IS, "old clients may be refused"},
	{"password_encryption", PGR_AS_IT_IS, "new passwords are stored otherwise, and old clients may not know the way"},
	{"autovacuum", PGR_AS_IT_IS, "tables are not vacuumed where it is off"},
	{"session_replication_role", PGR_AS_IT_IS, "triggers and foreign keys work otherwise"},
	{"row_security", PGR_AS_IT_IS, RESULTS},
	{"search_path", PGR_AS_IT_IS, RESULTS},
	{"default_transaction_isolation", PGR_AS_IT_IS, RESULTS},
	{"default_transaction_read_only", PGR_AS_IT_IS, RESULTS},
	{"default_transaction_deferrable", PGR_AS_IT_IS, RESULTS},
	{"default_text_search_config", PGR_AS_IT_IS, RESULTS},
	{"default_table_access_method", PGR_AS_IT_IS, "new tables are stored otherwise"},
	{"default_tablespace", PGR_AS_IT_IS, "new tables are stored elsewhere"},
	{"default_toast_compression", PGR_AS_IT_IS, "new rows are stored otherwise"},
	{"default_statistics_target", PGR_AS_IT_IS, "queries may get other plans"},
	{"TimeZone", PGR_AS_IT_IS, RESULTS},
	{"DateStyle", PGR_AS_IT_IS, RESULTS},
	{"IntervalStyle", PGR_AS_IT_IS, RESULTS},
	{"lc_monetary", PGR_AS_IT_IS, RESULTS},
	{"lc_numeric", PGR_AS_IT_IS, RESULTS},
	{"lc_time", PGR_AS_IT_IS, RESULTS},
	{"bytea_output", PGR_AS_IT_IS, RESULTS},
	{"extra_float_digits", PGR_AS_IT_IS, RESULTS},
	{"standard_conforming_strings", PGR_AS_IT_IS, RESULTS},
	{"transform_null_equals", PGR_AS_IT_IS, RESULTS},
	{"statement_timeout", PGR_AS_IT_IS, LIMITS},
	{"lock_timeout", PGR_AS_IT_IS, LIMITS},
	{"transaction_timeout", PGR_AS_IT_IS, LIMITS},
	{"idle_in_transaction_session_timeout", PGR_AS_IT_IS, LIMITS},
	{"idle_session_timeout", PGR_AS_IT_IS, LIMITS},
	{"log_statement", PGR_AS_IT_IS, AUDIT},
	{"log_connections", PGR_LIST, AUDIT},
	{"log_disconnections", PGR_AS_IT_IS, AUDIT},
	{"log_replication_commands", PGR_AS_IT_IS, AUDIT},
	{"log_min_messages", PGR_LIST, AUDIT},
	{"log_min_error_statement", PGR_AS_IT_IS, AUDIT},
	{"log_error_verbosity", PGR_AS_IT_IS, AUDIT},
	{"log_line_prefix", PGR_ESCAPES, AUDIT},
	{"log_destination", PGR_LIST, AUDIT},
	{"logging_collector", PGR_AS_IT_IS, AUDIT},
	{"pgaudit.log", PGR_LIST, AUDIT},
	{"pgaudit.role", PGR_AS_IT_IS, AUDIT},
	{"pgaudit.log_catalog", PGR_AS_IT_IS, AUDIT},
	{"pgaudit.log_parameter", PGR_AS_IT_IS, AUDIT},
	{"pgaudit.log_relation", PGR_AS_IT_IS, AUDIT},
	{"pgaudit.log_statement", PGR_AS_IT_IS, AUDIT},
};
const int pgr_n_compared = lengthof(pgr_compared);

/* "$libdir/b.so, a" is "a, b". */
static char *
items_in(const char *value)
{
	char *names[256];
	int n = 0;
	char *rest = pstrdup(value);
	char *name;
	StringInfoData sorted;

	while (n < lengthof(names) && (name = strtok_r(rest, ", \"", &rest)) != NULL)
	{
		char *slash = strrchr(name, '/');
		size_t length;

		name = slash != NULL ? slash + 1 : name;
		length = strlen(name);
		if (length > 3 && strcmp(name + length - 3, ".so") == 0)
			name[length - 3] = '\0';
		names[n++] = name;
	}
	qsort(names, n, sizeof(char *), pg_qsort_strcmp);
	initStringInfo(&sorted);
	for (int i = 0; i < n; i++)
		if (i == 0 || strcmp(names[i], names[i - 1]) != 0)
			appendStringInfo(&sorted, "%s%s", sorted.len == 0 ? "" : ", ", names[i]);
	return sorted.data;
}

/* "db1 %m [%-5p] " is "%m%p". */
static char *
escapes_in(const char *value)
{
	char *escapes = "";

	while ((value = strchr(value, '%')) != NULL)
	{
		value += 1 + strspn(value + 1, "-0123456789");
		if (*value != '\0')
			escapes = psprintf("%s%%%c", escapes, *value++);
	}
	return pstrdup(escapes);
}

static bool
is_set(const char *setting)
{
	const char *value = GetConfigOption(setting, true, false);

	return value != NULL && value[0] != '\0';
}

/* The manual's way to archive nothing for a while. */
static bool
discards(const char *command)
{
	return strcmp(command, "/bin/true") == 0 || strcmp(command, "true") == 0;
}

static const char *
archiving(const char *mode)
{
	if (strcmp(mode, "off") == 0)
		return mode;
	if (is_set("archive_library"))
		return "on";
	if (!is_set("archive_command"))
		return "on, without archive_command";
	return discards(GetConfigOption("archive_command", false, false)) ? "on, but archive_command does nothing" : "on";
}

char *
pgr_compared_value(const PgrCompared *compared)
{
	struct config_generic *setting = pgr_find_setting(compared->setting);
	const char *value = GetConfigOption(compared->setting, true, false);

	if (compared->as == PGR_LOCKS)
		return psprintf(INT64_FORMAT " locks", (int64) max_locks_per_xact * (MaxBackends + max_prepared_xacts));
	/* A library that is not loaded has left its settings as they were written. */
	if (setting == NULL || value == NULL || (setting->flags & GUC_CUSTOM_PLACEHOLDER) != 0)
		return NULL;
	switch (compared->as)
	{
		case PGR_FIRST_WORD:
			return pnstrdup(value, strcspn(value, " "));
		case PGR_WHETHER_SET:
			return pstrdup(value[0] != '\0' ? "set" : "not set");
		case PGR_LIST:
			return items_in(value);
		case PGR_ESCAPES:
			return escapes_in(value);
		case PGR_CERTIFICATE:
			return pstrdup(pgr_certificate_is_self_made() ? "self-made" : PGR_OPERATORS_CERTIFICATE);
		case PGR_ARCHIVING:
			return pstrdup(archiving(value));
		case PGR_SYNC:
			if (pgr_sync_mode == PGR_SYNC_OFF || pgr_sync_standbys == 0)
				return pstrdup(value);
			return psprintf("%s with pg_replica.sync_standbys = %d", value, pgr_sync_standbys);
		case PGR_LOCKS:
		case PGR_AS_IT_IS:
			break;
	}
	/* With its unit.  What is shown of other types may depend on the fence. */
	return setting->vartype == PGC_INT ? GetConfigOptionByName(compared->setting, NULL, false) : pstrdup(value);
}
