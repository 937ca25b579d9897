/*
 * remote/password.h
 *		The password with which nodes log in to each other, where found() made
 *		it from the cluster's secret.
 */
#ifndef PGR_PASSWORD_H
#define PGR_PASSWORD_H

/* With its zero byte. */
#define PGR_PASSWORD_SIZE 76

/* From the secret that this process has loaded, or from the former one; false: there is none. */
extern bool pgr_password_make(bool from_former, char password[PGR_PASSWORD_SIZE]);

/* Does the password file have one that was made so?  A password that an operator chose is left alone. */
extern bool pgr_password_is_made(void);

/* Does the role have a password of the file that was made from another secret, which no node accepts any more? */
extern bool pgr_password_is_left_over(bool (*is_in_force)(const char *password));

/* Replaces the password that was made, and leaves the rest of the file as it is. */
extern bool pgr_password_write(const char *password);

/* A node refuses the one in the password file.  True: the file has the other one now. */
extern bool pgr_password_exchange(void);

/* The password from the current or former secret that the file does not have; false: there is none. */
extern bool pgr_password_other(char other[PGR_PASSWORD_SIZE]);

/* What an editor does not show in the password file, and libpq takes literally; or NULL. */
extern const char *pgr_password_file_flaw(void);

#endif /* PGR_PASSWORD_H */
