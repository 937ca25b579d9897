/*
 * remote/password.c
 *		The nodes' password, which changes with the cluster's secret.
 *
 * PostgreSQL has one password for a role, and a secret is exchanged node by
 * node.  So the primary keeps the former password for as long as it accepts the
 * former secret (assistant/sessions/role_password.c), and whoever is refused tries the
 * other one.
 */
#include "postgres.h"

#include "base/files.h"
#include "base/text.h"
#include "peers/auth.h"
#include "remote/password.h"
#include "settings/settings.h"

/* An operator's own does not begin so. */
#define MADE "pg_replica-"
#define LABEL "pg_replica password 1"
#define FILE_LIMIT 65536

bool
pgr_password_make(bool from_former, char password[PGR_PASSWORD_SIZE])
{
	uint8 mac[PGR_MAC_SIZE];

	if (!pgr_auth_secret_mac(from_former, LABEL, (const uint8 *) "", 0, mac))
		return false;
	strcpy(password, MADE);
	(void) pgr_text_to_hex(mac, sizeof(mac), password + strlen(MADE));
	return true;
}

/* Whether a password that was made begins here, and ends its line. */
static bool
is_made(const char *at)
{
	return strncmp(at, MADE, strlen(MADE)) == 0 && strcspn(at, "\r\n") == PGR_PASSWORD_SIZE - 1;
}

/*
 * The password in the line that found() and join() write, or NULL.  libpq takes the first line that fits, so only
 * comments and empty lines may come before it.
 */
static char *
find_made(char *content)
{
	const char *head = pgr_sprintf("*:*:*:%s:", pgr_replication_user);

	if (content == NULL)
		return NULL;
	content += strspn(content, "\r\n");
	while (*content == '#')
	{
		content += strcspn(content, "\n");
		content += strspn(content, "\r\n");
	}
	return strncmp(content, head, strlen(head)) == 0 && is_made(content + strlen(head)) ? content + strlen(head) : NULL;
}

static bool
read_made(char password[PGR_PASSWORD_SIZE])
{
	size_t length;
	char *content = pgr_file_read(pgr_passfile, FILE_LIMIT, &length);
	char *made = find_made(content);

	if (made != NULL)
		strlcpy(password, made, PGR_PASSWORD_SIZE);
	free(content);
	return made != NULL;
}

bool
pgr_password_is_left_over(bool (*is_in_force)(const char *password))
{
	char present[PGR_PASSWORD_SIZE];
	char problem[256];
	size_t length;
	char *content;
	bool left = false;

	if (!pgr_auth_load(pgr_secret_file, problem, sizeof(problem)) || pgr_auth_has_former() ||
		!pgr_password_make(false, present) || (content = pgr_file_read(pgr_passfile, FILE_LIMIT, &length)) == NULL)
		return false;
	for (const char *at = content; !left && (at = strstr(at, MADE)) != NULL; at++)
		left = is_made(at) && strncmp(at, present, PGR_PASSWORD_SIZE - 1) != 0 &&
			   is_in_force(pgr_sprintf("%.*s", (int) PGR_PASSWORD_SIZE - 1, at));
	free(content);
	return left;
}

bool
pgr_password_is_made(void)
{
	char password[PGR_PASSWORD_SIZE];

	return pgr_passfile[0] != '\0' && read_made(password);
}

bool
pgr_password_write(const char *password)
{
	size_t length;
	char *content = pgr_file_read(pgr_passfile, FILE_LIMIT, &length);
	char *made = find_made(content);
	bool written = made != NULL;

	if (made != NULL && memcmp(made, password, PGR_PASSWORD_SIZE - 1) != 0)
	{
		memcpy(made, password, PGR_PASSWORD_SIZE - 1);
		written = pgr_file_write(pgr_passfile, content, length);
	}
	free(content);
	return written;
}

bool
pgr_password_other(char other[PGR_PASSWORD_SIZE])
{
	char present[PGR_PASSWORD_SIZE];
	char problem[256];

	return pgr_passfile[0] != '\0' && read_made(present) && pgr_auth_load(pgr_secret_file, problem, sizeof(problem)) &&
		   pgr_password_make(false, other) && (strcmp(other, present) != 0 || pgr_password_make(true, other));
}

bool
pgr_password_exchange(void)
{
	char other[PGR_PASSWORD_SIZE];

	return pgr_password_other(other) && pgr_password_write(other);
}

static const char *
flaw_in(char *content, size_t length)
{
	if (memchr(content, '\0', length) != NULL)
		return "pg_replica.passfile is in UTF-16: save it as UTF-8 without a byte order mark";
	for (char *line; (line = strsep(&content, "\r\n")) != NULL;)
	{
		bool has_mark = strncmp(line, "\xEF\xBB\xBF", 3) == 0;

		if (strchr(line, ':') == NULL || line[has_mark ? 3 : strspn(line, " \t")] == '#')
			continue;
		if (has_mark)
			return "pg_replica.passfile begins with a byte order mark: save it without one";
		if (strchr(" \t", line[0]) != NULL || strchr(" \t", line[strlen(line) - 1]) != NULL)
			return "a line of pg_replica.passfile begins or ends with blanks, which count as a part of it";
	}
	return NULL;
}

const char *
pgr_password_file_flaw(void)
{
	size_t length;
	char *content = pgr_file_read(pgr_passfile, FILE_LIMIT, &length);
	const char *flaw = content == NULL ? NULL : flaw_in(content, length);

	free(content);
	return flaw;
}
