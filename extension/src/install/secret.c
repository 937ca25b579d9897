/*
 * install/secret.c
 *		The secret that found() makes and join() is given.
 *
 * MAJOR-SYSTEM-RANDOM-CHECK: besides what nobody can guess it says of which
 * server it is, so that join() knows what it joins before any server listens,
 * and a part that was not copied is missed.  To the nodes it is any text.
 * RANDOM ends with checksums of that server's "trust" rules, unless it has 48 digits, as up to release 1.8.0.
 */
#include "postgres.h"

#include <ctype.h>

#include "access/xlog.h"
#include "common/string.h"
#include "storage/lwlock.h"
#include "storage/shmem.h"

#include "base/text.h"
#include "install/installation.h"
#include "peers/auth.h"

#define RANDOM_SIZE 19
#define CHECK_SIZE 8

char *
pgr_secret_new(const char *trust)
{
	uint8 random[RANDOM_SIZE];
	char hex[2 * RANDOM_SIZE + 1];
	char *text;

	if (!pg_strong_random(random, sizeof(random)))
		ereport(ERROR, (errcode(ERRCODE_INTERNAL_ERROR), errmsg("could not generate random values for the secret")));
	(void) pgr_text_to_hex(random, sizeof(random), hex);
	text = psprintf("%d-" UINT64_FORMAT "-%s%s-", PG_VERSION_NUM / 10000, GetSystemIdentifier(), hex, trust);
	return psprintf("%s%08x", text, pgr_text_checksum(text, strlen(text)));
}

/* A library that is not preloaded gets the shared memory that the server has left over. */
char *
pgr_secret_proposed(const char *trust)
{
	char *secret = pgr_secret_new(trust);
	char *kept;
	bool found;

	LWLockAcquire(AddinShmemInitLock, LW_EXCLUSIVE);
	kept = ShmemInitStruct("pg_replica proposed secret", PGR_SECRET_MAX, &found);
	if (!found)
		strlcpy(kept, secret, PGR_SECRET_MAX);
	LWLockRelease(AddinShmemInitLock);
	return pstrdup(kept);
}

bool
pgr_secret_facts(const char *secret, int *major, uint64 *system_identifier)
{
	unsigned int check;
	int end = 0;

	/* An operator's own secret may begin with digits, too, and must leave the two results alone. */
	return sscanf(secret, "%*d-%*[0-9]-%*[0-9a-f]-%8x%n", &check, &end) == 1 && secret[end] == '\0' &&
		   end > CHECK_SIZE && check == pgr_text_checksum(secret, end - CHECK_SIZE) &&
		   sscanf(secret, "%d-" UINT64_FORMAT, major, system_identifier) == 2;
}

char *
pgr_secret_trust(const char *secret)
{
	const char *random;
	uint64 system_identifier;
	int major, length;

	if (!pgr_secret_facts(secret, &major, &system_identifier))
		return NULL;
	random = strchr(strchr(secret, '-') + 1, '-') + 1;
	length = (int) strcspn(random, "-") - 2 * RANDOM_SIZE;
	return length > 0 && length % CHECK_SIZE == 0 ? pnstrdup(random + 2 * RANDOM_SIZE, length) : NULL;
}

char *
pgr_secret_given(const char *text)
{
	char *whole = palloc(strlen(text) + 1);
	char *to = whole;
	char *secret;
	uint64 system_identifier;
	int major;
	int end = 0;
	size_t length;

	/* without what mails, tables and terminals add */
	for (const char *at = text; *at != '\0'; at++)
		if (isgraph((unsigned char) *at) && (unsigned char) *at < 0x80)
			*to++ = *at;
	*to = '\0';
	if (pgr_secret_facts(whole, &major, &system_identifier))
		return whole;
	if (sscanf(whole, "%d-" UINT64_FORMAT "-%n", &major, &system_identifier, &end) == 2 && end > 0)
		ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE),
						errmsg("the secret is not complete, or a character of it is wrong"),
						errhint("Copy the whole secret that found() answered with.")));

	/* an operator's own, which the nodes take as it is, but for a line end */
	secret = pstrdup(text);
	length = pg_strip_crlf(secret);
	/* A text in UTF-16 has its first zero byte right after the byte order mark. */
	if (length < PGR_SECRET_MIN && (strncmp(secret, "\xFF\xFE", 2) == 0 || strncmp(secret, "\xFE\xFF", 2) == 0))
		ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE), errmsg("the secret file is in UTF-16"),
						errhint("Save it as UTF-8 without a byte order mark.")));
	if (length < PGR_SECRET_MIN || length > PGR_SECRET_MAX)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("the secret must have %d to %d bytes, and has %zu", PGR_SECRET_MIN, PGR_SECRET_MAX, length),
				 errhint("Copy the secret that found() answered with.")));
	return secret;
}

void
pgr_secret_password(const char *secret, char password[PGR_PASSWORD_SIZE])
{
	pgr_auth_use(secret);
	if (!pgr_password_make(false, password))
		ereport(ERROR, (errcode(ERRCODE_INTERNAL_ERROR), errmsg("could not derive the password from the secret")));
}
