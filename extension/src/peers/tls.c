/*
 * peers/tls.c
 *		TLS 1.3 on a connection whose two ends have proved that they know the secret.
 *
 * There is no certificate, so nothing expires.  The pre-shared key is made from the session key of the connection.  An
 * ECDHE exchange is added, so that whoever learns the secret later cannot read recorded traffic.
 *
 * An end never says goodbye with SSL_shutdown().  The last voter is a fork that goes on with the connections of the
 * node worker (node/shutdown.c), and a record that the worker sent as it leaves would use a nonce twice.
 */
#include "postgres.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include "peers/tls.h"

#if OPENSSL_VERSION_NUMBER < 0x10101000L || defined(LIBRESSL_VERSION_NUMBER)
#error "pg_replica needs OpenSSL 1.1.1 or later"
#endif

static char problem[200];

const char *
pgr_tls_problem(void)
{
	return problem;
}

/* These belong to version 2 of the protocol.  The defaults of two hosts might have nothing in common. */
#define SUITE "TLS_AES_256_GCM_SHA384"
#define SUITE_NUMBER "\x13\x02"
#define GROUP "P-256"
#define IDENTITY "pg_replica"
#define LABEL_KEY "pg_replica tls 2" /* no frame begins so, and so no frame has the key as its MAC */

struct PgrTls
{
	SSL *ssl;
	SSL_SESSION *session; /* holds the pre-shared key */
};

static SSL_CTX *context = NULL;

/* Also empties OpenSSL's queue of errors, which the server's own calls would take for theirs. */
static void
note_tls_problem(const char *otherwise)
{
	const char *reason = ERR_reason_error_string(ERR_peek_error());

	snprintf(problem, sizeof(problem), "TLS failed: %s", reason != NULL ? reason : otherwise);
	ERR_clear_error();
}

/* OpenSSL asks the listener for the key that the dialler has named. */
static int
find_tls_key(SSL *ssl, const unsigned char *identity, size_t length, SSL_SESSION **session)
{
	const PgrTls *tls = SSL_get_app_data(ssl);

	*session = SSL_SESSION_up_ref(tls->session) ? tls->session : NULL;
	return *session != NULL;
}

/* OpenSSL asks the dialler for a key and its name. */
static int
offer_tls_key(SSL *ssl, const EVP_MD *digest, const unsigned char **identity, size_t *length, SSL_SESSION **session)
{
	*identity = (const unsigned char *) IDENTITY;
	*length = strlen(IDENTITY);
	return find_tls_key(ssl, *identity, *length, session);
}

static bool
have_tls_context(void)
{
	if (context != NULL)
		return true;
	context = SSL_CTX_new(TLS_method());
	/* No tickets: a dialler ends a connection on which the listener speaks after the handshake. */
	if (context == NULL || !SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) ||
		!SSL_CTX_set_max_proto_version(context, TLS1_3_VERSION) || !SSL_CTX_set_ciphersuites(context, SUITE) ||
		!SSL_CTX_set1_groups_list(context, GROUP) || !SSL_CTX_set_num_tickets(context, 0))
	{
		SSL_CTX_free(context);
		context = NULL;
		return false;
	}
	SSL_CTX_clear_options(context, SSL_OP_ALLOW_NO_DHE_KEX);
	SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
	SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
	SSL_CTX_set_psk_use_session_callback(context, offer_tls_key);
	SSL_CTX_set_psk_find_session_callback(context, find_tls_key);
	return true;
}

static bool
set_tls_key(PgrTls *tls, const uint8 session_key[PGR_MAC_SIZE])
{
	const SSL_CIPHER *suite = SSL_CIPHER_find(tls->ssl, (const unsigned char *) SUITE_NUMBER);
	uint8 key[PGR_MAC_SIZE];
	bool good =
		suite != NULL && (tls->session = SSL_SESSION_new()) != NULL &&
		pgr_auth_session_mac(session_key, (const uint8 *) LABEL_KEY, sizeof(LABEL_KEY), (const uint8 *) "", 0, key) &&
		SSL_SESSION_set1_master_key(tls->session, key, sizeof(key)) && SSL_SESSION_set_cipher(tls->session, suite) &&
		SSL_SESSION_set_protocol_version(tls->session, TLS1_3_VERSION) && SSL_set_app_data(tls->ssl, tls);

	explicit_bzero(key, sizeof(key));
	return good;
}

PgrTls *
pgr_tls_open(bool dials, const uint8 key[PGR_MAC_SIZE])
{
	PgrTls *tls = calloc(1, sizeof(PgrTls));

	if (tls != NULL && have_tls_context() && (tls->ssl = SSL_new(context)) != NULL)
	{
		SSL_set_bio(tls->ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
		if (dials)
			SSL_set_connect_state(tls->ssl);
		else
			SSL_set_accept_state(tls->ssl);
		if (SSL_get_rbio(tls->ssl) != NULL && SSL_get_wbio(tls->ssl) != NULL && set_tls_key(tls, key))
			return tls;
	}
	note_tls_problem("out of memory");
	pgr_tls_free(tls);
	return NULL;
}

void
pgr_tls_free(PgrTls *tls)
{
	if (tls == NULL)
		return;
	SSL_free(tls->ssl);
	SSL_SESSION_free(tls->session);
	free(tls);
}

bool
pgr_tls_give(PgrTls *tls, const uint8 *bytes, int32 length)
{
	if (length == 0 || BIO_write(SSL_get_rbio(tls->ssl), bytes, length) == length)
		return true;
	note_tls_problem("out of memory");
	return false;
}

int32
pgr_tls_take(PgrTls *tls, uint8 *bytes, int32 size)
{
	int n = BIO_read(SSL_get_wbio(tls->ssl), bytes, size);

	return Max(n, 0);
}

PgrTlsProgress
pgr_tls_shake_hands(PgrTls *tls)
{
	int result;

	ERR_clear_error();
	result = SSL_do_handshake(tls->ssl);
	/* A handshake without our key ends well, too, if the other end shows any certificate. */
	if (result == 1 && SSL_session_reused(tls->ssl))
		return PGR_TLS_READY;
	if (result != 1 && SSL_get_error(tls->ssl, result) == SSL_ERROR_WANT_READ)
		return PGR_TLS_WAITS;
	note_tls_problem("the key of this connection was not used");
	return PGR_TLS_FAILED;
}

bool
pgr_tls_encrypt(PgrTls *tls, const uint8 *plain, int32 length)
{
	if (SSL_write(tls->ssl, plain, length) == length)
		return true;
	note_tls_problem("a message could not be encrypted");
	return false;
}

int32
pgr_tls_decrypt(PgrTls *tls, uint8 *plain, int32 size)
{
	int n;

	ERR_clear_error();
	n = SSL_read(tls->ssl, plain, size);
	if (n > 0 || SSL_get_error(tls->ssl, n) == SSL_ERROR_WANT_READ)
		return Max(n, 0);
	note_tls_problem("the other end has ended it");
	return -1;
}
