/*
 * restart/next_login.h
 *		The settings with which this server will log in to the others after its next start.
 */
#ifndef PGR_NEXT_LOGIN_H
#define PGR_NEXT_LOGIN_H

typedef struct PgrNextLogin
{
	char *values[3];
} PgrNextLogin;

/* Reads them from the configuration files, into palloc'd memory.  True if they differ from those in force. */
extern bool pgr_next_login_read(PgrNextLogin *next);

/* Exchanges them with those that this process uses.  A session must do so again before it can raise an ERROR. */
extern void pgr_next_login_swap(PgrNextLogin *next);

#endif /* PGR_NEXT_LOGIN_H */
