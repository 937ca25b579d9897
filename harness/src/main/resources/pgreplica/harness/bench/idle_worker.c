/*
 * idle_worker.c
 *		Background workers that think of nothing, to set others beside: one sleeps
 *		for good, one wakes up ten times a second and sleeps again, and one talks
 *		to two others as the leader of an idle cluster does: each round it reads
 *		what they answered to the last one, and says something.
 */
#include "postgres.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "fmgr.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "utils/ps_status.h"

#if PG_VERSION_NUM >= 170000
#include "utils/wait_event.h"
#else
#include "pgstat.h"
#endif

#define PEERS 2
#define ROUND_MS 200
#define MESSAGE_SIZE 200

PG_MODULE_MAGIC;

extern PGDLLEXPORT void _PG_init(void);
extern PGDLLEXPORT void idle_worker_main(Datum argument);
extern PGDLLEXPORT void talking_worker_main(Datum argument);

static void
start(const char *name, const char *function, int wakes_every_ms)
{
	BackgroundWorker worker;

	memset(&worker, 0, sizeof(worker));
	worker.bgw_flags = BGWORKER_SHMEM_ACCESS;
	worker.bgw_start_time = BgWorkerStart_PostmasterStart;
	worker.bgw_restart_time = 1;
	snprintf(worker.bgw_library_name, sizeof(worker.bgw_library_name), "%s", IDLE_WORKER_LIBRARY);
	snprintf(worker.bgw_function_name, sizeof(worker.bgw_function_name), "%s", function);
	snprintf(worker.bgw_name, sizeof(worker.bgw_name), "%s", name);
	snprintf(worker.bgw_type, sizeof(worker.bgw_type), "%s", name);
	worker.bgw_main_arg = Int32GetDatum(wakes_every_ms);
	RegisterBackgroundWorker(&worker);
}

void
_PG_init(void)
{
	start("bench empty", "idle_worker_main", 0);
	start("bench waking", "idle_worker_main", 100);
	start("bench talking", "talking_worker_main", ROUND_MS);
}

/* Sleeps for so long; 0: until it is told to end. */
static void
rest(int for_ms)
{
	CHECK_FOR_INTERRUPTS();
	(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_EXIT_ON_PM_DEATH | (for_ms > 0 ? WL_TIMEOUT : 0), for_ms,
					 PG_WAIT_EXTENSION);
	ResetLatch(MyLatch);
}

void
idle_worker_main(Datum argument)
{
	BackgroundWorkerUnblockSignals();
	for (;;)
		rest(DatumGetInt32(argument));
}

/* Gives back what comes, until nobody is left. */
static void
answer(int listener)
{
	struct pollfd peers[PEERS];
	char message[MESSAGE_SIZE];

	for (int i = 0; i < PEERS; i++)
		peers[i] = (struct pollfd){.fd = accept(listener, NULL, NULL), .events = POLLIN};
	while (poll(peers, PEERS, -1) > 0)
		for (int i = 0; i < PEERS; i++)
			if (peers[i].revents != 0)
			{
				ssize_t n = recv(peers[i].fd, message, sizeof(message), 0);

				if (n <= 0 || send(peers[i].fd, message, n, MSG_NOSIGNAL) != n)
					_exit(0);
			}
	_exit(1);
}

static int
listen_here(struct sockaddr_in *address)
{
	socklen_t length = sizeof(*address);
	int listener = socket(AF_INET, SOCK_STREAM, 0);

	memset(address, 0, sizeof(*address));
	address->sin_family = AF_INET;
	address->sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	if (listener < 0 || bind(listener, (struct sockaddr *) address, length) != 0 || listen(listener, PEERS) != 0 ||
		getsockname(listener, (struct sockaddr *) address, &length) != 0)
		ereport(FATAL, (errmsg("the talking worker could not listen: %m")));
	return listener;
}

void
talking_worker_main(Datum argument)
{
	struct sockaddr_in address;
	int listener = listen_here(&address);
	int peers[PEERS];
	char message[MESSAGE_SIZE] = "";

	BackgroundWorkerUnblockSignals();
	if (fork() == 0)
	{
		init_ps_display("bench answering");
		answer(listener);
	}
	for (int i = 0; i < PEERS; i++)
	{
		int on = 1;

		peers[i] = socket(AF_INET, SOCK_STREAM, 0);
		if (connect(peers[i], (struct sockaddr *) &address, sizeof(address)) != 0 ||
			setsockopt(peers[i], IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) != 0)
			ereport(FATAL, (errmsg("the talking worker could not connect: %m")));
	}
	for (;;)
	{
		for (int i = 0; i < PEERS; i++)
			if (send(peers[i], message, sizeof(message), MSG_NOSIGNAL) != sizeof(message))
				ereport(FATAL, (errmsg("nobody listens to the talking worker: %m")));
		rest(DatumGetInt32(argument));
		for (int i = 0; i < PEERS; i++)
			if (recv(peers[i], message, sizeof(message), 0) <= 0)
				ereport(FATAL, (errmsg("nobody answers the talking worker: %m")));
	}
}
