/*
 * shared_settings/shared_values.c
 *		Values that set() refuses although a server would start with them.
 */
#include "postgres.h"

#include <unistd.h>

#include "base/compat.h"

#include "executor/spi.h"
#include "utils/builtins.h"

#include "base/own_session.h"
#include "http/http.h"
#include "settings/auto_conf.h"
#include "settings/raised.h"
#include "shared_settings/shared_values.h"

/* They identify one server, or cannot be tested before a start. */
#define NEVER_SHARED                                                                                       \
	"SELECT 'yes' WHERE $1 ~* '^(port|data_directory|(config|hba|ident|external_pid)_file|unix_socket_.*"  \
	"|(dynamic_)?shared_memory_type|io_method|allow_alter_system|synchronous_standby_names|pg_replica_.*"  \
	"|pg_replica[.](node_name|nodes|port|listen_addresses|state_dir|secret_file|passfile|replication_user" \
	"|conninfo_options|witness|other_cluster|sync_generation|share_settings))$'"

/* The trial runs without the data, so it sees no slots. */
#define SLOT_IN_THE_WAY                                                                 \
	"SELECT min(slot_name::text) FROM pg_replication_slots WHERE slot_type = 'logical'" \
	" AND lower($1) <> 'logical' AND current_setting('server_version_num')::int < 190000"

/* Every process parses the value at each reload.  A much longer one stalls the node worker. */
#define VALUE_LIMIT 16000

/* For each node with data: its shared values of priority and fsync, and its present priority. */
#define SHARED_VALUE(name)                                                                        \
	"(SELECT value FROM pg_replica.settings s WHERE name = '" name "' AND s.node IN ('', m.node)" \
	" ORDER BY s.node DESC LIMIT 1)"
#define SHARED_PRIORITY SHARED_VALUE("pg_replica.priority")
#define SHARED_FSYNC SHARED_VALUE("fsync")
#define CANDIDATES                                           \
	"SELECT " SHARED_PRIORITY ", " SHARED_FSYNC ", priority" \
	" FROM pg_replica.members() m WHERE state NOT IN ('witness', 'removed', 'unlisted')"

static void
check_health_port(const char *value)
{
	if (!pgr_http_listen_is_valid(value))
		ereport(ERROR, (errmsg("\"%s\" is not a numeric address with a port", value),
						errhint("Write *:8008 for all addresses, or '' to close the port.")));
	if (!pgr_http_can_listen(value))
		ereport(ERROR, (errmsg("this server cannot listen on \"%s\": %m", value),
						errhint("Use a free port, and the argument \"node\" for the address of one node.")));
}

static void
check_trace_file(const char *path)
{
	char *directory = psprintf("%s%s", is_absolute_path(path) ? "" : "./", path);

	get_parent_directory(directory);
	if (access(directory, W_OK | X_OK) != 0)
		ereport(ERROR, (errmsg("no trace can be written in \"%s\": %m", directory)));
}

/* Besides invalid values, this refuses those that pass a start and make a standby or the archiver fail afterwards. */
static void
check_value(const char *name, const char *value)
{
	const char *rival = strcmp(name, "archive_command") == 0   ? "archive_library"
						: strcmp(name, "archive_library") == 0 ? "archive_command"
															   : NULL;
	const char *its_value = rival != NULL ? pgr_conf_value(pgr_conf_files_read(), rival) : NULL;

	if (strlen(value) > VALUE_LIMIT)
		ereport(ERROR, (errmsg("a value must fit into %d kB", VALUE_LIMIT / 1000)));
	(void) set_config_option(name, value, PGC_POSTMASTER, PGC_S_TEST, GUC_ACTION_SET, false, ERROR, false);
	if (strcmp(name, "default_transaction_isolation") == 0 && pg_strcasecmp(value, "serializable") == 0)
		ereport(ERROR, (errmsg("every query on a standby would fail"),
						errhint("Use ALTER ROLE ... SET for the roles that connect only to the primary.")));
	if (strcmp(name, "pg_replica.http_listen") == 0 && value[0] != '\0')
		check_health_port(value);
	if (strcmp(name, "pg_replica.trace_file") == 0 && value[0] != '\0')
		check_trace_file(value);
	if (PG_VERSION_NUM >= 160000 && value[0] != '\0' && its_value != NULL && its_value[0] != '\0')
		ereport(ERROR, (errmsg("nothing is archived while %s is set too; set that to '' first", rival)));
}

bool
pgr_shared_name_is_allowed(const char *name)
{
	return pgr_session_value(NEVER_SHARED, name) == NULL &&
		   (GetConfigOptionFlags(name, true) & GUC_DISALLOW_IN_FILE) == 0;
}

void
pgr_shared_value_check(const char *name, const char *value)
{
	char *slot;

	if (!pgr_shared_name_is_allowed(name))
		ereport(ERROR, (errmsg("this setting cannot be shared; set it on each node")));
	if (value != NULL)
		check_value(name, value);
	if (strcmp(name, "wal_level") == 0 &&
		(slot = pgr_session_value(SLOT_IN_THE_WAY, value != NULL ? value : "")) != NULL)
		ereport(ERROR, (errmsg("logical replication slot \"%s\" has to be dropped first", slot)));
	if (strcmp(name, "max_replication_slots") == 0 &&
		atoi(pgr_session_value("SELECT count(*) FROM pg_replication_slots", NULL)) >
			atoi(value != NULL ? value : "0") + pgr_raised_on_top(name))
		ereport(ERROR, (errmsg("this server has more replication slots than that")));
}

static bool
is_zero(const char *value)
{
	int number;

	return value != NULL && parse_int(value, &number, 0, NULL) && number == 0;
}

static bool
is_off(const char *value)
{
	bool flag;

	return value != NULL && parse_bool(value, &flag) && !flag;
}

void
pgr_shared_values_check_promotion(const char *name)
{
	bool is_fsync = strcmp(name, "fsync") == 0;
	bool excludes_a_node = false;
	int level;

	if (!is_fsync && strcmp(name, "pg_replica.priority") != 0)
		return;
	level = pgr_session_secure_path();
	(void) SPI_execute(CANDIDATES, false, 0);
	AtEOXact_GUC(true, level);
	for (uint64 row = 0; row < SPI_processed; row++)
	{
		char *priority = SPI_getvalue(SPI_tuptable->vals[row], SPI_tuptable->tupdesc, 1);
		bool lacks_fsync = is_off(SPI_getvalue(SPI_tuptable->vals[row], SPI_tuptable->tupdesc, 2));
		char *present = SPI_getvalue(SPI_tuptable->vals[row], SPI_tuptable->tupdesc, 3);

		if (!lacks_fsync && !is_zero(priority != NULL ? priority : present))
			return;
		excludes_a_node = excludes_a_node || (is_fsync ? lacks_fsync : is_zero(priority));
	}
	if (excludes_a_node)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("no node could be promoted with this value of %s", name), errdetail("Nothing has changed."),
				 errhint("One node needs a priority above 0 and fsync = on. To change a single node, add "
						 "node => 'NAME'.")));
}
