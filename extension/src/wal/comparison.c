/*
 * wal/comparison.c
 *		Whether this server has all the WAL of another one (decision 33).
 *
 * One server sums its WAL up: timeline, end of the last complete record, time
 * of the last checkpoint, what it was before it became a node (with ",kept" if
 * join() gave nothing up), and digests of the last pieces, newest first:
 *
 *		3 0/1C006190 2026-01-31T12:00:00Z standby 6f1e... 09ab...
 *
 * Another one has all of it if that end is in its history, and the same bytes
 * lie before it.  The newest piece must be there; older ones count as far as
 * they are.
 *
 * The word "commits" in place of the digests asks the reverse: whether WAL with
 * that end has all commits of this server.
 */
#include "postgres.h"
#include "base/compat.h"

#include <fcntl.h>
#include <time.h>
#include <unistd.h>

#include "access/timeline.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "common/cryptohash.h"
#include "common/sha2.h"
#include "utils/memutils.h"
#include "utils/resowner.h"

#include "base/control_file.h"
#include "base/files.h"
#include "base/guard.h"
#include "base/text.h"
#include "wal/comparison.h"
#include "wal/later_commits.h"
#include "wal/standby_signal.h"

#define PIECES 5
#define PIECE_SIZE Min(wal_segment_size, 16 * 1024 * 1024)
#define BUFFER_SIZE (1024 * 1024)
#define DIGEST_BYTES 16
#define DIGEST_SIZE (2 * DIGEST_BYTES + 1)
#define FILES_MAX 16
#define TIME_SIZE sizeof("2026-01-31T12:00:00Z")

/*
 * The files that hold the segment which begins at "start".  Postgres gives a
 * segment that nobody needs the name of a future one and leaves its content,
 * so what was removed by a checkpoint can often still be compared.
 */
typedef struct Holders
{
	XLogRecPtr start;
	int n;
	char names[FILES_MAX][MAXFNAMELEN];
} Holders;

static void
find_holders(XLogRecPtr at, Holders *holders)
{
	holders->start = at - XLogSegmentOffset(at, wal_segment_size);
	holders->n = 0;
	pgr_file_foreach (entry, XLOGDIR, NULL)
	{
		XLogLongPageHeaderData header;
		int fd = IsXLogFileName(entry.name) && holders->n < FILES_MAX ? open(entry.path, O_RDONLY | O_CLOEXEC) : -1;

		if (fd < 0)
			continue;
		if (pread(fd, &header, sizeof(header), 0) == (ssize_t) sizeof(header) &&
			header.std.xlp_magic == XLOG_PAGE_MAGIC && (header.std.xlp_info & XLP_LONG_HEADER) != 0 &&
			header.std.xlp_pageaddr == holders->start && header.xlp_sysid == GetSystemIdentifier())
			strlcpy(holders->names[holders->n++], entry.name, MAXFNAMELEN);
		close(fd);
	}
}

/* The file in use is the one whose name fits its content.  If several timelines have one, the latest counts. */
static const char *
file_in_use(const Holders *holders)
{
	const char *found = NULL;
	TimeLineID latest = 0;

	for (int i = 0; i < holders->n; i++)
	{
		TimeLineID timeline;
		XLogSegNo segment;
		XLogRecPtr start;

		XLogFromFileName(holders->names[i], &timeline, &segment, wal_segment_size);
		XLogSegNoOffsetToRecPtr(segment, 0, wal_segment_size, start);
		if (start != holders->start || timeline <= latest)
			continue;
		latest = timeline;
		found = holders->names[i];
	}
	return found != NULL || holders->n != 1 ? found : holders->names[0];
}

/*
 * One context serves for all.  Where Postgres uses OpenSSL, it ties the
 * context to a resource owner, and a worker without transactions has none.
 */
static pg_cryptohash_ctx *
new_digest(void)
{
	static pg_cryptohash_ctx *context = NULL;
	ResourceOwner before = CurrentResourceOwner;

	if (context == NULL)
	{
		MemoryContext caller = MemoryContextSwitchTo(TopMemoryContext);

		CurrentResourceOwner = ResourceOwnerCreate(NULL, "pg_replica digests");
		context = pg_cryptohash_create(PG_SHA256);
		MemoryContextSwitchTo(caller);
		CurrentResourceOwner = before;
	}
	return context != NULL && pg_cryptohash_init(context) == 0 ? context : NULL;
}

static bool
digest_piece(const char *name, XLogRecPtr from, XLogRecPtr to, char *out)
{
	static uint8 buffer[BUFFER_SIZE];
	uint8 digest[PG_SHA256_DIGEST_LENGTH];
	pg_cryptohash_ctx *context = new_digest();
	int fd PGR_CLOSES = open(pgr_sprintf(XLOGDIR "/%s", name), O_RDONLY | O_CLOEXEC);
	bool good = context != NULL && fd >= 0;

	while (good && from < to)
	{
		size_t length = Min(to - from, BUFFER_SIZE);

		good = pread(fd, buffer, length, XLogSegmentOffset(from, wal_segment_size)) == (ssize_t) length &&
			   pg_cryptohash_update(context, buffer, length) == 0;
		from += length;
	}
	if (!good || pg_cryptohash_final(context, digest, sizeof(digest)) != 0)
		return false;
	(void) pgr_text_to_hex(digest, DIGEST_BYTES, out);
	return true;
}

/* The beginning of the piece that ends at "end". */
static XLogRecPtr
piece_before(XLogRecPtr end)
{
	return end == 0 ? 0 : (end - 1) - (end - 1) % PIECE_SIZE;
}

static void
last_checkpoint(char *out, size_t size)
{
	ControlFileData control;
	time_t seconds = 0;
	struct tm parts;

	if (pgr_control_read(XLOG_CONTROL_FILE, &control))
		seconds = (time_t) control.checkPointCopy.time;
	if (gmtime_r(&seconds, &parts) == NULL || strftime(out, size, "%Y-%m-%dT%H:%M:%SZ", &parts) == 0)
		strlcpy(out, "-", size);
}

static XLogRecPtr
end_of_wal(TimeLineID *timeline)
{
	return RecoveryInProgress() ? GetXLogReplayRecPtr(timeline) : GetFlushRecPtr(timeline);
}

bool
pgr_wal_sum_up(bool keeps_data, char *words, size_t size)
{
	TimeLineID timeline = 0;
	XLogRecPtr end = end_of_wal(&timeline);
	XLogRecPtr to = end;
	char time_text[TIME_SIZE];
	int n = 0;

	last_checkpoint(time_text, sizeof(time_text));
	snprintf(words, size, "%u %X/%X %s %s%s", timeline, LSN_FORMAT_ARGS(end), time_text,
			 pgr_standby_signal_is_of_a_primary() ? "primary" : "standby", keeps_data ? ",kept" : "");
	for (; n < PIECES && !XLogRecPtrIsInvalid(to); n++)
	{
		XLogRecPtr from = piece_before(to);
		char digest[DIGEST_SIZE];
		const char *name;
		Holders holders;

		find_holders(from, &holders);
		name = file_in_use(&holders);
		if (name == NULL || !digest_piece(name, from, to, digest))
			break;
		strlcat(words, " ", size);
		strlcat(words, digest, size);
		to = from;
	}
	if (n == 0)
		snprintf(words, size, "cannot read its own WAL before %X/%X", LSN_FORMAT_ARGS(end));
	return n > 0;
}

typedef struct Line
{
	TimeLineID own; /* whose history is asked */
	TimeLineID timeline;
	bool is_ancestor;	/* or the same */
	XLogRecPtr left_at; /* 0: never */
} Line;

static void
look_at_line(void *argument)
{
	Line *line = argument;
	List *history = readTimeLineHistory(line->own);

	line->is_ancestor = tliInHistory(line->timeline, history);
	line->left_at = line->is_ancestor ? tliSwitchPoint(line->timeline, history, NULL) : InvalidXLogRecPtr;
}

static bool
is_in_history(TimeLineID timeline, XLogRecPtr end, char *words, size_t size)
{
	Line line = {.timeline = timeline};
	XLogRecPtr own_end = end_of_wal(&line.own);
	char error[256];

	if (!pgr_guarded(look_at_line, &line, error, sizeof(error)))
		snprintf(words, size, "cannot read its history: %s", error);
	else if (!line.is_ancestor)
		snprintf(words, size, "was never on timeline %u", timeline);
	else if (!XLogRecPtrIsInvalid(line.left_at) && end > line.left_at)
		snprintf(words, size, "left timeline %u at %X/%X, before %X/%X", timeline, LSN_FORMAT_ARGS(line.left_at),
				 LSN_FORMAT_ARGS(end));
	else if (end > own_end)
		snprintf(words, size, "has WAL up to %X/%X only, not up to %X/%X", LSN_FORMAT_ARGS(own_end),
				 LSN_FORMAT_ARGS(end));
	else
		return true;
	return false;
}

typedef enum Finding
{
	ABSENT,
	SAME,
	OTHER
} Finding;

static Finding
compare_piece(XLogRecPtr from, XLogRecPtr to, const char *expected)
{
	Holders holders;
	Finding finding = ABSENT;

	find_holders(from, &holders);
	for (int i = 0; i < holders.n; i++)
	{
		char digest[DIGEST_SIZE];

		if (!digest_piece(holders.names[i], from, to, digest))
			continue;
		if (strcmp(digest, expected) == 0)
			return SAME;
		finding = OTHER;
	}
	return finding;
}

bool
pgr_wal_asks_for_commits(const char *summary)
{
	const char *last_word = strrchr(summary, ' ');

	return last_word != NULL && strcmp(last_word, " commits") == 0;
}

bool
pgr_wal_has_all(const char *summary, char *words, size_t size)
{
	char copy[PGR_WAL_SUMMARY_SIZE];
	char *rest = NULL, *expected;
	TimeLineID timeline;
	uint32 high, low;
	int digests = 0;
	XLogRecPtr to;

	/* until the newest piece was found to be the same */
	strlcpy(words, "was told of no WAL", size);
	strlcpy(copy, summary, sizeof(copy));
	if (sscanf(copy, "%u %X/%X %*s %*s%n", &timeline, &high, &low, &digests) != 3 || digests == 0)
		return pgr_fail(words, size, "cannot read what it was told of the other's WAL");
	to = ((uint64) high) << 32 | low;
	if (!is_in_history(timeline, to, words, size))
		return false;
	if (pgr_wal_asks_for_commits(summary))
	{
		words[0] = '\0';
		return pgr_wal_has_no_commit_after(timeline, to) ||
			   pgr_fail(words, size, "may have a commit after %X/%X", LSN_FORMAT_ARGS(to));
	}
	expected = strtok_r(copy + digests, " ", &rest);
	for (int i = 0; i < PIECES && expected != NULL && !XLogRecPtrIsInvalid(to); i++)
	{
		XLogRecPtr from = piece_before(to);
		Finding finding = compare_piece(from, to, expected);

		if (finding == OTHER)
			return pgr_fail(words, size, "has other WAL between %X/%X and %X/%X", LSN_FORMAT_ARGS(from),
							LSN_FORMAT_ARGS(to));
		if (finding == ABSENT && i > 0)
			break;
		if (finding == ABSENT)
			return pgr_fail(words, size, "has not kept its WAL before %X/%X, so nothing shows that it is the same",
							LSN_FORMAT_ARGS(to));
		to = from;
		expected = strtok_r(NULL, " ", &rest);
		words[0] = '\0';
	}
	return words[0] == '\0';
}
