/*
 * state/identity.c
 *		The data directory's identity file.
 *
 * Lines of text: what it is, the node, the inode of the data directory, the
 * content in hexadecimal, and a checksum of all that.  A copied directory has
 * another inode, a backup of another node another name.
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "miscadmin.h"

#include "base/files.h"
#include "base/text.h"
#include "settings/settings.h"
#include "state/identity.h"

#define FORMAT 1
#define IDENTITY_LIMIT 8192
#define CONTENT "\ncontent "
#define REBUILT_STANDBY "rebuilt standby\n"

static bool
binding(char *out, size_t size)
{
	struct stat status;

	/* Both processes and their children have the data directory as cwd. */
	if (stat(".", &status) != 0)
		return false;
	snprintf(out, size, "pg_replica identity %d\nnode %s\ndirectory %llu\ncontent ", FORMAT, pgr_node_name,
			 (unsigned long long) status.st_ino);
	return true;
}

/* Whether the file names this node and this directory. Every format has these two lines. */
static bool
is_bound_here(const char *text)
{
	char here[256];
	const char *lines = strchr(text, '\n');
	const char *expected;

	if (lines == NULL || !binding(here, sizeof(here)))
		return false;
	expected = strchr(here, '\n');
	return strncmp(lines, expected, strlen(expected) - strlen("content ")) == 0;
}

bool
pgr_identity_is_foreign(void)
{
	char *text = pgr_file_read(PGR_IDENTITY_FILE, IDENTITY_LIMIT, NULL);
	bool is_foreign = text != NULL && !is_bound_here(text);

	free(text);
	return is_foreign;
}

static size_t
read_content(uint8 *out, size_t capacity, bool only_if_bound)
{
	char expected[256];
	size_t length;
	char *text = pgr_file_read(PGR_IDENTITY_FILE, IDENTITY_LIMIT, &length);
	char *begin, *end;
	unsigned int crc;
	int content = 0;

	if (text == NULL)
		return 0;
	/* A newer format must not count as no identity, or a clone would replace the data. */
	if (pgr_text_format_of(text, "identity") > FORMAT && is_bound_here(text))
		ereport(FATAL, (errmsg("the file \"%s/%s\" has format %d, this release of pg_replica reads %d", DataDir,
							   PGR_IDENTITY_FILE, pgr_text_format_of(text, "identity"), FORMAT),
						errhint("A newer release of pg_replica wrote it; install that release again.")));
	begin = strstr(text, CONTENT);
	end = begin == NULL ? NULL : strstr(begin, "\nchecksum ");
	if (end != NULL && binding(expected, sizeof(expected)) && sscanf(end, "\nchecksum %8x\n", &crc) == 1 &&
		crc == pgr_text_checksum(text, end - text))
	{
		size_t compared = only_if_bound ? strlen(expected) : (size_t) (strstr(expected, "\ndirectory ") + 1 - expected);

		begin += strlen(CONTENT);
		if (strncmp(text, expected, compared) == 0)
			content = pgr_text_from_hex(begin, end - begin, out, capacity);
	}
	free(text);
	return content > 0 ? content : 0;
}

size_t
pgr_identity_read(uint8 *out, size_t capacity)
{
	return read_content(out, capacity, true);
}

size_t
pgr_identity_read_unbound(uint8 *out, size_t capacity)
{
	return read_content(out, capacity, false);
}

bool
pgr_identity_write(const uint8 *content, size_t length, char *error, size_t error_size)
{
	char text[256 + 2 * PGR_IDENTITY_MAX + 32];
	size_t used;

	if (length > PGR_IDENTITY_MAX)
		return pgr_fail(error, error_size, "an identity of %zu bytes is longer than %d", length, PGR_IDENTITY_MAX);
	if (!binding(text, 256))
		return pgr_fail(error, error_size, "could not stat the data directory: %s", strerror(errno));
	used = strlen(text);
	used += pgr_text_to_hex(content, length, text + used);
	snprintf(text + used, sizeof(text) - used, "\nchecksum %08x\n", pgr_text_checksum(text, used));
	if (!pgr_file_write(PGR_IDENTITY_FILE, text, strlen(text)))
		return pgr_fail(error, error_size, "could not write file \"%s/%s\": %s", DataDir, PGR_IDENTITY_FILE,
						strerror(errno));
	return true;
}

static bool
begins_with(const char *expected)
{
	char *text = pgr_file_read(PGR_IDENTITY_FILE, IDENTITY_LIMIT, NULL);
	bool begins = text != NULL && strncmp(text, expected, strlen(expected)) == 0;

	free(text);
	return begins;
}

bool
pgr_identity_names_a_node(void)
{
	return begins_with("pg_replica identity ");
}

bool
pgr_identity_is_of_rebuilt_standby(void)
{
	return begins_with(REBUILT_STANDBY);
}

PgrIdentityState
pgr_identity_state(void)
{
	uint8 content[PGR_IDENTITY_MAX];

	if (pgr_identity_read_unbound(content, sizeof(content)) > 0)
		return pgr_identity_is_foreign() ? PGR_IDENTITY_OTHER_DIRECTORY : PGR_IDENTITY_FITS;
	if (pgr_identity_names_a_node())
		return PGR_IDENTITY_OTHER_NODE;
	if (pgr_identity_is_of_rebuilt_standby())
		return PGR_IDENTITY_STANDBY_COPY;
	return pgr_file_exists(PGR_IDENTITY_FILE) ? PGR_IDENTITY_COPY : PGR_IDENTITY_NONE;
}

bool
pgr_identity_mark_copy(bool is_rebuilt_standby)
{
	return pgr_file_write(PGR_IDENTITY_FILE, REBUILT_STANDBY, is_rebuilt_standby ? strlen(REBUILT_STANDBY) : 0);
}

/* pg_resetwal skips to a new segment, so the data would seem to be ahead of the nodes that have all commits. */
void
pgr_identity_mark_reset(void)
{
	if (!pgr_identity_mark_copy(false))
		ereport(FATAL, (errcode_for_file_access(), errmsg("could not write file \"%s\": %m", PGR_IDENTITY_FILE)));
	ereport(WARNING, (errmsg("pg_replica treats this data as a copy, because pg_resetwal was run on it"),
					  errhint("pg_replica.reinit() replaces it by a clone. If no node has better data, call "
							  "pg_replica.adopt() here.")));
}

bool
pgr_identity_remove(void)
{
	if (unlink(PGR_IDENTITY_FILE) != 0 && errno != ENOENT)
		return false;
	return pgr_file_fsync(".");
}
