/*
 * outcome_test.c
 *		The outcome of a login, for each kind of message with which libpq gives up.
 *
 * A plain program: it links remote/outcome.c.  See run.sh beside it.
 */
#include "postgres.h"

#include "check.h"
#include "remote/outcome.h"

#define AT "connection to server at \"a1\" (10.0.0.1), port 5432 failed: "
#define HINT "\n\tIs the server running on that host and accepting TCP/IP connections?\n"
#define FATAL_IN(sqlstate, file) AT "FATAL:  " sqlstate ": text\nLOCATION:  function, " file ":1\n"
#define READ_ONLY AT "session is read-only\n"

static const struct
{
	const char *message;
	PgrOutcome outcome;
	PgrHeard heard;
} cases[] = {
	{AT "Connection refused" HINT, PGR_OUTCOME_NO_ANSWER, PGR_HEARD_SILENCE},
	{AT "No route to host" HINT, PGR_OUTCOME_NO_ANSWER, PGR_HEARD_SILENCE},
	{AT "Network is unreachable" HINT, PGR_OUTCOME_NO_ANSWER, PGR_HEARD_UNTRIED},
	{"could not translate host name \"a1\" to address: Name or service not known\n", PGR_OUTCOME_NO_ANSWER,
	 PGR_HEARD_UNTRIED},
	{"could not translate host name \"a1\" to address: Temporary failure in name resolution\n", PGR_OUTCOME_NO_ANSWER,
	 PGR_HEARD_UNTRIED},
	{AT "server closed the connection unexpectedly\n", PGR_OUTCOME_NO_ANSWER, PGR_HEARD_SILENCE},
	{AT "SSL SYSCALL error: EOF detected\n", PGR_OUTCOME_REFUSED, PGR_HEARD_BYTES},
	{AT "SSL error: unexpected eof while reading\n", PGR_OUTCOME_REFUSED, PGR_HEARD_BYTES},
	{FATAL_IN("57P03", "postmaster.c"), PGR_OUTCOME_NOT_NOW, PGR_HEARD_BYTES},
	{FATAL_IN("57P01", "postgres.c"), PGR_OUTCOME_NOT_NOW, PGR_HEARD_BYTES},
	{FATAL_IN("55000", "admission.c"), PGR_OUTCOME_NOT_NOW, PGR_HEARD_BYTES},
	{READ_ONLY, PGR_OUTCOME_STANDBY, PGR_HEARD_READ_ONLY},
	{READ_ONLY AT "Connection refused" HINT, PGR_OUTCOME_STANDBY, PGR_HEARD_SILENCE},
	{READ_ONLY FATAL_IN("57P03", "postmaster.c"), PGR_OUTCOME_STANDBY, PGR_HEARD_BYTES},
	{READ_ONLY FATAL_IN("28P01", "auth.c"), PGR_OUTCOME_REFUSED, PGR_HEARD_BYTES},
	{FATAL_IN("28P01", "auth.c") FATAL_IN("28000", "auth.c"), PGR_OUTCOME_REFUSED, PGR_HEARD_BYTES},
	{FATAL_IN("57P03", "postmaster.c") FATAL_IN("28000", "auth.c"), PGR_OUTCOME_REFUSED, PGR_HEARD_BYTES},
	{FATAL_IN("53300", "proc.c"), PGR_OUTCOME_REFUSED, PGR_HEARD_BYTES},
	{FATAL_IN("55000", "postinit.c"), PGR_OUTCOME_REFUSED, PGR_HEARD_BYTES},
	{AT "fe_sendauth: no password supplied\n", PGR_OUTCOME_REFUSED, PGR_HEARD_BYTES},
	{AT "server does not support SSL, but SSL was required\n", PGR_OUTCOME_REFUSED, PGR_HEARD_BYTES},
	{AT "SSL error: certificate verify failed\n", PGR_OUTCOME_REFUSED, PGR_HEARD_BYTES},
	{AT "SSL error: tlsv1 alert protocol version\n", PGR_OUTCOME_REFUSED, PGR_HEARD_BYTES},
	{AT "root certificate file \"/root.crt\" does not exist\n", PGR_OUTCOME_REFUSED, PGR_HEARD_BYTES},
	{AT "private key file \"/key\" has group or world access\n", PGR_OUTCOME_REFUSED, PGR_HEARD_BYTES},
	{AT "channel binding required, but server authenticated client without channel binding\n", PGR_OUTCOME_REFUSED,
	 PGR_HEARD_BYTES},
	{AT "could not fork new process for connection: Cannot allocate memory\n", PGR_OUTCOME_REFUSED, PGR_HEARD_BYTES},
	{AT "server sent an error response during SSL exchange\n", PGR_OUTCOME_REFUSED, PGR_HEARD_BYTES},
	{AT "received invalid response to SSL negotiation: H\n", PGR_OUTCOME_REFUSED, PGR_HEARD_BYTES},
	{AT "GSSAPI encryption required but was impossible\n", PGR_OUTCOME_UNKNOWN, PGR_HEARD_UNTRIED},
	{"invalid sslmode value: \"require,\"\n", PGR_OUTCOME_UNKNOWN, PGR_HEARD_UNTRIED},
	{"definition of service \"site\" not found\n", PGR_OUTCOME_UNKNOWN, PGR_HEARD_UNTRIED},
	{AT "incorrect server signature\n", PGR_OUTCOME_REFUSED, PGR_HEARD_BYTES},
	{AT "could not create socket: Too many open files\n", PGR_OUTCOME_UNKNOWN, PGR_HEARD_UNTRIED},
	{"could not match 2 port numbers to 3 hosts\n", PGR_OUTCOME_UNKNOWN, PGR_HEARD_UNTRIED},
	{"missing \"=\" after \"require\" in connection info string\n", PGR_OUTCOME_UNKNOWN, PGR_HEARD_UNTRIED},
	/* With facts, the language does not matter. */
	{"Verbindung fehlgeschlagen: Verbindungsaufbau abgelehnt\n", PGR_OUTCOME_NO_ANSWER, PGR_HEARD_SILENCE},
	{"Verbindung fehlgeschlagen: Sitzung ist read-only\n", PGR_OUTCOME_STANDBY, PGR_HEARD_READ_ONLY},
	{"Verbindung fehlgeschlagen: falsche Serversignatur\n", PGR_OUTCOME_REFUSED, PGR_HEARD_BYTES},
	{"could not translate host name \"certificate-db\" to address: Name or service not known\n", PGR_OUTCOME_NO_ANSWER,
	 PGR_HEARD_UNTRIED},
};

int
main(int argc, char **argv)
{
	for (size_t i = 0; i < lengthof(cases); i++)
	{
		PgrOutcome outcome = pgr_outcome_of_login(cases[i].message, cases[i].heard);

		CHECK_OR_SAY(outcome == cases[i].outcome, ": %d for %s", outcome, cases[i].message);
	}
	return verdict("outcome_test");
}
