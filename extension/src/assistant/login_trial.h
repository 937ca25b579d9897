/*
 * assistant/login_trial.h
 *		The login with which a trial of the next start begins.
 */
#ifndef PGR_LOGIN_TRIAL_H
#define PGR_LOGIN_TRIAL_H

/* In _PG_init. */
extern void pgr_login_trial_init(void);

/* For the node worker: asks for this login, after which the assistant tries the start.  Does not wait. */
extern void pgr_login_trial_before_start(const char *primary);

#endif /* PGR_LOGIN_TRIAL_H */
