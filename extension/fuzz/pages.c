/*
 * pages.c
 *		Fuzz target: any bytes as the primary's list of pages, on a standby whose files have at most 255 pages.
 */
#include "postgres.h"

#include "runtime/core.h"
#include "warm/warm.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const uint8_t *list;
static size_t list_size;
static int64_t slots[WARM_SPENT + 1];
static int n_pages;

static void
require(bool holds)
{
	if (!holds)
		abort();
}

static int64_t
answer(int32_t call, uint8_t *data, int32_t size, int64_t first, int64_t second)
{
	switch (call)
	{
		case WARM_RECALL:
			return slots[first];
		case WARM_NOTE:
			return slots[first] = second;
		case WARM_TEXT:
			return snprintf((char *) data, size, "MemFree: 9000 kB\n");
		case WARM_FETCHED:
			memcpy(data, list, Min((size_t) size, list_size));
			return (int64_t) list_size;
		case WARM_OPEN:
			require(size == 20 && memcmp(data + 12, "\0\0\0", 3) == 0 && data[15] <= 2);
			return n_pages = data[11];
		case WARM_CACHED:
			require(size == PGR_WARM_FILE_PAGES);
			for (int page = 0; page < n_pages; page++)
				data[page] = page % 5 == 0;
			return n_pages;
		case WARM_READ:
		case WARM_TOUCH:
		case WARM_FORGET:
			require(first >= 0 && second > 0 && first + second <= n_pages && (call != WARM_READ || second <= 32));
			return 1;
		default:
			return 0;
	}
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (slots[WARM_PAGE_BYTES] == 0)
		require(pgr_core_init() == PGR_CORE_OK);
	memset(slots, 0, sizeof(slots));
	slots[WARM_PAGE_BYTES] = 8192;
	list = data;
	list_size = size;
	require(pgr_core_warm(WARM_LOAD_PAGES, answer) == PGR_CORE_OK);
	require(slots[WARM_PERCENT] >= -1 && slots[WARM_PERCENT] <= 100);
	return 0;
}
