/*
 * chained_handler.c
 *		A library that puts its own handler in front of that of SIGINT, as PostGIS does.
 */
#include "postgres.h"

#include <signal.h>

#include "fmgr.h"

PG_MODULE_MAGIC;

extern PGDLLEXPORT void _PG_init(void);

static volatile sig_atomic_t calls;

/* Since 18 pqsignal() does not return the former handler. */
#if PG_VERSION_NUM < 180000
static pqsigfunc former;

static void
in_front(int number)
{
	former(number);
	calls++;
}

void
_PG_init(void)
{
	former = pqsignal(SIGINT, in_front);
}
#else
static struct sigaction former;

static void
in_front(int number, siginfo_t *info, void *context)
{
	former.sa_sigaction(number, info, context);
	calls++;
}

void
_PG_init(void)
{
	(void) sigaction(SIGINT, &(struct sigaction){.sa_sigaction = in_front, .sa_flags = SA_SIGINFO}, &former);
}
#endif
