/*
 * peers/auth.h
 *		Two nodes authenticate each other by HMAC-SHA-256 with the cluster's secret.
 */
#ifndef PGR_AUTH_H
#define PGR_AUTH_H

#include <openssl/crypto.h>

#define PGR_MAC_SIZE 32
#define PGR_NONCE_SIZE 32
#define PGR_SECRET_MIN 16
#define PGR_SECRET_MAX 1024

/*
 * Reads the secret, and the one it replaces from the file of the same name with
 * ".former" at its end, if there is one.  False: nothing has changed, and
 * "problem" says why and what to do.
 */
extern bool pgr_auth_load(const char *path, char *problem, size_t size);

/*
 * For the voting loop, after pgr_auth_init() in _PG_init.  If the file cannot be used, "problem"
 * says why, and the secrets stay that an earlier voting loop of this postmaster has loaded.
 */
extern void pgr_auth_init(void);
extern bool pgr_auth_load_or_keep(const char *path, char *problem, size_t size);

/*
 * Returns NULL if these files could be loaded.  Otherwise "problem" says why not, and the result what
 * to do.
 */
extern const char *pgr_auth_examine(const char *path, char *problem, size_t size);

/* In a process that is no node's: this one, which is in no file yet. */
extern void pgr_auth_use(const char *secret);

extern bool pgr_auth_has_former(void);

/* MAC of label and data under the secret, or under the former one, if there is any. */
extern bool pgr_auth_secret_mac(bool with_former, const char *label, const uint8 *data, size_t length,
								uint8 mac[PGR_MAC_SIZE]);

/* MAC of head and body under a session key. */
extern bool pgr_auth_session_mac(const uint8 key[PGR_MAC_SIZE], const uint8 *head, size_t head_length,
								 const uint8 *body, size_t body_length, uint8 mac[PGR_MAC_SIZE]);

/* Takes the same time wherever the difference is. */
#define pgr_auth_equal(a, b, length) (CRYPTO_memcmp(a, b, length) == 0)

/*
 * What an editor may have added to the loaded secret, as the end of a message; or nothing.  It is not taken off,
 * because a cluster whose files all have it would get another secret with the first upgraded node.
 */
extern const char *pgr_auth_invisible_part(void);

#endif /* PGR_AUTH_H */
