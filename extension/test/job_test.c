/*
 * job_test.c
 *		Work that gets another source asks that one soon, and brings along
 *		nothing that is only true of the one before.
 *
 * A plain program: it links rejoin/job.c and rejoin/order.c, plays the attempts and the clock,
 * and needs no server.  See run.sh beside it.
 */
#include "postgres.h"

#include <setjmp.h>
#include <time.h>

#include "storage/spin.h"

#include "check.h"
#include "peers/conninfo.h"
#include "peers/other_cluster.h"
#include "rejoin/former_primary.h"
#include "rejoin/job.h"
#include "rejoin/work.h"
#include "state/node_table.h"
#include "state/state_directory.h"

#define ATTEMPTS_MAX 50

/* Stand-ins for the rest of the host and for the server. */
PgrRefusal pgr_source_refusal = PGR_REFUSAL_NONE;
static PgrWorkShared work;

static int64 now_ms;
static sigjmp_buf at_end;
static PgrJob begun;
static bool order_comes;

static struct
{
	int64 at_ms;
	PgrJob job;
} attempts[ATTEMPTS_MAX];
static int n_attempts;

int
s_lock(volatile slock_t *lock, const char *file, int line, const char *func)
{
	abort();
}

int __wrap_clock_gettime(clockid_t id, struct timespec *out);
void __wrap__exit(int status) pg_attribute_noreturn();

int
__wrap_clock_gettime(clockid_t id, struct timespec *out)
{
	out->tv_sec = now_ms / 1000;
	out->tv_nsec = now_ms % 1000 * 1000000;
	return 0;
}

void
__wrap__exit(int status)
{
	siglongjmp(at_end, 1);
}

void
pg_usleep(long microseconds)
{
	now_ms += microseconds / 1000;
}

int
pgr_node_number(const char *name)
{
	return name[1] - '1';
}

bool
pgr_is_other_cluster(const char *name)
{
	return strcmp(name, PGR_OTHER_CLUSTER) == 0;
}

bool
pgr_job_file_read(PgrJob *job, bool *found, char *problem, size_t size)
{
	*job = begun;
	*found = true;
	return true;
}

bool
pgr_job_file_write(const PgrJob *job, char *problem, size_t size)
{
	return true;
}

bool
pgr_label_accept(void)
{
	return true;
}

bool
pgr_state_directory_remove(const char *name, char *problem, size_t size)
{
	return true;
}

bool
pgr_file_tree_remove(const char *path)
{
	return true;
}

bool
pgr_identity_write(const uint8 *content, size_t length, char *problem, size_t size)
{
	return true;
}

int
errdetail(const char *fmt, ...)
{
	return 0;
}

bool
pgr_former_primary_needs_rewind(PgrJob *job)
{
	return false;
}

void
pgr_conninfo_forget_environment(void)
{
}

void
pgr_progress_phase(PgrWorkPhase phase)
{
}

/* Only node n3 is there. */
static bool
attempt(const PgrJob *job)
{
	if (n_attempts == ATTEMPTS_MAX)
		siglongjmp(at_end, 1);
	attempts[n_attempts].at_ms = now_ms;
	attempts[n_attempts++].job = *job;
	if (strcmp(job->source, "n3") == 0)
		return true;
	pgr_source_refusal = PGR_REFUSAL_LOST;
	if (order_comes)
	{
		strlcpy(work.order.source, "n3", sizeof(work.order.source));
		work.order.work = PGR_WORK_REWIND;
		work.order_number++;
	}
	return false;
}

bool
pgr_rewind_attempt(PgrJob *job)
{
	return attempt(job);
}

bool
pgr_clone_attempt(PgrJob *job)
{
	return attempt(job);
}

static void
begin(const char *source, uint32 failures)
{
	memset(&begun, 0, sizeof(begun));
	begun.work = PGR_WORK_REWIND;
	begun.step = PGR_STEP_STAGED;
	begun.failures = failures;
	begun.timeline = 1;
	begun.fork = 0x3000028;
	strlcpy(begun.source, source, sizeof(begun.source));
	n_attempts = 0;
	if (sigsetjmp(at_end, 0) == 0)
		pgr_job_main();
}

/* The first attempt with node n3 as the source, of a rewind that was begun from node n2. */
static int
attempt_elsewhere(uint32 failures)
{
	begin("n2", failures);
	CHECK_OR_SAY(n_attempts > 1 && n_attempts < ATTEMPTS_MAX, " after %d attempts", n_attempts);
	return n_attempts - 1;
}

static int64
pause_before(int number)
{
	return attempts[number].at_ms - attempts[number - 1].at_ms;
}

static void
another_source_is_asked_soon(uint32 failures)
{
	int64 pause = pause_before(attempt_elsewhere(failures));

	CHECK_OR_SAY(pause >= 1000 && pause < 1500, ": %d ms after %u failures", (int) pause, failures);
}

/* There is no other one to go to. */
static void
another_cluster_is_asked_less_and_less(void)
{
	begin(PGR_OTHER_CLUSTER, 0);
	CHECK_OR_SAY(n_attempts == ATTEMPTS_MAX, ": %d", n_attempts);
	for (int i = 2; i < n_attempts; i++)
		CHECK_OR_SAY(pause_before(i) >= pause_before(i - 1) && pause_before(i) < 11000, ": %d ms before attempt %d",
					 (int) pause_before(i), i + 1);
}

static void
another_source_has_a_fork_of_its_own(void)
{
	for (int i = 0; i < 2; i++)
	{
		int last;

		order_comes = i == 1;
		last = attempt_elsewhere(0);
		CHECK_OR_SAY(!XLogRecPtrIsInvalid(attempts[last - 1].job.fork), " for the first source");
		CHECK_OR_SAY(XLogRecPtrIsInvalid(attempts[last].job.fork), " %s", order_comes ? "as ordered" : "by itself");
	}
	order_comes = false;
}

int
main(int argc, char **argv)
{
	pgr_work = &work;
	another_source_is_asked_soon(0);
	another_source_is_asked_soon(5);
	another_cluster_is_asked_less_and_less();
	another_source_has_a_fork_of_its_own();
	return verdict("job_test");
}
