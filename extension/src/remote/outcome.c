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

/*
 * libpq does not wait if a name does not resolve, or if connect() fails at once, so only its words tell these from a
 * mistake here.  A lost site may take its name servers along.
 */
static bool
found_no_way(const char *message)
{
	return strstr(message, "could not translate host name") != NULL || strstr(message, "Is the server running") != NULL;
}

static PgrOutcome
outcome_without_error(const char *message, PgrHeard heard)
{
	switch (heard)
	{
		case PGR_HEARD_READ_ONLY:
			return PGR_OUTCOME_STANDBY;
		case PGR_HEARD_BYTES:
			return PGR_OUTCOME_REFUSED;
		case PGR_HEARD_SILENCE:
			return PGR_OUTCOME_NO_ANSWER;
		case PGR_HEARD_UNTRIED:
			break;
	}
	return found_no_way(message) ? PGR_OUTCOME_NO_ANSWER : PGR_OUTCOME_UNKNOWN;
}

PgrOutcome
pgr_outcome_of_login(const char *message, PgrHeard heard)
{
	char sqlstate[6] = "";
	const char *text = pgr_outcome_sqlstate(message, sqlstate);
	PgrOutcome last = text != NULL ? pgr_outcome_of_error(sqlstate, text) : outcome_without_error(message, heard);

	/* In search of a primary, libpq goes on to the next address after a standby, and only its words remember that. */
	return !pgr_outcome_leaves_doubt(last) && strstr(message, "session is read-only") != NULL ? PGR_OUTCOME_STANDBY
																							  : last;
}
