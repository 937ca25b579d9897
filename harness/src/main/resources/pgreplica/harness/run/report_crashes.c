/*
 * report_crashes.c
 *		For LD_PRELOAD: a process of a server that crashes appends a report to the file LIBRARY.log.
 *
 * The server's log is not enough: the postmaster only sees its own children die, and not those of a worker.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <execinfo.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FRAMES 16

/* Empty in programs that are not watched. */
static char report_path[PATH_MAX];

static bool
is_watched(int number)
{
	return report_path[0] != '\0' && (number == SIGSEGV || number == SIGBUS || number == SIGILL || number == SIGFPE ||
									  number == SIGABRT || number == SIGTRAP || number == SIGSYS);
}

static void
report(int number)
{
	char line[256];
	void *frames[FRAMES];
	int file = open(report_path, O_WRONLY | O_APPEND);
	int length = snprintf(line, sizeof(line), "process %d died of signal %d: %.180s\n", (int) getpid(), number,
						  program_invocation_name);

	/* The line comes first, since backtrace() may fail in a damaged process. */
	if (file >= 0 && write(file, line, length) == length)
		backtrace_symbols_fd(frames, backtrace(frames, FRAMES), file);
	raise(number);
}

static sighandler_t
watch(int number)
{
	struct sigaction action = {.sa_handler = report, .sa_flags = SA_ONSTACK | SA_RESETHAND};
	struct sigaction former;

	return sigaction(number, &action, &former) == 0 ? former.sa_handler : SIG_ERR;
}

/* The children of pg_replica reset all signals.  ssignal() is glibc's other name for the real function. */
sighandler_t
signal(int number, sighandler_t handler)
{
	return handler == SIG_DFL && is_watched(number) ? watch(number) : ssignal(number, handler);
}

/* Whether PostgreSQL's own program calls abort() at this address, for another reason than a failed assertion. */
static bool
is_panic(const void *address)
{
	void *assertion = dlsym(RTLD_DEFAULT, "ExceptionalCondition");
	Dl_info caller;
	Dl_info server;

	return dladdr(address, &caller) != 0 && dladdr(assertion, &server) != 0 && caller.dli_fbase == server.dli_fbase &&
		   caller.dli_saddr != assertion;
}

/* A PANIC is not reported: it is PostgreSQL's answer to the full and broken disks that tests make. */
void
abort(void)
{
	if (is_watched(SIGABRT) && is_panic((char *) __builtin_return_address(0) - 1))
		(void) ssignal(SIGABRT, SIG_DFL);
	((void (*)(void)) dlsym(RTLD_NEXT, "abort"))();
	__builtin_unreachable();
}

__attribute__((constructor)) static void
begin(void)
{
	/* After a stack overflow the handler needs a stack of its own. */
	static char memory[64 * 1024];
	stack_t stack = {.ss_sp = memory, .ss_size = sizeof(memory)};
	const char *name = program_invocation_short_name;
	Dl_info library;

	if ((strcmp(name, "postgres") != 0 && strncmp(name, "pg_", 3) != 0) || dladdr(report_path, &library) == 0)
		return;
	snprintf(report_path, sizeof(report_path), "%s.log", library.dli_fname);
	(void) sigaltstack(&stack, NULL);
	for (int number = 1; number < NSIG; number++)
		if (is_watched(number))
			(void) watch(number);
}
