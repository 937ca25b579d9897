/*
 * assistant/probes/login_trial.h
 *		Logs in to another node as its standby would.
 */
#ifndef PGR_LOGIN_TRIAL_H
#define PGR_LOGIN_TRIAL_H

#include "base/compat.h"
#include "base/process.h"

/* In _PG_init. */
extern void pgr_login_trial_init(void);

/* For the node worker: asks for the login after which the assistant tries the next start.  Does not wait. */
extern void pgr_login_trial_before_start(const char *primary);

/* For the urgent assistant: whether the child has to be forked, and what it does. */
extern bool pgr_login_trial_is_due(PgrChild *child);
extern void pgr_login_trial_run(void) pg_attribute_noreturn();

/* For the assistant: gives the result of a login to the trial of the next start. */
extern void pgr_login_trial_pass_on(void);

#endif /* PGR_LOGIN_TRIAL_H */
