/*
 * rejoin/lost_blocks.c
 *		Whether a crashed primary has changes from behind the fork in its data
 *		files, and files that the new primary knows nothing of.
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "catalog/pg_tablespace_d.h"
#include "storage/bufpage.h"
#include "storage/checksum.h"

#include "base/files.h"
#include "rejoin/lost_wal.h"

static void
path_of(const PgrBlockName *block, char *path, size_t size)
{
	int length;

	if (block->tablespace == GLOBALTABLESPACE_OID)
		length = snprintf(path, size, "global/%u", block->file);
	else if (block->tablespace == DEFAULTTABLESPACE_OID)
		length = snprintf(path, size, "base/%u/%u", block->database, block->file);
	else
		length = snprintf(path, size, "pg_tblspc/%u/%s/%u/%u", block->tablespace, TABLESPACE_VERSION_DIRECTORY,
						  block->database, block->file);
	if (block->fork != MAIN_FORKNUM)
		length += snprintf(path + length, size - length, "_%s", forkNames[block->fork]);
	if (block->number >= RELSEG_SIZE)
		snprintf(path + length, size - length, ".%u", block->number / RELSEG_SIZE);
}

/* The bytes of it that are there: none of a block that was never written.  -1 if it cannot be read. */
static ssize_t
read_block(const PgrBlockName *block, char *page)
{
	char path[MAXPGPATH];
	int file PGR_CLOSES = -1;

	path_of(block, path, sizeof(path));
	file = open(path, O_RDONLY | O_CLOEXEC);
	if (file < 0)
		return errno == ENOENT ? 0 : -1;
	return pread(file, page, BLCKSZ, (off_t) (block->number % RELSEG_SIZE) * BLCKSZ);
}

static bool
is_empty(const char *page)
{
	return page[0] == '\0' && memcmp(page, page + 1, BLCKSZ - 1) == 0;
}

static bool
is_whole(char *page, BlockNumber number)
{
	return !PageIsNew(page) && pg_checksum_page(page, number) == ((PageHeader) page)->pd_checksum;
}

void
pgr_lost_blocks_look(const ControlFileData *control, const PgrLostWal *lost, bool machine_crashed, PgrLostBlocks *found)
{
	HASH_SEQ_STATUS all;
	PgrLostBlock *block;
	PGAlignedBlock page;

	hash_seq_init(&all, lost->blocks);
	while ((block = hash_seq_search(&all)) != NULL)
	{
		ssize_t length = block->is_restored ? 0 : read_block(&block->name, page.data);

		if (length == 0 || (length == BLCKSZ && is_empty(page.data)))
			continue;
		if (length != BLCKSZ || PageGetLSN(page.data) > lost->fork)
			found->changed++;
		/* The first part of a page may be old, and the last one new. */
		else if (machine_crashed && (control->data_checksum_version == 0 || !is_whole(page.data, block->name.number)))
			found->torn++;
	}
}

/*
 * The highest number among the names in a directory, down to so many levels below it.  Temporary files begin with a
 * letter and count as 0: each start removes them.
 */
static Oid
highest_in(const char *directory, int levels, bool *good)
{
	Oid highest = InvalidOid;

	pgr_file_foreach (entry, directory, good)
	{
		Oid below = levels > 0 ? highest_in(entry.path, levels - 1, good) : InvalidOid;

		highest = Max(Max(highest, below), atooid(entry.name));
	}
	return highest;
}

Oid
pgr_lost_blocks_highest_file(void)
{
	bool good = true;
	Oid in_base = highest_in("base", 1, &good);
	Oid in_global = highest_in("global", 0, &good);
	Oid highest = Max(in_base, in_global);

	pgr_file_foreach (tablespace, "pg_tblspc", &good)
	{
		Oid below;

		strlcat(tablespace.path, "/" TABLESPACE_VERSION_DIRECTORY, sizeof(tablespace.path));
		below = pgr_file_may_exist(tablespace.path) ? highest_in(tablespace.path, 1, &good) : InvalidOid;
		highest = Max(Max(highest, below), atooid(tablespace.name));
	}
	return good ? highest : PG_UINT32_MAX;
}
