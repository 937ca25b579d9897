/*
 * remote/outcome.h
 *		What became of a login to another server, or of a question to it.
 */
#ifndef PGR_OUTCOME_H
#define PGR_OUTCOME_H

typedef enum PgrOutcome
{
	PGR_OUTCOME_UNKNOWN,  /* nothing was learnt of the server, as when a setting here cannot be used */
	PGR_OUTCOME_PRIMARY,  /* it has accepted the login, and accepts writes */
	PGR_OUTCOME_STANDBY,  /* it has accepted the login, and accepts no writes */
	PGR_OUTCOME_REFUSED,  /* it runs, and it or libpq has refused: an operator must act */
	PGR_OUTCOME_NOT_NOW,  /* it says that it starts or stops, or is not the primary that this connection needs */
	PGR_OUTCOME_NO_ANSWER /* it is down, hangs or cannot be reached */
} PgrOutcome;

/* What was seen on the connection to the last address that libpq tried. */
typedef enum PgrHeard
{
	PGR_HEARD_UNTRIED,	/* libpq gave up before it had waited for an answer */
	PGR_HEARD_SILENCE,	/* the connection failed or ended before any byte came, or the time ran out */
	PGR_HEARD_BYTES,	/* the server has sent something */
	PGR_HEARD_READ_ONLY /* it has accepted the login, and reported that it accepts no writes */
} PgrHeard;

/* Whether a failure leaves open that the server is a primary that works.  Waiting does not mend it. */
static inline bool
pgr_outcome_leaves_doubt(PgrOutcome outcome)
{
	return outcome == PGR_OUTCOME_REFUSED || outcome == PGR_OUTCOME_UNKNOWN;
}

/* Finds the server's SQLSTATE in libpq's verbose message.  Returns the text behind it, or NULL. */
extern const char *pgr_outcome_sqlstate(const char *message, char sqlstate[6]);

/* Of an error that the server has sent. */
extern PgrOutcome pgr_outcome_of_error(const char *sqlstate, const char *text);

/* Of a login that has failed with this verbose, English message.  Only known silence is PGR_OUTCOME_NO_ANSWER. */
extern PgrOutcome pgr_outcome_of_login(const char *message, PgrHeard heard);

#endif /* PGR_OUTCOME_H */
