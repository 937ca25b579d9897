/*
 * base/shared_text.c
 *		A text in shared memory whose readers never wait for its writer.
 */
#include "postgres.h"

#include "base/shared_text.h"

/*
 * pgr_shared_text_begin, pgr_shared_text_end
 *		Bracket a change of something readers copy with pgr_shared_text_copy().  If
 *		a writer died in between, the version is odd and stays odd here.
 */
void
pgr_shared_text_begin(pg_atomic_uint32 *version)
{
	pg_atomic_write_u32(version, pg_atomic_read_u32(version) | 1);
	pg_write_barrier();
}

void
pgr_shared_text_end(pg_atomic_uint32 *version)
{
	pg_write_barrier();
	pg_atomic_write_u32(version, (pg_atomic_read_u32(version) | 1) + 1);
}

uint32
pgr_shared_text_version(pg_atomic_uint32 *version)
{
	uint32 before = pg_atomic_read_u32(version);

	pg_read_barrier();
	return before;
}

bool
pgr_shared_text_is_whole(pg_atomic_uint32 *version, uint32 before)
{
	pg_read_barrier();
	return (before & 1) == 0 && pg_atomic_read_u32(version) == before;
}

/*
 * Copy what the version protects.  False if a writer is, or died, in the
 * middle of a change: readers do not wait for a process that may never
 * go on.
 */
bool
pgr_shared_text_copy(pg_atomic_uint32 *version, void *to, const void *from, size_t size)
{
	for (int tries = 0; tries < 1000; tries++)
	{
		uint32 before = pgr_shared_text_version(version);

		if (before & 1)
			continue;
		memcpy(to, from, size);
		if (pgr_shared_text_is_whole(version, before))
			return true;
	}
	return false;
}
