/*
 * state/consent.c
 *		The file in the data directory by which join() gives the data up.
 *
 * It names the data and the directory, so that a copy of the directory has no consent.
 * The consent is void if the operator has gone on working with the server.
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "pgtime.h"

#include "base/files.h"
#include "state/consent.h"

#define CONSENT_FILE "pg_replica.consent"
#define FORMAT 1
#define KEEPS_DATA "keeps its data\n"
#define TEXT_SIZE 128

/* From join() to the restart that it asks for. */
#define VALID_S (24 * 60 * 60)

static bool
text_for(uint64 system_identifier, char *out, size_t size)
{
	struct stat status;

	if (stat(".", &status) != 0)
		return false;
	snprintf(out, size, "pg_replica consent %d\nsystem " UINT64_FORMAT "\ndirectory %llu\n", FORMAT, system_identifier,
			 (unsigned long long) status.st_ino);
	return true;
}

bool
pgr_consent_write(uint64 system_identifier, bool keeps_data)
{
	char text[TEXT_SIZE];

	return text_for(system_identifier, text, sizeof(text)) &&
		   pgr_file_write(CONSENT_FILE, text, strlcat(text, keeps_data ? KEEPS_DATA : "", sizeof(text)));
}

bool
pgr_consent_keeps_data(void)
{
	char *text = pgr_file_read(CONSENT_FILE, TEXT_SIZE, NULL);
	bool keeps = text != NULL ? strstr(text, KEEPS_DATA) != NULL : errno != ENOENT;

	free(text);
	return keeps;
}

pg_time_t
pgr_consent_end(void)
{
	struct stat status;

	return stat(CONSENT_FILE, &status) == 0 ? (pg_time_t) status.st_mtime + VALID_S : 0;
}

bool
pgr_consent_given(uint64 system_identifier, pg_time_t last_use)
{
	char expected[TEXT_SIZE];
	char *text;
	bool given;

	if (last_use > pgr_consent_end())
		return false;
	text = pgr_file_read(CONSENT_FILE, sizeof(expected), NULL);
	given = text != NULL && text_for(system_identifier, expected, sizeof(expected)) &&
			strncmp(text, expected, strlen(expected)) == 0;
	free(text);
	return given;
}

bool
pgr_consent_remove(void)
{
	return unlink(CONSENT_FILE) == 0 || errno == ENOENT;
}

void
pgr_consent_remove_used(void)
{
	if (pgr_file_exists(CONSENT_FILE) && !pgr_consent_remove())
		ereport(WARNING, (errcode_for_file_access(), errmsg("could not remove file \"%s\": %m", CONSENT_FILE)));
}
