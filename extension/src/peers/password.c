/*
 * peers/password.c
 *		The nodes' password, which changes with the cluster's secret.
 *
 * PostgreSQL has one password for a role, and a secret is exchanged node by
 * node.  So the primary keeps the former password for as long as it accepts the
 * former secret (assistant/role_password.c), and whoever is refused tries the
 * other one.
 */
#include "postgres.h"

#include "base/files.h"
#include "base/text.h"
#include "peers/auth.h"
#include "peers/password.h"
#include "settings/settings.h"

/* An operator's own does not begin so. */
#define MADE "pg_replica-"
#define LABEL "pg_replica password 1"
#define FILE_LIMIT 1024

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

/* As found() and join() write it: one line. */
static bool
read_made(char password[PGR_PASSWORD_SIZE])
{
	char head[PGR_NAME_SIZE + 16];
	size_t length;
	char *line = pgr_file_read(pgr_passfile, FILE_LIMIT, &length);
	size_t start = snprintf(head, sizeof(head), "*:*:*:%s:", pgr_replication_user);
	bool made = line != NULL && length == start + PGR_PASSWORD_SIZE && line[length - 1] == '\n' &&
				strncmp(line, head, start) == 0 && strncmp(line + start, MADE, strlen(MADE)) == 0;

	if (made)
		strlcpy(password, line + start, PGR_PASSWORD_SIZE);
	free(line);
	return made;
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
	char line[PGR_NAME_SIZE + 16 + PGR_PASSWORD_SIZE];
	int length = snprintf(line, sizeof(line), "*:*:*:%s:%s\n", pgr_replication_user, password);

	return pgr_file_write(pgr_passfile, line, length);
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
