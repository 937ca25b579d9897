/*
 * service_file_test.c
 *		A program gets all parameters of its connection, and no password among its arguments (P12).
 *
 * A plain program: it links remote/service_file.c and the real libpq.  See run.sh beside it.
 */
#include "postgres.h"

#include "libpq-fe.h"

#include "check.h"
#include "remote/service_file.h"

#define CHECK(condition) CHECK_OR_SAY(condition, " (%s)", words[1])

static char *words[3] = {"program"};

static const char *
begin(const char *argument)
{
	pgr_service_file_end();
	words[1] = pstrdup(argument);
	return pgr_service_file_begin(words);
}

/* Whether libpq comes to this value.  The socket's directory does not exist, so nothing is connected to. */
static bool
libpq_has(const char *keyword, const char *value)
{
	for (PQconninfoOption *it = PQconninfo(PQconnectStart(strchr(words[1], '=') + 1)); it->keyword != NULL; it++)
		if (strcmp(it->keyword, keyword) == 0)
			return it->val != NULL && strcmp(it->val, value) == 0;
	return false;
}

int
main(int argc, char **argv)
{
	char *host = psprintf("host=%s/nowhere", argv[1]);
	FILE *services = fopen(psprintf("%s/pg_service.conf", argv[1]), "w");

	fputs("[own]\nsslcert=/own.crt\nsslpassword=older\n", services);
	fclose(services);
	(void) setenv("PGSYSCONFDIR", argv[1], 1);

	CHECK(begin("--dbname=port=1") == NULL && strcmp(words[1], "--dbname=port=1") == 0);
	CHECK(begin(psprintf("--source-server=%s password=Phrase sslpassword = ' a \\'Phrase#' options='-c a=b\\\\ \\''",
						 host)) == NULL);
	CHECK(strstr(words[1], "Phrase") == NULL && strncmp(words[1], "--source-server=", 16) == 0);
	CHECK(libpq_has("password", "Phrase") && libpq_has("sslpassword", " a 'Phrase#"));
	CHECK(libpq_has("options", "-c a=b\\ '"));

	CHECK(begin(psprintf("--dbname=%s service=own sslpassword=Phrase", host)) == NULL);
	CHECK(strstr(words[1], "Phrase") == NULL && libpq_has("sslpassword", "Phrase") && libpq_has("sslcert", "/own.crt"));

	CHECK(begin("--dbname=sslpassword='Phrase '") != NULL);
	CHECK(begin("--dbname=sslpassword=two words") != NULL);
	pgr_service_file_end();
	CHECK(getenv("PGSERVICE") == NULL && getenv("PGSERVICEFILE") == NULL);
	return verdict("service_file_test");
}
