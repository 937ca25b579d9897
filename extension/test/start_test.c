/*
 * start_test.c
 *		A start tells pg_replica.role_change_command the role before it goes on,
 *		also when the work before it is done at once.
 *
 * A plain program: it links start_children.c, and plays the postmaster and the
 * work of its children.  See run.sh beside it.
 */
#include "postgres.h"

#include <poll.h>
#include <sys/mman.h>
#include <unistd.h>

#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/proc.h"

#include "assistant/commands/role_command.h"
#include "check.h"
#include "node/worker.h"
#include "peers/addresses.h"
#include "rejoin/job.h"
#include "rejoin/work.h"
#include "restart/restart.h"
#include "start_children.h"

/* Stand-ins for the rest of the host and for the server. */
static PgrWorkShared work;
static __typeof__(*pgr_restart) restart;
PgrWorkShared *pgr_work = &work;
__typeof__(pgr_restart) pgr_restart = &restart;
char *pgr_role_change_command = "true";
int pgr_data_lock_fd = -1;
int MyProcPid;
PROC_HDR *ProcGlobal;

int
errcode(int code)
{
	return 0;
}

int
errdetail(const char *format, ...)
{
	return 0;
}

void
on_exit_reset(void)
{
}

void
InitProcessGlobals(void)
{
}

void
pgr_systemd_extend_timeout(void)
{
}

void
pgr_addresses_recall(void)
{
}

void
pgr_job_main(void)
{
	_exit(0);
}

void
pgr_worker_voter_child_main(void)
{
	_exit(0);
}

void
pgr_resolver_loop(void)
{
	_exit(0);
}

/* Shared with the children. */
static volatile struct
{
	bool start_waits;
	bool told;
} * seen;

/* The slowest child there can be: it gets on only when the start waits for it. */
void
pgr_role_tell_before_start(void)
{
	while (!seen->start_waits)
		(void) usleep(1000);
	seen->told = true;
}

int __real_poll(struct pollfd *fds, nfds_t n, int timeout);
int __wrap_poll(struct pollfd *fds, nfds_t n, int timeout);

/* The limit is long enough for the busiest machine. */
int
__wrap_poll(struct pollfd *fds, nfds_t n, int timeout)
{
	seen->start_waits = true;
	return __real_poll(fds, n, 60 * timeout);
}

int
main(void)
{
	seen = mmap(NULL, sizeof(*seen), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	pgr_children_work();
	CHECK_OR_SAY(seen->told, ": the start went on before the role was told");
	return verdict("start_test");
}
