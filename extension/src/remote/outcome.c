/*
 * remote/outcome.c
 *		Judges what became of a login.
 */
#include "postgres.h"

#include "remote/outcome.h"

/*
 * "... failed: FATAL:  28P01: text", as libpq says it in full; the severity is in the server's language.  The last
 * attempt counts.  But by default libpq repeats a refused login without TLS, and a "hostssl" rule then hides the reason
 * behind 28000.  After 57P03 it goes to the next host instead.
 */
const char *
pgr_outcome_sqlstate(const char *message, char sqlstate[6])
{
	const char *text = NULL;

	for (const char *at = strstr(message, ":  "); at != NULL; at = strstr(at + 1, ":  "))
		if (strspn(at + 3, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") == 5 && at[8] == ':')
		{
			if (text != NULL && strncmp(at + 3, "28000", 5) == 0 && strcmp(sqlstate, "57P03") != 0)
				break;
			strlcpy(sqlstate, at + 3, 6);
			text = at + 10;
		}
	return text;
}

/*
 * A server that starts, stops or is no primary may be one later, or another one is.  55000 is also PostgreSQL's code
 * for a database that allows no connections, so the error's source file tells them apart.
 */
PgrOutcome
pgr_outcome_of_error(const char *sqlstate, const char *text)
{
	bool passes =
		strncmp(sqlstate, "57P0", 4) == 0 || (strcmp(sqlstate, "55000") == 0 && strstr(text, ", admission.c:") != NULL);

	return passes ? PGR_OUTCOME_NOT_NOW : PGR_OUTCOME_REFUSED;
}

/* Whether libpq itself has refused the server. It has no SQLSTATE for that, but its words are English here. */
static bool
is_denied_by_client(const char *text)
{
	static const char *const subjects[] = {"password",		 "certificate", "SSL was required", "does not support",
										   "authentication", "GSSAPI",		"channel binding",	"definition of service",
										   "invalid ",		 "private key", "could not fork",	"error response"};

	for (size_t i = 0; i < lengthof(subjects); i++)
		if (strstr(text, subjects[i]) != NULL)
			return true;
	/* OpenSSL reports a connection that was cut as an error of its own, too. */
	return strstr(text, "SSL error") != NULL && strstr(text, "unexpected eof") == NULL;
}

PgrOutcome
pgr_outcome_of_login(const char *message)
{
	char sqlstate[6] = "";
	const char *text = pgr_outcome_sqlstate(message, sqlstate);
	PgrOutcome last = text != NULL					 ? pgr_outcome_of_error(sqlstate, text)
					  : is_denied_by_client(message) ? PGR_OUTCOME_REFUSED
													 : PGR_OUTCOME_NO_ANSWER;

	/* In search of a primary, libpq goes on to the next address after a standby. */
	return !pgr_outcome_leaves_doubt(last) && strstr(message, "session is read-only") != NULL ? PGR_OUTCOME_STANDBY
																							  : last;
}
