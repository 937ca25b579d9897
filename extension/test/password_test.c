/*
 * password_test.c
 *		The password that is made from the secret, while the secret changes.
 *
 * A plain program that needs no server; see run.sh beside it.
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "base/files.h"
#include "check.h"
#include "peers/auth.h"
#include "remote/password.h"
#include "settings/settings.h"
#include "utils/resowner.h"

/* Stand-ins for the rest of the host and for the server. */
ResourceOwner CurrentResourceOwner = NULL;
char *pgr_passfile;
char *pgr_secret_file;
char *pgr_replication_user = "replicator";

ResourceOwner
ResourceOwnerCreate(ResourceOwner parent, const char *name)
{
	return NULL;
}

static char former_file[MAXPGPATH];

#define CHECK(condition) CHECK_OR_SAY(condition, " (%s)", content_of(pgr_passfile))

static const char *
content_of(const char *path)
{
	static char content[256];
	FILE *file = fopen(path, "r");
	size_t length = file == NULL ? 0 : fread(content, 1, sizeof(content) - 1, file);

	if (file != NULL)
		fclose(file);
	content[length] = '\0';
	return content;
}

static void
write_file(const char *path, const char *content)
{
	FILE *file = fopen(path, "w");

	fputs(content, file);
	fclose(file);
	chmod(path, 0600);
}

static bool
is_in_force(const char *password)
{
	return true;
}

static bool
is_not_in_force(const char *password)
{
	return false;
}

/* What stands before and behind the line. */
static const char *const saved[][2] = {
	{"", ""}, {"", "\r\n"}, {"", "\n\n"}, {"# managed\r\n\r\n", "\n"}, {"", "\n*:*:*:backup:chosen\n"}};

int
main(int argc, char **argv)
{
	char first[256];
	char second[256];
	char problem[256];
	char password[PGR_PASSWORD_SIZE];
	char next[PGR_PASSWORD_SIZE];

	pgr_passfile = psprintf("%s/passfile", argv[1]);
	pgr_secret_file = psprintf("%s/secret_of_passwords", argv[1]);
	snprintf(former_file, sizeof(former_file), "%s.former", pgr_secret_file);

	write_file(pgr_secret_file, "the first secret of all\n");
	write_file(pgr_passfile, "*:*:*:replicator:chosen\n");
	CHECK(!pgr_password_is_made() && !pgr_password_exchange());
	CHECK(strcmp(content_of(pgr_passfile), "*:*:*:replicator:chosen\n") == 0);

	/* there is no other one than that of the only secret */
	CHECK(pgr_auth_load(pgr_secret_file, problem, sizeof(problem)));
	CHECK(pgr_password_make(false, password) && !pgr_password_write(password));
	write_file(pgr_passfile, psprintf("*:*:*:replicator:%s\n", password));
	CHECK(pgr_password_is_made() && !pgr_password_exchange());
	strlcpy(first, content_of(pgr_passfile), sizeof(first));

	/* nobody knows yet which one the primary has */
	write_file(former_file, "the first secret of all\n");
	write_file(pgr_secret_file, "the second secret of all\n");
	CHECK(pgr_password_exchange());
	strlcpy(second, content_of(pgr_passfile), sizeof(second));
	CHECK(strcmp(first, second) != 0 && strncmp(first, second, strlen("*:*:*:replicator:pg_replica-")) == 0);
	CHECK(pgr_password_exchange() && strcmp(content_of(pgr_passfile), first) == 0);

	/* the former one is over */
	unlink(former_file);
	CHECK(pgr_password_exchange() && strcmp(content_of(pgr_passfile), second) == 0);
	CHECK(!pgr_password_exchange() && strcmp(content_of(pgr_passfile), second) == 0);

	/* as editors and configuration management save it; all but the password stays */
	CHECK(pgr_password_make(false, next));
	for (int i = 0; i < lengthof(saved); i++)
	{
		write_file(pgr_passfile, psprintf("%s*:*:*:replicator:%s%s", saved[i][0], password, saved[i][1]));
		CHECK(pgr_password_is_made() && pgr_password_exchange());
		CHECK(strcmp(content_of(pgr_passfile), psprintf("%s*:*:*:replicator:%s%s", saved[i][0], next, saved[i][1])) ==
			  0);
		CHECK(!pgr_password_is_left_over(is_in_force));
		CHECK(pgr_password_file_flaw() == NULL);
	}

	/* somebody has edited it */
	write_file(pgr_passfile, psprintf("db1:*:*:replicator:other\n%s", first));
	CHECK(!pgr_password_is_made() && !pgr_password_exchange());
	CHECK(pgr_password_is_left_over(is_in_force) && !pgr_password_is_left_over(is_not_in_force));

	/* what cat does not show is named */
	CHECK(pgr_auth_invisible_part()[0] == '\0');
	write_file(pgr_secret_file, "\xEF\xBB\xBFthe second secret of all\r\n");
	CHECK(pgr_auth_load(pgr_secret_file, problem, sizeof(problem)) && strstr(pgr_auth_invisible_part(), "byte order"));
	write_file(pgr_secret_file, "the second secret of all \n");
	CHECK(pgr_auth_load(pgr_secret_file, problem, sizeof(problem)) && strstr(pgr_auth_invisible_part(), "blanks"));
	CHECK(pgr_file_write(pgr_secret_file, "\xFF\xFEt\0h\0e\0 \0s\0e\0c\0r\0e\0t\0", 22));
	CHECK(pgr_auth_load(pgr_secret_file, problem, sizeof(problem)) && strstr(pgr_auth_invisible_part(), "UTF-16"));
	write_file(pgr_passfile, "\xEF\xBB\xBF# host:port \n  # user:password\n \n*:*:*:replicator:two words\n");
	CHECK(pgr_password_file_flaw() == NULL);
	return verdict("password_test");
}
