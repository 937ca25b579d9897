/*
 * count_instructions.c
 *		Counts a process's instructions outside the kernel by single steps, since virtual machines lack counters.
 *
 * Takes a PID.  Prints "ready", and the count when its standard input ends.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>

int
main(int argc, char **argv)
{
	pid_t process = argc == 2 ? atoi(argv[1]) : 0, reader;
	long count = 0;
	void *before = &count;
	int status;

	if (ptrace(PTRACE_ATTACH, process, NULL, NULL) != 0)
	{
		perror("ptrace");
		return 1;
	}
	reader = fork();
	if (reader == 0)
		_exit(getchar());
	while (waitpid(-1, &status, __WALL) == process && WIFSTOPPED(status))
	{
		long passed = WSTOPSIG(status) == SIGTRAP || WSTOPSIG(status) == SIGSTOP ? 0 : WSTOPSIG(status);
		siginfo_t step = {0};

		if (count == 0)
			dprintf(STDOUT_FILENO, "ready\n");
		/* An instruction that repeats itself, as in memset(), stops after each round. */
		(void) ptrace(PTRACE_GETSIGINFO, process, NULL, &step);
		count += step.si_addr != before;
		before = step.si_addr;
		(void) ptrace(PTRACE_SINGLESTEP, process, NULL, (void *) passed);
	}
	printf("%ld\n", count);
	/* Its next step would raise a SIGTRAP that nobody catches. */
	(void) kill(process, SIGSTOP);
	while (waitpid(process, &status, __WALL) == process && WIFSTOPPED(status) && WSTOPSIG(status) != SIGSTOP)
		(void) ptrace(PTRACE_CONT, process, NULL, NULL);
	return ptrace(PTRACE_DETACH, process, NULL, NULL) != 0;
}
