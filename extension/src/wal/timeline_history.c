/*
 * wal/timeline_history.c
 *		The history files in pg_wal.
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "access/xlog_internal.h"

#include "base/files.h"
#include "wal/timeline_history.h"

#define HISTORY_LIMIT (256 * 1024 * 1024)
#define FIRST_TAIL 512

/* "parent<tab>position<tab>reason", as Postgres writes it. */
bool
pgr_history_line(const char *line, TimeLineID *timeline, XLogRecPtr *end)
{
	unsigned int tli, high, low;

	if (sscanf(line, " %u %X/%X", &tli, &high, &low) != 3)
		return false;
	*timeline = tli;
	*end = ((uint64) high << 32) | low;
	return true;
}

/* A history has a line for each ancestor.  The parent's is the last, so only the end is read, as a rule. */
static bool
read_last_line(int fd, TimeLineID *parent, XLogRecPtr *fork)
{
	off_t size = lseek(fd, 0, SEEK_END);
	off_t from = size;
	bool good = size >= 0;

	for (off_t length = FIRST_TAIL; good && *parent == 0 && from > 0; length *= 16)
	{
		char *text, *rest;

		from = Max(size - length, 0);
		rest = text = calloc(size - from + 1, 1);
		good = text != NULL && pread(fd, text, size - from, from) == size - from;
		if (from > 0)
			(void) strsep(&rest, "\n"); /* it may be a part of a line */
		while (good && rest != NULL)
			(void) pgr_history_line(strsep(&rest, "\n"), parent, fork);
		free(text);
	}
	return good;
}

PgrHistory
pgr_history_read(TimeLineID timeline, TimeLineID *parent, XLogRecPtr *fork)
{
	char path[MAXPGPATH];
	char head[sizeof(PGR_PLACEHOLDER_MARK)] = "";
	int fd PGR_CLOSES = -1;

	*parent = 0;
	*fork = InvalidXLogRecPtr;
	if (timeline <= 1)
		return PGR_HISTORY_ABSENT;
	TLHistoryFilePath(path, timeline);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0 || pgr_file_read_from(fd, head, sizeof(head) - 1) < 0)
		return PGR_HISTORY_ABSENT;
	if (strcmp(head, PGR_PLACEHOLDER_MARK) == 0)
		return PGR_HISTORY_PLACEHOLDER;
	return read_last_line(fd, parent, fork) ? PGR_HISTORY_REAL : PGR_HISTORY_ABSENT;
}

void
pgr_history_placeholder_text(char *out, size_t size, TimeLineID timeline)
{
	snprintf(out, size,
			 PGR_PLACEHOLDER_MARK ": timeline %u was never used; it only keeps the number.\n"
								  "%u\t0/1\tplaceholder of pg_replica\n",
			 timeline, timeline > 1 ? timeline - 1 : 1);
}

bool
pgr_history_of_ancestor(const char *history, size_t length, TimeLineID timeline, size_t *cut)
{
	size_t at = 0;

	while (at < length)
	{
		const char *end = memchr(history + at, '\n', length - at);
		size_t size = end ? (size_t) (end - (history + at)) : length - at;
		char line[128];
		TimeLineID found;
		XLogRecPtr position;

		strlcpy(line, history + at, Min(size + 1, sizeof(line)));
		if (line[0] != '#' && pgr_history_line(line, &found, &position) && found == timeline)
		{
			*cut = at;
			return true;
		}
		at += size + 1;
	}
	return false;
}

static int
compare_numbers(const void *a, const void *b)
{
	TimeLineID left = *(const TimeLineID *) a, right = *(const TimeLineID *) b;

	return left < right ? -1 : left > right;
}

int
pgr_histories(const TimeLineID **number)
{
	static TimeLineID *found = NULL;
	bool good = true;
	int n = 0;

	pgr_file_foreach (entry, XLOGDIR, &good)
	{
		if (!IsTLHistoryFileName(entry.name))
			continue;
		if (n == 0)
		{
			free(found);
			found = calloc(entry.n, sizeof(TimeLineID));
		}
		good = found != NULL;
		if (good)
			found[n++] = strtoul(entry.name, NULL, 16);
	}
	if (n > 0)
		qsort(found, n, sizeof(TimeLineID), compare_numbers);
	*number = found;
	return good ? n : -1;
}

static bool
is_real(TimeLineID timeline)
{
	TimeLineID parent;
	XLogRecPtr fork;

	return pgr_history_read(timeline, &parent, &fork) == PGR_HISTORY_REAL;
}

/* Answers how many files it has removed: 1 or 0. */
static int
remove_history(TimeLineID timeline)
{
	char path[MAXPGPATH];

	TLHistoryFilePath(path, timeline);
	return unlink(path) == 0;
}

int
pgr_strange_histories_remove(TimeLineID above, const TimeLineID *line, int n)
{
	const TimeLineID *number;
	int found = pgr_histories(&number);
	int removed = 0;

	for (int i = 0; i < found; i++)
	{
		bool known = number[i] <= above;

		for (int k = 0; k < n; k++)
			known = known || line[k] == number[i];
		if (!known && is_real(number[i]))
			removed += remove_history(number[i]);
	}
	if (removed > 0)
		(void) pgr_file_fsync(XLOGDIR);
	return removed;
}

/* Is the byte at "position" of "timeline" a part of the history of timeline "newest"? */
static bool
has_byte(TimeLineID newest, TimeLineID timeline, XLogRecPtr position)
{
	char path[MAXPGPATH];
	char *text, *line, *rest;
	bool found = false;

	TLHistoryFilePath(path, newest);
	text = pgr_file_read(path, HISTORY_LIMIT, NULL);
	if (text == NULL)
		return true;
	for (line = strtok_r(text, "\n", &rest); line != NULL && !found; line = strtok_r(NULL, "\n", &rest))
	{
		TimeLineID ancestor;
		XLogRecPtr end;

		found = pgr_history_line(line, &ancestor, &end) && ancestor == timeline && position < end;
	}
	free(text);
	return found;
}

int
pgr_unreachable_histories_remove(const ControlFileData *control)
{
	const TimeLineID *number;
	int found = pgr_histories(&number);
	TimeLineID own = Max(control->checkPointCopy.ThisTimeLineID, control->minRecoveryPointTLI);
	int removed = 0;

	for (int i = found - 1; i >= 0 && number[i] > own; i--)
	{
		if (!is_real(number[i]))
			continue;
		if (has_byte(number[i], control->checkPointCopy.ThisTimeLineID, control->checkPoint) &&
			(XLogRecPtrIsInvalid(control->minRecoveryPoint) ||
			 has_byte(number[i], control->minRecoveryPointTLI, control->minRecoveryPoint - 1)))
			break;
		removed += remove_history(number[i]); /* unreachable */
	}
	if (removed > 0)
		(void) pgr_file_fsync(XLOGDIR);
	return removed;
}

int
pgr_history_remove_placeholders(void)
{
	const TimeLineID *number;
	int n = pgr_histories(&number);
	bool kept = false;
	int removed = 0;

	if (n < 0)
		return -1;
	for (int i = n - 1; i >= 0; i--)
	{
		bool joined = i + 1 < n && number[i + 1] == number[i] + 1;
		TimeLineID parent;
		XLogRecPtr fork;

		/* One that cannot be read may be real. */
		kept = (joined && kept) || pgr_history_read(number[i], &parent, &fork) != PGR_HISTORY_PLACEHOLDER;
		if (!kept)
			removed += remove_history(number[i]);
	}
	if (removed > 0)
		(void) pgr_file_fsync(XLOGDIR);
	return removed;
}
