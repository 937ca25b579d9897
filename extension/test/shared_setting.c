/*
 * shared_setting.c
 *		A library that keeps a setting in Postgres's shared memory, as some extensions
 *		do.  A process that reloads the files without that memory crashes.
 */
#include "postgres.h"

#include "fmgr.h"
#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/shmem.h"
#include "utils/guc.h"

PG_MODULE_MAGIC;

extern PGDLLEXPORT void _PG_init(void);

static shmem_startup_hook_type previous_startup = NULL;
static int *shared = NULL;
static int value;

static void
make_shared(void)
{
	if (previous_startup != NULL)
		previous_startup();
	shared = ShmemAlloc(sizeof(int));
}

static void
assign(int new_value, void *extra)
{
	/* The logging collector has no shared memory. */
	if (shared != NULL && MyBackendType != B_LOGGER)
		*shared = new_value;
}

void
_PG_init(void)
{
	DefineCustomIntVariable("shared_setting.value", "A number.", NULL, &value, 0, 0, 9, PGC_SIGHUP, 0, NULL, assign,
							NULL);
	previous_startup = shmem_startup_hook;
	shmem_startup_hook = make_shared;
}
