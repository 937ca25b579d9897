/*
 * assistant/sessions/role_password.h
 *		The replication user's password, which follows from the cluster's secret.
 */
#ifndef PGR_ROLE_PASSWORD_H
#define PGR_ROLE_PASSWORD_H

extern void pgr_role_password_tend(void);
extern void pgr_role_password_reloaded(void);

/* In a transaction.  False: on this primary the role has not got the password that follows from the secret. */
extern bool pgr_role_password_is_well(char *value, size_t value_size, char *why, size_t why_size);

/* In a transaction.  Whether the role's present password will give way to one that is made from the secret. */
extern bool pgr_role_password_will_be_reset(void);

/* In a transaction.  Gives the role that password now.  False: the secret cannot be read. */
extern bool pgr_role_password_restore(void);

#endif /* PGR_ROLE_PASSWORD_H */
