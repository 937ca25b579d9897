/*
 * base/process.c
 *		Processes of pg_replica beside Postgres's own.
 */
#include "postgres.h"

#include <dlfcn.h>
#include <sys/wait.h>

#include "miscadmin.h"
#include "postmaster/bgworker.h"

#include "base/clock.h"
#include "base/process.h"

bool pgr_is_before_start = false;
bool pgr_process_wants_no_workers = false;

/*
 * The library is named by the path it was loaded from: a plain name is
 * looked up anew at each start of the worker, and with a library that was
 * preloaded by its path it would not be found, again and again.
 */
void
pgr_process_describe_worker(BackgroundWorker *worker, const char *name, const char *function)
{
	Dl_info library;
	const char *path = "pg_replica";

	if (dladdr((void *) pgr_process_register_worker, &library) != 0 && library.dli_fname[0] == '/' &&
		strlen(library.dli_fname) < sizeof(worker->bgw_library_name))
		path = library.dli_fname;

	memset(worker, 0, sizeof(*worker));
	worker->bgw_flags = BGWORKER_SHMEM_ACCESS;
	worker->bgw_start_time = BgWorkerStart_PostmasterStart;
	worker->bgw_restart_time = BGW_NEVER_RESTART;
	strlcpy(worker->bgw_library_name, path, sizeof(worker->bgw_library_name));
	strlcpy(worker->bgw_function_name, function, sizeof(worker->bgw_function_name));
	strlcpy(worker->bgw_name, name, sizeof(worker->bgw_name));
	strlcpy(worker->bgw_type, name, sizeof(worker->bgw_type));
}

void
pgr_process_register_worker(const char *name, const char *function, int restart_time)
{
	BackgroundWorker worker;

	if (pgr_process_wants_no_workers)
		return;
	pgr_process_describe_worker(&worker, name, function);
	worker.bgw_restart_time = restart_time;
	if (!IsUnderPostmaster)
		RegisterBackgroundWorker(&worker);
	else if (!RegisterDynamicBackgroundWorker(&worker, NULL))
		ereport(LOG, (errmsg("pg_replica could not start the worker \"%s\"", name),
					  errhint("Raise max_worker_processes, and restart the server.")));
}

bool
pgr_process_has_ended(PgrChild *child, int *status)
{
	if (child->pid <= 0 || waitpid(child->pid, status, WNOHANG) != child->pid)
		return false;
	child->pid = 0;
	return true;
}

bool
pgr_process_fork_again(PgrChild *child)
{
	if (child->pid > 0 || (child->forked_ms != 0 && pgr_now_ms() - child->forked_ms < PGR_REFORK_MS))
		return false;
	fflush(NULL);
	child->forked_ms = pgr_now_ms();
	child->pid = fork();
	return child->pid == 0;
}
