/*
 * assistant/role_password.h
 *		What a session can ask about the password of the replication user.
 */
#ifndef PGR_ROLE_PASSWORD_H
#define PGR_ROLE_PASSWORD_H

/* In a transaction.  Whether the role's present password will give way to one that is made from the secret. */
extern bool pgr_role_password_will_be_reset(void);

#endif /* PGR_ROLE_PASSWORD_H */
