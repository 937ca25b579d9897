/*
 * restart/trial_checks.c
 *		The process of a trial (trial.c) examines what the second half of a start
 *		would do with the settings.
 *
 * Each check prints its verdict and ends the process if it finds something.
 */
#include "postgres.h"
#include "base/compat.h"

#include <limits.h>
#include <netdb.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fmgr.h"
#include "libpq/hba.h"
#include "libpq/libpq.h"
#include "miscadmin.h"
#include "postmaster/postmaster.h"
#include "postmaster/syslogger.h"
#include "storage/ipc.h"
#include "storage/pg_shmem.h"
#include "utils/guc.h"
#include "utils/varlena.h"

#include "base/files.h"
#include "restart/trial.h"
#include "settings/certificate.h"
#include "settings/settings.h"

#define MEGABYTE ((size_t) 1024 * 1024)

/* The exit status, which pgr_trial_run() returns. */
#define KEEPS_VOTE 0
#define LOSES_VOTE 1

static bool uses_ssl;
static char *stand_in;
static const char *last_verdict = ""; /* if no check finds anything worse */

static void
conclude(int status, const char *verdict)
{
	dprintf(STDOUT_FILENO, PGR_TRIAL_VERDICT "%s\n", verdict);
	_exit(status);
}

static const char *
next(const char *name)
{
	return GetConfigOption(name, false, false);
}

static const char *
running(const char *name)
{
	return GetConfigOption(psprintf(PGR_TRIAL_PREFIX "%s", name), true, false);
}

static bool
changes(const char *name)
{
	return running(name) != NULL && strcmp(next(name), running(name)) != 0;
}

static List *
items_of(const char *name)
{
	List *items;

	if (!SplitDirectoriesString(pstrdup(next(name)), ',', &items))
		conclude(KEEPS_VOTE, psprintf("%s is not a list", name));
	return items;
}

static void
check_node(void)
{
	if (!pgr_config.configured)
		conclude(LOSES_VOTE, "pg_replica.nodes and pg_replica.node_name are not set");
	if (!pgr_config.valid)
		conclude(LOSES_VOTE, pgr_config.mistake);
	if (changes("pg_replica.node_name") || changes("pg_replica.state_dir"))
		conclude(LOSES_VOTE, "pg_replica.node_name or pg_replica.state_dir has changed: stop and start this server by "
							 "hand for that");
}

/* The others use the port that this node's entry names.  It differs from the setting only where it is translated. */
static void
check_port(const char *name, int port, int listed, int listed_before)
{
	if (changes(name) && port != listed && listed == listed_before)
		conclude(LOSES_VOTE, psprintf("%s is %d, but the other nodes would go on using %d: change the entry of %s in "
									  "this server's pg_replica.nodes, too, and reload",
									  name, port, listed, pgr_node_name));
}

static void
check_ports(const PgrNode *self)
{
	PgrNode before[PGR_MAX_NODES];

	for (int i = pgr_nodes_parse(running("pg_replica.nodes"), before, PGR_MAX_NODES) - 1; i >= 0; i--)
		if (strcmp(before[i].name, self->name) == 0)
		{
			check_port("port", PostPortNumber, self->port, before[i].port);
			check_port("pg_replica.port", pgr_config.listen_port, self->raft_port, before[i].raft_port);
		}
}

static struct addrinfo *
addresses_of(const char *host, int port)
{
	struct addrinfo hints = {.ai_flags = AI_PASSIVE, .ai_socktype = SOCK_STREAM};
	struct addrinfo *found;

	errno = EADDRNOTAVAIL;
	return getaddrinfo(strcmp(host, "*") == 0 ? NULL : host, psprintf("%d", port), &hints, &found) == 0 ? found : NULL;
}

/* Whether a socket can be bound to one of these addresses; errno says why not. */
static bool
can_bind(const struct addrinfo *addresses)
{
	for (const struct addrinfo *at = addresses; at != NULL; at = at->ai_next)
	{
		int fd = socket(at->ai_family, SOCK_STREAM, 0);
		int on = 1;

		if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
			bind(fd, at->ai_addr, at->ai_addrlen) == 0)
			return close(fd) == 0;
	}
	return false;
}

static bool
covers(const char *host, const struct addrinfo *wanted)
{
	for (const struct addrinfo *at = addresses_of(host, 0); at != NULL; at = at->ai_next)
		for (const struct addrinfo *one = wanted; one != NULL; one = one->ai_next)
			if (at->ai_addrlen == one->ai_addrlen && memcmp(at->ai_addr, one->ai_addr, at->ai_addrlen) == 0)
				return true;
	return strcmp(host, "*") == 0 || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}

/* The running server holds its port, so only a new port is tried.  An own address that is not here is translated. */
static void
check_addresses(const char *name, int new_port, const PgrNode *self)
{
	const struct addrinfo *own;
	const char *failure = NULL;
	bool covered = false;
	ListCell *cell;

	if (new_port == 0 && !changes(name))
		return;
	own = addresses_of(self->host, 0);
	foreach (cell, items_of(name))
	{
		if (can_bind(addresses_of(lfirst(cell), new_port)))
			covered = covered || covers(lfirst(cell), own);
		else
			failure = psprintf("%s: the server cannot listen on \"%s\"%s: %m", name, (char *) lfirst(cell),
							   new_port == 0 ? "" : psprintf(", port %d", new_port));
	}
	if (failure != NULL && (!covered || strcmp(name, "listen_addresses") != 0))
		conclude(KEEPS_VOTE, failure);
	if (failure != NULL)
		last_verdict = psprintf("%s" PGR_TRIAL_STARTS_ANYWAY, failure);
	if (!covered && changes(name) && can_bind(own))
		conclude(KEEPS_VOTE, psprintf("%s lacks \"%s\", where the other nodes look for this one", name, self->host));
}

static void
check_directories(void)
{
	char *parent = make_absolute_path(Log_directory);
	ListCell *cell;

	/* A name with "@" is in the abstract namespace. */
	foreach (cell, items_of("unix_socket_directories"))
		if (*(char *) lfirst(cell) != '@' && access(lfirst(cell), W_OK | X_OK) != 0)
			conclude(KEEPS_VOTE,
					 psprintf("unix_socket_directories: no socket can be made in \"%s\": %m", (char *) lfirst(cell)));
	/* Postgres makes the log's directory, but not the one above it. */
	get_parent_directory(parent);
	if (Logging_collector && access(pgr_file_exists(Log_directory) ? Log_directory : parent, W_OK | X_OK) != 0)
		conclude(KEEPS_VOTE, psprintf("log_directory: no log can be written in \"%s\": %m", Log_directory));
}

/* The logging collector's first file is opened at the start.  Postgres makes no directory that log_filename names. */
static void
check_log_file(void)
{
	pg_time_t now = time(NULL);
	char name[MAXPGPATH] = "";
	char *path, *parent, *file;
	struct stat status;
	bool can_write;

	if (!Logging_collector)
		return;
	(void) pg_strftime(name, sizeof(name) - 1, Log_filename, pg_localtime(&now, log_timezone));
	path = psprintf("%s/%s", Log_directory, name);
	file = last_dir_separator(path) + 1;
	parent = pnstrdup(path, file - path);
	canonicalize_path(parent);
	if (stat(path, &status) == 0)
		can_write = !S_ISDIR(status.st_mode) && access(path, W_OK) == 0;
	else
		can_write = *file != '\0' && strlen(file) <= NAME_MAX &&
					(strcmp(parent, Log_directory) == 0 || access(parent, W_OK | X_OK) == 0);
	if (!can_write)
		conclude(KEEPS_VOTE,
				 psprintf("log_filename is relative to log_directory: file \"%s\" cannot be written", path));
}

static bool
is_trial_of_files(void)
{
	return GetConfigOption(PGR_TRIAL_OF_FILES, true, false) != NULL;
}

/* PostgreSQL has just logged the cause.  For files that nobody can look at, that message stays the last one. */
static void
conclude_after_log(const char *verdict)
{
	if (is_trial_of_files())
		_exit(LOSES_VOTE);
	conclude(KEEPS_VOTE, verdict);
}

/* A start does not load them, but no session begins without them. */
static void
check_session_libraries(void)
{
	if (is_trial_of_files() &&
		(changes("session_preload_libraries") || changes("local_preload_libraries") || changes("dynamic_library_path")))
		process_session_preload_libraries();
}

/* Only the archiver loads it. */
static void
check_archive_library(void)
{
	if (is_trial_of_files() && next("archive_library")[0] != '\0' &&
		(changes("archive_library") || changes("dynamic_library_path")))
		(void) load_external_function(next("archive_library"), "_PG_archive_module_init", true, NULL);
}

static void
check_files(void)
{
	/* "postgres -C" has turned off the messages that name the cause. */
	if (is_trial_of_files())
		SetConfigOption("log_min_messages", "log", PGC_SUSET, PGC_S_OVERRIDE);
	EnableSSL = uses_ssl;
	pgr_certificate_use(pgr_certificate_is_made() ? pgr_state_dir : stand_in);
	if (!load_hba())
		conclude_after_log(psprintf("hba_file: \"%s\" cannot be loaded, see pg_hba_file_rules", HbaFileName));
	/* A command that asks a person for the key's passphrase is run only by a real start. */
	if (EnableSSL && (ssl_passphrase_command[0] == '\0' || ssl_passphrase_command_supports_reload) &&
		secure_initialize(false) != 0)
		conclude_after_log("ssl_cert_file, ssl_key_file or another setting for TLS cannot be used; a reload logs why");
}

static long
number_in(const char *directory, const char *name)
{
	char text[32];

	return pgr_file_read_start(psprintf("%s/%s", directory, name), text, sizeof(text)) ? atol(text) : 0;
}

/* The running server may use huge pages itself, so all of them count, not only those that are free. */
static void
check_huge_pages(void)
{
	const char *pool =
		huge_page_size == 0 ? "/proc/sys/vm" : psprintf("/sys/kernel/mm/hugepages/hugepages-%dkB", huge_page_size);
	long there = number_in(pool, "nr_hugepages") + number_in(pool, "nr_overcommit_hugepages");
	long needed = atol(next("shared_memory_size_in_huge_pages"));

	if (there < needed)
		conclude(KEEPS_VOTE,
				 psprintf("huge_pages is on: the server needs %ld, and the machine has %ld", needed, there));
}

/* With vm.overcommit_memory = 2 the memory of the running server is free only when that has ended. */
static void
check_memory(void)
{
	long needed = atol(next("shared_memory_size"));
	long more = needed - atol(running("shared_memory_size"));
	long tried = number_in("/proc/sys/vm", "overcommit_memory") == 2 ? more : needed;

	if (more > 0 &&
		mmap(NULL, tried * MEGABYTE, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0) == MAP_FAILED)
		conclude(KEEPS_VOTE,
				 psprintf("there is not enough memory for shared_buffers and other shared memory, %ld MB", needed));
}

/* "postgres -C" exits with 0 when it has computed the size of shared memory. */
static void
check_at_exit(int code, Datum argument)
{
	const PgrNode *self;

	if (code != 0)
		return;
	check_node();
	self = &pgr_config.nodes[pgr_config.self];
	/* A server that has called join() is no node yet. */
	if (running("pg_replica.nodes") != NULL)
		check_ports(self);
	check_addresses("listen_addresses", changes("port") ? PostPortNumber : 0, self);
	check_addresses("pg_replica.listen_addresses", 0, self);
	check_directories();
	check_log_file();
	check_files();
	check_session_libraries();
	check_archive_library();
	if (huge_pages == HUGE_PAGES_ON)
		check_huge_pages();
	else
		check_memory();
	conclude(KEEPS_VOTE, last_verdict);
}

void
pgr_trial_begin(void)
{
	const char *data = running("data_directory");

	if (data == NULL)
		return;
	/* Relative paths begin in the real data directory.  No exit may remove the postmaster.pid that is there. */
	on_exit_reset();
	stand_in = pstrdup(DataDir);
	SetDataDir(data);
	ChangeToDataDir();
	/* Postgres would load the key next, and might ask a person for its passphrase. */
	uses_ssl = EnableSSL;
	EnableSSL = false;
	on_proc_exit(check_at_exit, 0);
}
