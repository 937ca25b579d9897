/*
 * rejoin/tools.c
 *		The programs that do the work before a start: how far they have come.
 */
#include "postgres.h"

#include "base/program.h"
#include "rejoin/order.h"
#include "rejoin/work.h"
#include "restart/restart.h"

/* "  1234/5678 kB (21%) copied", as pg_rewind and pg_basebackup say it. */
static bool
is_progress(const char *line)
{
	unsigned long long done, total;

	if (sscanf(line, " %llu/%llu kB", &done, &total) != 2)
		return false;
	pg_atomic_write_u64(&pgr_work->done_bytes, done * 1024);
	pg_atomic_write_u64(&pgr_work->total_bytes, Max(done, total) * 1024);
	return true;
}

bool
pgr_tools_run(PgrProgram *tool)
{
	tool->progress = is_progress;
	tool->lock_fd = &pgr_data_lock_fd;
	return pgr_program_run(tool);
}
