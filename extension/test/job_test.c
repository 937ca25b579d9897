/*
 * job_test.c
 *		The helper carries out what the core decides after a failed attempt, and
 *		brings along nothing that is only true of the attempt before.
 *
 * A plain program: it links rejoin/job.c and rejoin/order.c, plays the attempts,
 * the voter child and the clock, and needs no server.  See run.sh beside it.
 */
#include "postgres.h"

#include <setjmp.h>
#include <time.h>

#include "storage/spin.h"

#include "check.h"
#include "remote/conninfo.h"
#include "rejoin/former_primary.h"
#include "rejoin/job.h"
#include "rejoin/work.h"
#include "state/state_directory.h"

/* Stand-ins for the rest of the host and for the server. */
static PgrWorkShared work;

static int64 now_ms;
static sigjmp_buf at_end;
static PgrJob begun;

/* The voter child's answer, and how old the attempt is that it is about. */
static PgrWork answered_work;
static const char *answered_source;
static int answers_late;

static int n_attempts;
static PgrJob last;
static bool job_file_is_gone;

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
	PgrAttempt failed = pgr_order_attempt();

	now_ms += microseconds / 1000;
	if (failed.awaits_answer)
		pgr_order_try_again(failed.id - answers_late, answered_work, answered_source, 7, 0, 2000);
}

bool
pgr_job_file_read(PgrJob *job, bool *found, char *problem, size_t size)
{
	*job = begun;
	*found = true;
	return true;
}

void
pgr_job_file_step(PgrJob *job, PgrStep step)
{
}

bool
pgr_label_accept(void)
{
	return true;
}

bool
pgr_state_directory_remove(const char *name, char *problem, size_t size)
{
	job_file_is_gone = true;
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
pgr_attempt_show(PgrWorkPhase phase)
{
}

/* The second one succeeds. */
bool
pgr_attempt_run(PgrJob *job, PgrRefusal *refusal)
{
	last = *job;
	*refusal = PGR_REFUSAL_NONE;
	return ++n_attempts == 2;
}

/* A rewind from node n2 fails at this step, and gets this answer. */
static void
fail_once(PgrStep step, PgrWork next, const char *source, int late)
{
	begun = (PgrJob){.work = PGR_WORK_REWIND, .step = step, .source = "n2", .standby = "n4", .fork = 0x3000028};
	answered_work = next;
	answered_source = source;
	answers_late = late;
	now_ms = n_attempts = 0;
	job_file_is_gone = false;
	if (sigsetjmp(at_end, 0) == 0)
		pgr_job_main();
}

int
main(int argc, char **argv)
{
	pgr_work = &work;
	fail_once(PGR_STEP_STAGED, PGR_WORK_REWIND, "n2", 0);
	CHECK_OR_SAY(last.fork == begun.fork && last.failures == 7 && last.standby[0] == '\0', " from the same source");
	CHECK_OR_SAY(now_ms == 2000, ": a pause of %d ms", (int) now_ms);
	fail_once(PGR_STEP_STAGED, PGR_WORK_REWIND, "n3", 0);
	CHECK_OR_SAY(strcmp(last.source, "n3") == 0 && XLogRecPtrIsInvalid(last.fork), " from another source");
	fail_once(PGR_STEP_REWINDING, PGR_WORK_CLONE, "n2", 0);
	CHECK_OR_SAY(last.work == PGR_WORK_CLONE && last.step == PGR_STEP_STAGED, " for a clone instead");
	fail_once(PGR_STEP_ORDERED, PGR_WORK_NONE, "", 0);
	CHECK_OR_SAY(n_attempts == 1 && job_file_is_gone, " when it is given up");
	fail_once(PGR_STEP_STAGED, PGR_WORK_NONE, "", 1);
	CHECK_OR_SAY(n_attempts == 2 && last.work == PGR_WORK_REWIND && now_ms == 10000, " after an answer to another");
	return verdict("job_test");
}
