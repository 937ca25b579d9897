/*
 * install/reception.c
 *		A worker that answers those who join, from found() or join() to the
 *		restart.
 *
 * Nobody else listens until then, so whether the port is open and the secret
 * the same would be known only when the servers have restarted and wait for
 * each other.  It speaks the nodes' own protocol, has no data, and dials
 * nobody.
 */
#include "postgres.h"

#include <poll.h>
#include <signal.h>

#include "base/compat.h"

#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "storage/ipc.h"
#include "storage/lwlock.h"
#include "storage/pmsignal.h"
#include "storage/shmem.h"

#include "base/clock.h"
#include "base/process.h"
#include "base/text.h"
#include "install/installation.h"
#include "peers/addresses.h"
#include "peers/auth.h"
#include "peers/internal.h"
#include "state/findings.h"

#define LOOK_MS 1000
#define LISTENS_WITHIN_MS 5000

extern PGDLLEXPORT void pgr_reception_main(Datum argument);

/*
 * The arguments of the last call of found() or join().  The settings are not read for it: an
 * operator may have to write them, and the postmaster has not read them.
 */
typedef struct PgrReception
{
	pid_t pid; /* of the worker; 0: there is none */
	PgrConfig config;
	char secret_file[MAXPGPATH];
	bool founds;
	uint8 note;
	bool listens; /* the worker has read all this, and has tried to open its port */
} PgrReception;

/* With its lock.  A library that is not preloaded gets the shared memory that the server has left over. */
static PgrReception *
take_shared(void)
{
	PgrReception *reception;
	bool found;

	LWLockAcquire(AddinShmemInitLock, LW_EXCLUSIVE);
	reception = ShmemInitStruct("pg_replica reception", sizeof(PgrReception), &found);
	if (!found)
		memset(reception, 0, sizeof(PgrReception));
	return reception;
}

static void
leave(int code, Datum argument)
{
	take_shared()->pid = 0;
	LWLockRelease(AddinShmemInitLock);
}

/* False: another process is the reception. */
static bool
enter(void)
{
	PgrReception *reception = take_shared();
	bool is_free = reception->pid == 0;

	if (is_free)
		reception->pid = MyProcPid;
	LWLockRelease(AddinShmemInitLock);
	if (is_free)
		before_shmem_exit(leave, (Datum) 0);
	return is_free;
}

static bool
prepare(void)
{
	PgrReception *reception = take_shared();
	char secret_file[MAXPGPATH];
	char problem[512];

	pgr_config = reception->config;
	pgr_handshake_list = reception->founds ? pgr_install_list_number(&pgr_config) : 0;
	pgr_handshake_note = reception->note;
	strlcpy(secret_file, reception->secret_file, sizeof(secret_file));
	LWLockRelease(AddinShmemInitLock);
	if (!pgr_auth_load(secret_file, problem, sizeof(problem)))
	{
		ereport(LOG, (errmsg("pg_replica cannot answer those who join the cluster: %s", problem)));
		return false;
	}
	if (pgr_addresses == NULL)
	{
		pgr_findings_init();
		pgr_addresses_init();
	}
	pgr_connections_init(0);
	pgr_connections_tick(pgr_now_ms());
	take_shared()->listens = true;
	LWLockRelease(AddinShmemInitLock);
	return true;
}

void
pgr_reception_main(Datum argument)
{
	struct pollfd fds[PGR_NET_POLL_MAX];

	pqsignal(SIGTERM, SignalHandlerForShutdownRequest);
	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	BackgroundWorkerUnblockSignals();
	if (!enter() || !prepare())
		return;
	while (!ShutdownRequestPending && PostmasterIsAlive())
	{
		int64 now = pgr_now_ms();
		PgrNetEvent event;
		int n;

		/* the function was called again, with another list */
		if (ConfigReloadPending)
		{
			ConfigReloadPending = false;
			pgr_connections_close();
			if (!prepare())
				return;
		}
		pgr_connections_tick(now);
		n = pgr_connections_poll_set(fds, PGR_NET_POLL_MAX, false, -1);
		if (poll(fds, n, (int) Max(0, Min(pgr_connections_next_tick() - now, LOOK_MS))) > 0)
			pgr_connections_handle(fds, n, pgr_now_ms());
		while (pgr_connections_next(&event))
			;
	}
	pgr_connections_close();
}

bool
pgr_reception_is_open(void)
{
	bool was_told = take_shared()->config.n_nodes > 0;

	LWLockRelease(AddinShmemInitLock);
	return was_told;
}

/* Until its restart the founder may have no TLS, and then join() cannot log in to ask what commits wait for. */
static const char *const modes[] = {NULL, NULL, "off", "quorum", "quorum_available", "auto"};
#define NOTE_STANDBY 8
#define NOTE_NO_TRUST 128 /* nor for its rules */

static uint8
note_of_founder(const PgrInstallation *it)
{
	const char *standbys = pgr_install_file_setting("pg_replica.sync_standbys");
	int mode = PGR_NOTE_NONE + 1;

	while (mode + 1 < lengthof(modes) && pg_strcasecmp(modes[mode], it->sync_mode) != 0)
		mode++;
	return mode + NOTE_STANDBY * (standbys != NULL ? atoi(standbys) : it->sync.standbys) +
		   (pgr_trust_has_rules() ? 0 : NOTE_NO_TRUST);
}

void
pgr_reception_take_note(PgrInstallation *it, int node)
{
	int mode = pgr_peers[node].note % NOTE_STANDBY;

	if (mode >= lengthof(modes) || modes[mode] == NULL)
		return;
	it->sync.mode = modes[mode];
	it->sync.standbys = pgr_peers[node].note % NOTE_NO_TRUST / NOTE_STANDBY;
	it->founder_has_no_trust = pgr_peers[node].note >= NOTE_NO_TRUST;
}

/* True: there is a worker, and it has been told. */
static bool
tell(const PgrInstallation *it, bool founds)
{
	uint8 note = founds ? note_of_founder(it) : PGR_NOTE_NONE;
	PgrReception *reception = take_shared();
	pid_t pid = reception->pid;

	reception->config = it->config;
	reception->founds = founds;
	reception->note = note;
	reception->listens = false;
	strlcpy(reception->secret_file, it->secret_file, sizeof(reception->secret_file));
	if (pid != 0)
		(void) kill(pid, SIGHUP);
	LWLockRelease(AddinShmemInitLock);
	return pid != 0;
}

/* A script calls join() on the next server as soon as it has the answer of this one. */
static void
await_listening(void)
{
	for (int64 until = pgr_now_ms() + LISTENS_WITHIN_MS; pgr_now_ms() < until; pg_usleep(5000))
	{
		bool listens = take_shared()->listens;

		LWLockRelease(AddinShmemInitLock);
		if (listens)
			return;
	}
}

void
pgr_reception_begin(const PgrInstallation *it, bool founds)
{
	BackgroundWorker worker;
	BackgroundWorkerHandle *handle;
	pid_t pid;

	pgr_process_describe_worker(&worker, "pg_replica reception", "pgr_reception_main");
	worker.bgw_start_time = BgWorkerStart_ConsistentState;
	worker.bgw_notify_pid = MyProcPid;
	if (tell(it, founds) || (RegisterDynamicBackgroundWorker(&worker, &handle) &&
							 WaitForBackgroundWorkerStartup(handle, &pid) == BGWH_STARTED))
		await_listening();
	else
		ereport(WARNING, (errmsg("this server cannot answer those who join the cluster before it has restarted"),
						  errhint("Restart it first, or raise max_worker_processes.")));
}
