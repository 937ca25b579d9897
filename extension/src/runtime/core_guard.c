/*
 * runtime/core_guard.c
 *		The Java core, kept from taking the server down with it.
 *
 * Compiled Java divides by zero with SIGFPE, overflows the stack with SIGSEGV
 * and runs out of memory with abort().  Postgres answers a child that died of
 * a signal by restarting every session of the server.  So while the core runs,
 * and only then, these signals lead back here; the worker then leaves in
 * order, and the next one starts from disk.  Outside the core they do what
 * they did before.
 */
#include "postgres.h"

#include <locale.h>
#include <setjmp.h>
#include <signal.h>

#include "runtime/core_guard.h"

/*
 * Collecting and comparing the state costs as much as several steps, so it is
 * done about once a second when idle, and half as often in the thick of it.
 */
#define IDLE_GARBAGE (3 * PGR_CORE_GARBAGE)
#define BUSY_GARBAGE (8 * PGR_CORE_GARBAGE)
#define SIGNAL_STACK_SIZE (64 * 1024)

static const int deadly[] = {SIGFPE, SIGSEGV, SIGBUS, SIGABRT, SIGILL};

static sigjmp_buf escape;
static volatile sig_atomic_t inside = false;
static volatile sig_atomic_t died_of = 0;
static struct sigaction before[lengthof(deadly)];
static int64 headroom_after_collection = 0;

static void
on_death(int signal_number, siginfo_t *info, void *context)
{
	if (inside)
	{
		died_of = signal_number;
		pgr_core_poison();
		siglongjmp(escape, 1);
	}
	for (int i = 0; i < lengthof(deadly); i++)
		if (deadly[i] == signal_number)
			sigaction(signal_number, &before[i], NULL);
	/* A fault repeats itself now; what another process sent does not. */
	if (info->si_code <= 0)
		raise(signal_number);
}

/* A stack overflow needs another stack to be noticed on. */
static bool
arm(void)
{
	/* The mask stays as it is in the handler, so jumping out restores nothing. */
	struct sigaction action = {.sa_sigaction = on_death, .sa_flags = SA_ONSTACK | SA_NODEFER | SA_SIGINFO};
	stack_t stack = {.ss_sp = malloc(SIGNAL_STACK_SIZE), .ss_size = SIGNAL_STACK_SIZE};

	if (stack.ss_sp == NULL || sigaltstack(&stack, NULL) != 0)
		return false;
	for (int i = 0; i < lengthof(deadly); i++)
		sigaction(deadly[i], &action, &before[i]);
	return true;
}

static const char *
death_text(int signal_number)
{
	switch (signal_number)
	{
		case SIGFPE:
			return "an arithmetic fault (SIGFPE)";
		case SIGSEGV:
			return "a bad memory access or a stack overflow (SIGSEGV)";
		case SIGBUS:
			return "a bad memory access (SIGBUS)";
		case SIGABRT:
			return "abort(), most likely for lack of memory (SIGABRT)";
		default:
			return "an illegal instruction (SIGILL)";
	}
}

static int
leave(int answer, char *problem, size_t size)
{
	uint8 text[512];

	inside = false;
	if (died_of != 0)
		snprintf(problem, size, "the core died of %s", death_text(died_of));
	else if (answer < 0)
		snprintf(problem, size, "the core answered with code %d: %.*s", answer, pgr_core_failure(text, sizeof(text)),
				 (char *) text);
	return answer;
}

/* The one way into Java: the body of a function that has "problem" and "size", and returns the call's answer. */
#define RETURN_GUARDED(call)                                    \
	if (sigsetjmp(escape, 0) != 0)                              \
		return leave(PGR_CORE_INVARIANT_BROKEN, problem, size); \
	inside = true;                                              \
	return leave(call, problem, size)

static int
run(int (*function)(void), char *problem, size_t size)
{
	RETURN_GUARDED(function());
}

void
pgr_core_guard_abandon(void)
{
	inside = false;
	pgr_core_poison();
}

bool
pgr_core_guard_start(char *problem, size_t size)
{
	char *locale = strdup(setlocale(LC_ALL, NULL));
	sigset_t mask;
	int answer;

	if (locale == NULL || !arm())
	{
		snprintf(problem, size, "no memory for the core's signal stack");
		free(locale);
		return false;
	}
	sigprocmask(SIG_SETMASK, NULL, &mask);
	answer = run(pgr_core_init, problem, size);

	/* The start of the Java runtime may have changed the signal mask and the locale, which belong to Postgres. */
	sigprocmask(SIG_SETMASK, &mask, NULL);
	if (strcmp(setlocale(LC_ALL, NULL), locale) != 0)
		setlocale(LC_ALL, locale);
	free(locale);
	if (answer < 0)
		return false;
	headroom_after_collection = pgr_core_headroom();
	return true;
}

int32
pgr_core_guard_step(const uint8 *event, int32 length, uint8 *actions, int32 capacity, char *problem, size_t size)
{
	RETURN_GUARDED(pgr_core_step(event, length, actions, capacity));
}

int
pgr_core_guard_rejoin(PgrCoreHost host, char *problem, size_t size)
{
	RETURN_GUARDED(pgr_core_rejoin(host));
}

int
pgr_core_guard_warm(int round, PgrCoreWarmHost host, char *problem, size_t size)
{
	RETURN_GUARDED(pgr_core_warm(round, host));
}

int32
pgr_core_guard_state(uint8 *out, int32 capacity, char *problem, size_t size)
{
	RETURN_GUARDED(pgr_core_state(out, capacity));
}

bool
pgr_core_guard_tidy(bool idle, char *problem, size_t size)
{
	int64 headroom = pgr_core_headroom();
	int64 garbage = headroom_after_collection - headroom;

	if (garbage < (idle ? IDLE_GARBAGE : BUSY_GARBAGE) && headroom >= PGR_CORE_STEP_HEADROOM)
		return true;
	if (run(pgr_core_collect, problem, size) < 0)
		return false;
	headroom_after_collection = pgr_core_headroom();
	return true;
}
