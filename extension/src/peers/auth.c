/*
 * peers/auth.c
 *		Two nodes authenticate each other by HMAC-SHA-256 with the cluster's secret.
 */
#include "postgres.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/files.h"
#include "base/text.h"
#include "peers/auth.h"
#include "state/shared_memory.h"

#include "common/hmac.h"
#include "utils/resowner.h"

typedef struct Secret
{
	uint8 bytes[PGR_SECRET_MAX];
	size_t length; /* 0: there is none */
} Secret;

static Secret current;
static Secret former;
static Secret *kept = NULL; /* both, as the voting loop loaded them last; they outlast it and a crash */
static pg_hmac_ctx *context = NULL;

/*
 * Reads a secret file and returns NULL if it is acceptable.  Otherwise "problem" says
 * what is wrong with it, and the result says what to do.
 */
static const char *
read_secret(const char *path, Secret *secret, char *problem, size_t size)
{
	uint8 content[PGR_SECRET_MAX + 2];
	struct stat status;
	ssize_t length = -1;
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);

	if (fd < 0 && errno == ENOENT)
	{
		snprintf(problem, size, "the file cannot be found: %s", strerror(errno));
		return "Copy the cluster's secret file to this path.";
	}
	if (fd < 0 || fstat(fd, &status) != 0 ||
		(S_ISREG(status.st_mode) && (length = pgr_file_read_from(fd, content, sizeof(content))) < 0))
	{
		snprintf(problem, size, "the file cannot be read: %s", strerror(errno));
		if (fd >= 0)
			close(fd);
		return "Make the file readable for the server's user.";
	}
	close(fd);
	if (!S_ISREG(status.st_mode))
	{
		strlcpy(problem, "it is not a plain file", size);
		return "Name a plain file.";
	}
	if ((status.st_mode & (S_IRWXO | S_IWGRP | S_IXGRP)) != 0 || (status.st_uid != geteuid() && status.st_uid != 0))
	{
		snprintf(problem, size, "others can read or change it: mode %04o, owner %u",
				 (unsigned) (status.st_mode & 07777), (unsigned) status.st_uid);
		return "Give the file to the server's user or to root, with mode 0600, or 0640 for root and the server's "
			   "group.";
	}
	/* A line end is what editors add, not what the operator chose. */
	while (length > 0 && (content[length - 1] == '\n' || content[length - 1] == '\r'))
		length--;
	if (length < PGR_SECRET_MIN || length > PGR_SECRET_MAX)
	{
		snprintf(problem, size, "the secret must have %d to %d bytes", PGR_SECRET_MIN, PGR_SECRET_MAX);
		return "Use another one on all nodes, for example the output of: openssl rand -hex 32";
	}
	memcpy(secret->bytes, content, length);
	secret->length = length;
	explicit_bzero(content, sizeof(content));
	return NULL;
}

/* The secret, and the one that it replaces, if there is one. */
static const char *
read_secrets(const char *path, Secret secrets[2], char *problem, size_t size)
{
	char *path_of_former = pgr_sprintf("%s.former", path);
	char of_former[256];
	const char *fix = read_secret(path, &secrets[0], problem, size);

	if (fix != NULL || access(path_of_former, F_OK) != 0)
		return fix;
	fix = read_secret(path_of_former, &secrets[1], of_former, sizeof(of_former));
	if (fix != NULL)
		snprintf(problem, size, "the file of the same name with \".former\" at its end cannot be used: %s", of_former);
	return fix;
}

const char *
pgr_auth_examine(const char *path, char *problem, size_t size)
{
	Secret secrets[2] = {0};
	const char *fix = read_secrets(path, secrets, problem, size);

	explicit_bzero(secrets, sizeof(secrets));
	return fix;
}

bool
pgr_auth_load(const char *path, char *problem, size_t size)
{
	Secret secrets[2] = {0};
	char why[384];
	bool good = read_secrets(path, secrets, why, sizeof(why)) == NULL;

	if (good)
	{
		current = secrets[0];
		former = secrets[1];
	}
	else
		snprintf(problem, size, "secret file \"%s\": %s", path, why);
	explicit_bzero(secrets, sizeof(secrets));
	return good;
}

void
pgr_auth_init(void)
{
	kept = pgr_shared_lasting_part(2 * sizeof(Secret));
}

bool
pgr_auth_load_or_keep(const char *path, char *problem, size_t size)
{
	problem[0] = '\0';
	if (pgr_auth_load(path, problem, size))
	{
		kept[0] = current;
		kept[1] = former;
	}
	current = kept[0];
	former = kept[1];
	return current.length > 0;
}

void
pgr_auth_use(const char *secret)
{
	current.length = Min(strlen(secret), PGR_SECRET_MAX);
	memcpy(current.bytes, secret, current.length);
	former.length = 0;
}

const char *
pgr_auth_invisible_part(void)
{
	if (current.length == 0)
		return "";
	if (memcmp(current.bytes, "\xEF\xBB\xBF", 3) == 0)
		return "; its file here begins with a byte order mark, which counts as a part of it";
	/* In UTF-16, every other byte of an ASCII text is zero. */
	if ((current.bytes[2] == 0 && current.bytes[4] == 0) || (current.bytes[3] == 0 && current.bytes[5] == 0))
		return "; its file here is in UTF-16, and must have the same bytes on all nodes";
	if (current.bytes[0] <= ' ' || current.bytes[current.length - 1] <= ' ')
		return "; its file here begins or ends with blanks, which count as a part of it";
	return "";
}

bool
pgr_auth_has_former(void)
{
	return former.length > 0;
}

/*
 * One context serves for all MACs.  Where Postgres uses OpenSSL, it ties the
 * context to a resource owner, and the voting process has none of its own.
 */
static bool
have_context(void)
{
	ResourceOwner before = CurrentResourceOwner;

	if (context != NULL)
		return true;
	CurrentResourceOwner = ResourceOwnerCreate(NULL, "pg_replica authentication");
	context = pg_hmac_create(PG_SHA256);
	CurrentResourceOwner = before;
	return context != NULL;
}

bool
pgr_auth_secret_mac(bool with_former, const char *label, const uint8 *data, size_t length, uint8 mac[PGR_MAC_SIZE])
{
	const Secret *secret = with_former ? &former : &current;

	return secret->length > 0 && have_context() && pg_hmac_init(context, secret->bytes, secret->length) == 0 &&
		   pg_hmac_update(context, (const uint8 *) label, strlen(label) + 1) == 0 &&
		   pg_hmac_update(context, data, length) == 0 && pg_hmac_final(context, mac, PGR_MAC_SIZE) == 0;
}

bool
pgr_auth_session_mac(const uint8 key[PGR_MAC_SIZE], const uint8 *head, size_t head_length, const uint8 *body,
					 size_t body_length, uint8 mac[PGR_MAC_SIZE])
{
	return have_context() && pg_hmac_init(context, key, PGR_MAC_SIZE) == 0 &&
		   pg_hmac_update(context, head, head_length) == 0 && pg_hmac_update(context, body, body_length) == 0 &&
		   pg_hmac_final(context, mac, PGR_MAC_SIZE) == 0;
}
