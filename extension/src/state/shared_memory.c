/*
 * state/shared_memory.c
 *		The memory that all processes of this server share with each other.
 */
#include "postgres.h"

#include <sys/mman.h>

#include "state/shared_memory.h"

/* More than all parts take: what nobody touches costs nothing. */
#define MAPPED_SIZE (2 * 1024 * 1024)

static char *memory = NULL;
static size_t used = 0;
static char *first_content = NULL;

void *
pgr_shared_lasting_part(size_t size)
{
	/* cppcheck-suppress invalidFunctionArg ; an anonymous mapping has no file */
	void *mapped = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

	if (mapped == MAP_FAILED)
		ereport(FATAL, (errcode(ERRCODE_OUT_OF_MEMORY),
						errmsg("pg_replica could not map %zu bytes of shared memory: %m", size)));
	return mapped;
}

/* One mapping, so that what every statement looks at lies in few pages (base/hot.h). */
void *
pgr_shared_part(size_t size)
{
	char *part;

	if (memory == NULL)
		memory = pgr_shared_lasting_part(MAPPED_SIZE);
	if (size > MAPPED_SIZE - used)
		elog(FATAL, "pg_replica needs more shared memory than it has mapped");
	part = memory + used;
	used += CACHELINEALIGN(size);
	return part;
}

/* The copy is a shared mapping, because fork() does not copy the page tables of those. */
void
pgr_shared_remember(void)
{
	first_content = memcpy(pgr_shared_lasting_part(used), memory, used);
}

void
pgr_shared_reset(void)
{
	memcpy(memory, first_content, used);
}
