/*
 * peers/tls.h
 *		TLS 1.3 on a connection whose two ends have proved that they know the secret.
 */
#ifndef PGR_TLS_H
#define PGR_TLS_H

#include "peers/auth.h"

/* The most that one TLS record holds. */
#define PGR_TLS_RECORD_MAX 16384

/* One end of a connection.  It touches no socket: the caller carries its bytes. */
typedef struct PgrTls PgrTls;

typedef enum PgrTlsProgress
{
	PGR_TLS_WAITS,
	PGR_TLS_READY,
	PGR_TLS_FAILED
} PgrTlsProgress;

/* "key" is the session key of the connection.  NULL: see pgr_tls_problem(). */
extern PgrTls *pgr_tls_open(bool dials, const uint8 key[PGR_MAC_SIZE]);
extern void pgr_tls_free(PgrTls *tls);

/* Bytes from the network, and bytes for it.  pgr_tls_take() returns how many it has copied. */
extern bool pgr_tls_give(PgrTls *tls, const uint8 *bytes, int32 length);
extern int32 pgr_tls_take(PgrTls *tls, uint8 *bytes, int32 size);

extern PgrTlsProgress pgr_tls_shake_hands(PgrTls *tls);
extern bool pgr_tls_encrypt(PgrTls *tls, const uint8 *plain, int32 length);

/* Returns how many bytes it has copied: 0 if no whole record is left, -1 if a record is damaged. */
extern int32 pgr_tls_decrypt(PgrTls *tls, uint8 *plain, int32 size);

/* Why the last call has failed. */
extern const char *pgr_tls_problem(void);

#endif /* PGR_TLS_H */
