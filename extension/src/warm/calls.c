/*
 * warm/calls.c
 *		Has Java make one round (pgreplica.warm), and carries out its calls.
 */
#include "postgres.h"

#include "base/compat.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "catalog/pg_tablespace_d.h"
#include "common/relpath.h"
#include "nodes/bitmapset.h"
#include "storage/buf_internals.h"
#include "storage/dsm.h"
#include "storage/pg_shmem.h"
#include "utils/hsearch.h"

#include "base/bytes.h"
#include "base/clock.h"
#include "base/files.h"
#include "base/text.h"
#include "runtime/core_guard.h"
#include "warm/warm.h"

/* A buffer's tag, or with the segment in place of the block, the name of a file. */
typedef struct Tag
{
	uint32 tablespace, database, relation, fork, block;
} Tag;

StaticAssertDecl(sizeof(Tag) == sizeof(BufferTag), "a buffer's tag has five numbers");

typedef struct Buffered
{
	Tag name;
	Bitmapset *pages[2]; /* used seldom, used often */
} Buffered;

volatile PgrWarmMemory *pgr_warm = NULL;

static StringInfo pages;
static int64 spent_before_us;
static List *buffered = NIL;
static int file = -1;

void
pgr_warm_detach(void)
{
	dsm_detach_all();
	PGSharedMemoryDetach();
}

/* Without fsync: a list that a loss of power has damaged is not used. */
bool
pgr_warm_store(const char *path, const StringInfoData *list)
{
	const char *next = pgr_sprintf("%s.new", path);
	int fd PGR_CLOSES = open(next, O_WRONLY | O_CREAT | O_TRUNC, 0640);
	bool stored = fd >= 0 && pgr_file_write_at(fd, list->data, list->len, 0) && rename(next, path) == 0;

	if (!stored)
		(void) unlink(next);
	return stored;
}

/* Takes no lock.  A tag that changes meanwhile costs the standbys one needless read at most. */
static int
scan_buffers(uint32 often)
{
	HASHCTL sizes = {.keysize = sizeof(Tag), .entrysize = sizeof(Buffered)};
	HTAB *files = hash_create("pg_replica buffered files", 256, &sizes, HASH_ELEM | HASH_BLOBS);

	for (int i = 0; i < NBuffers; i++)
	{
		uint64 state = GetBufferDescriptor(i)->state.value;
		Tag name;
		uint32 page;
		Buffered *entry;
		Bitmapset **set;
		bool found;

		memcpy(&name, &GetBufferDescriptor(i)->tag, sizeof(name));
		page = name.block % RELSEG_SIZE;
		name.block /= RELSEG_SIZE;
		if (!(state & BM_VALID) || !(state & BM_PERMANENT) || name.fork >= INIT_FORKNUM || page >= PGR_WARM_FILE_PAGES)
			continue;
		entry = hash_search(files, &name, HASH_ENTER, &found);
		if (!found)
		{
			entry->pages[0] = entry->pages[1] = NULL;
			buffered = lappend(buffered, entry);
		}
		set = &entry->pages[BUF_STATE_GET_USAGECOUNT(state) >= often];
		*set = bms_add_member(*set, (int) page);
	}
	pgr_warm_detach();
	return list_length(buffered);
}

static void
write_name(const Buffered *entry, uint8 *out)
{
	const Tag *name = &entry->name;
	uint32 numbers[] = {name->tablespace, name->database, name->relation, name->fork, name->block};

	for (size_t i = 0; i < lengthof(numbers); i++)
		pgr_store_u32(out + 4 * i, numbers[i]);
}

static int
mark_buffered(const Buffered *entry, uint8 *marks)
{
	int end = 0;

	for (int often = 0; often < 2; often++)
		for (int page = -1; (page = bms_next_member(entry->pages[often], page)) >= 0; end = Max(end, page + 1))
			marks[page] = 2 + often;
	return end;
}

/* The name comes from another node.  It is only numbers, so the path is always that of a relation. */
static void
open_file(const uint8 *in)
{
	Tag name = {pgr_load_u32(in), pgr_load_u32(in + 4), pgr_load_u32(in + 8), pgr_load_u32(in + 12),
				pgr_load_u32(in + 16)};
	const char *fork = name.fork == FSM_FORKNUM ? "_fsm" : name.fork == VISIBILITYMAP_FORKNUM ? "_vm" : "";
	char directory[MAXPGPATH] = "global";

	if (name.tablespace == DEFAULTTABLESPACE_OID)
		snprintf(directory, sizeof(directory), "base/%u", name.database);
	else if (name.tablespace != GLOBALTABLESPACE_OID)
		snprintf(directory, sizeof(directory), "pg_tblspc/%u/" TABLESPACE_VERSION_DIRECTORY "/%u", name.tablespace,
				 name.database);
	pgr_file_close(&file);
	file = open(pgr_sprintf(name.block == 0 ? "%s/%u%s" : "%s/%u%s.%u", directory, name.relation, fork, name.block),
				O_RDONLY | O_NONBLOCK);
	(void) posix_fadvise(file, 0, 0, POSIX_FADV_RANDOM);
}

/* The mapping is never touched, so a truncation cannot raise SIGBUS. */
static int
mark_cached(uint8 *marks)
{
	static unsigned char in[PGR_WARM_FILE_PAGES * Max(BLCKSZ / 4096, 1)];
	size_t unit = sysconf(_SC_PAGESIZE);
	off_t end = lseek(file, 0, SEEK_END);
	size_t n = end < 0 ? 0 : Min(end / BLCKSZ, PGR_WARM_FILE_PAGES);
	void *map = mmap(NULL, n * BLCKSZ, PROT_READ, MAP_SHARED, file, 0);
	bool known = map != MAP_FAILED && mincore(map, n * BLCKSZ, in) == 0;

	if (map != MAP_FAILED)
		(void) munmap(map, n * BLCKSZ);
	for (size_t page = 0; known && page < n; page++)
		marks[page] = in[page * BLCKSZ / unit] & in[((page + 1) * BLCKSZ - 1) / unit] & 1;
	return known ? (int) n : 0;
}

/* Marks them as used, without a copy. */
static bool
touch_pages(off_t at, size_t length)
{
	static int nowhere = -1;

	if (nowhere < 0)
		nowhere = open("/dev/null", O_WRONLY);
	return sendfile(nowhere, file, &at, length) == (ssize_t) length;
}

static void
exchange_lists(void)
{
	size_t length;
	char *last = pgr_file_read(PGR_WARM_PAGES, PGR_WARM_LIST_BYTES, &length);

	(void) pgr_warm_store(PGR_WARM_PAGES, pages);
	resetStringInfo(pages);
	if (last != NULL)
		appendBinaryStringInfo(pages, last, (int) length);
	free(last);
}

static int64_t
answer(int32_t call, uint8_t *data, int32_t size, int64_t first, int64_t second)
{
	static char room[256 * 1024];
	char *text = (char *) data;

	switch ((PgrWarmCall) call)
	{
		case WARM_RECALL:
			return pgr_warm->slots[first];
		case WARM_NOTE:
			return pgr_warm->slots[first] = second;
		case WARM_NOW:
			return pgr_now_ns() / 1000;
		case WARM_CPU:
			return spent_before_us + clock();
		case WARM_SLEEP:
			pg_usleep(first);
			break;
		case WARM_TEXT:
			return pgr_file_read_start(pstrdup(text), text, size) ? strlen(text) : 0;
		case WARM_VARIABLE:
			strlcpy(text, getenv(text) != NULL ? getenv(text) : "", size);
			return strlen(text);
		case WARM_SCAN:
			return scan_buffers(first);
		case WARM_NAME:
			write_name(list_nth(buffered, first), data);
			break;
		case WARM_BUFFERED:
			return mark_buffered(list_nth(buffered, first), data);
		case WARM_APPEND:
			appendBinaryStringInfo(pages, text, first);
			break;
		case WARM_FINISH:
			if (first)
				(void) pgr_warm_store(PGR_WARM_PAGES, pages);
			resetStringInfo(pages);
			break;
		case WARM_FETCHED:
			memcpy(data, pages->data, Min(size, pages->len));
			return pages->len;
		case WARM_KEEP:
			exchange_lists();
			break;
		case WARM_OPEN:
			open_file(data);
			break;
		case WARM_CACHED:
			return mark_cached(data);
		case WARM_READ:
			return pread(file, room, Min(second * BLCKSZ, sizeof(room)), first * BLCKSZ) == second * BLCKSZ;
		case WARM_TOUCH:
			return touch_pages(first * BLCKSZ, second * BLCKSZ);
		case WARM_FORGET:
			return posix_fadvise(file, first * BLCKSZ, second * BLCKSZ, POSIX_FADV_DONTNEED);
	}
	return 0;
}

bool
pgr_warm_run(PgrWarmRound round, StringInfo list, int64 spent_us)
{
	char problem[600];

	pages = list;
	spent_before_us = spent_us;
	return pgr_core_guard_start(problem, sizeof(problem)) &&
		   pgr_core_guard_warm(round, answer, problem, sizeof(problem)) >= 0;
}
