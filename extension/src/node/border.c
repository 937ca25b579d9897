/*
 * node/border.c
 *		Writes the first event of docs/internals/border.md; the others are in border.h.
 */
#include "postgres.h"

#include <time.h>

#include "base/clock.h"
#include "node/border.h"
#include "settings/settings.h"
#include "state/node_table.h"
#include "state/state_directory.h"

typedef struct FileCount
{
	PgrWriter *to;
	uint32 count;
} FileCount;

static int64 told_offset_ms;

static bool
put_file(const char *name, const uint8 *content, int32 length, void *argument)
{
	FileCount *files = (FileCount *) argument;

	pgr_put_str(files->to, name);
	pgr_put_bytes(files->to, content, length);
	files->count++;
	return !files->to->full;
}

/* Added to a moment of CLOCK_BOOTTIME it gives the time of day, for people. */
static int64
wall_clock_offset(void)
{
	struct timespec wall;

	clock_gettime(CLOCK_REALTIME, &wall);
	return (int64) wall.tv_sec * 1000 + wall.tv_nsec / 1000000 - pgr_now_ms();
}

bool
pgr_border_clock_was_set(int64 *offset_ms)
{
	*offset_ms = wall_clock_offset();
	if (llabs(*offset_ms - told_offset_ms) <= 1000)
		return false;
	told_offset_ms = *offset_ms;
	return true;
}

bool
pgr_border_start_event(PgrWriter *to, int64 seed, bool child, char *problem, size_t size)
{
	FileCount files = {to, 0};
	int32 count_at;

	pgr_event_begin(to, 1);
	pgr_put_str(to, pgr_config.nodes[pgr_config.self].name);
	pgr_put_i64(to, seed);
	pgr_put_u8(to, child ? 2 : 1);
	pgr_put_u32(to, pgr_node_count());
	for (int i = 0; i < pgr_config.n_nodes; i++)
	{
		if (pgr_config.nodes[i].name[0] == '\0')
			continue;
		pgr_put_str(to, pgr_config.nodes[i].name);
		pgr_put_str(to, pgr_config.nodes[i].host);
		pgr_put_u32(to, pgr_config.nodes[i].port);
		pgr_put_u32(to, pgr_config.nodes[i].raft_port);
	}
	pgr_put_u32(to, pgr_election_timeout);
	pgr_put_u32(to, pgr_priority);
	pgr_put_u32(to, pgr_crash_restart_grace);
	pgr_put_i64(to, pgr_settings_max_lag_bytes());
	pgr_put_u32(to, pgr_last_primary_wait);
	pgr_put_u8(to, (uint8) pgr_sync_mode);
	pgr_put_u32(to, pgr_sync_standbys);
	pgr_put_u8(to, pgr_witness);
	pgr_put_str(to, PGR_VERSION);
	pgr_put_str(to, pgr_collation_versions());
	pgr_put_u8(to, pgr_allow_collation_mismatch);
	count_at = to->length;
	pgr_put_u32(to, 0);
	if (!pgr_state_directory_each(put_file, &files, problem, size))
		return false;
	pgr_store_u32(to->data + count_at, files.count);
	told_offset_ms = wall_clock_offset();
	pgr_put_i64(to, told_offset_ms);
	if (to->full)
		snprintf(problem, size, "the files of the state directory are larger than %d bytes together", to->capacity);
	return !to->full;
}
