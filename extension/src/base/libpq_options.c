/*
 * base/libpq_options.c
 *		What an operator's options for libpq say.
 */
#include "postgres.h"

#include "libpq-fe.h"

#include "base/libpq_options.h"

/* Frees "all". */
static bool
gives(PQconninfoOption *all, const char *keyword, const char *value, bool has_defaults)
{
	bool found = false;

	for (const PQconninfoOption *it = all; it != NULL && it->keyword != NULL; it++)
		if (it->val != NULL && strcmp(it->keyword, keyword) == 0)
			found = value != NULL ? strcmp(it->val, value) == 0
								  : !has_defaults || it->compiled == NULL || strcmp(it->val, it->compiled) != 0;
	PQconninfoFree(all);
	return found;
}

bool
pgr_options_have(const char *options, const char *keyword, const char *value)
{
	const char *const keywords[] = {"dbname", "target_session_attrs", NULL};
	const char *const values[] = {options, "none", NULL};
	bool found = gives(PQconninfoParse(options, NULL), keyword, value, false);
	PGconn *connection;

	if (found || !gives(PQconninfoParse(options, NULL), "service", NULL, false))
		return found;
	/* Only a connection has the options of a service.  The wrong target keeps libpq from opening it. */
	connection = PQconnectStartParams(keywords, values, true);
	found = gives(PQconninfo(connection), keyword, value, true);
	PQfinish(connection);
	return found;
}

/* For libpq, sslrootcert=system means sslmode=verify-full. */
bool
pgr_options_choose_encryption(const char *options)
{
	return pgr_options_have(options, "sslmode", NULL) || pgr_options_have(options, "sslrootcert", "system") ||
		   pgr_options_have(options, "gssencmode", "require");
}
