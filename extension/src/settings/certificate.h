/*
 * settings/certificate.h
 *		TLS on PostgreSQL's port with no setting.
 */
#ifndef PGR_CERTIFICATE_H
#define PGR_CERTIFICATE_H

#ifdef USE_SSL
#define PGR_SERVER_HAS_TLS true
#else
#define PGR_SERVER_HAS_TLS false
#endif

#define PGR_CLEAR_HINT "To replicate in clear text, set pg_replica.conninfo_options = 'sslmode=disable' on each node."

/* The end of a self-made certificate's validity. */
#define PGR_SELF_MADE_UNTIL "99991231235959Z"

/* What a node tells the others of ssl_cert_file, unless it has chosen its self-made certificate. */
#define PGR_OPERATORS_CERTIFICATE "the operator's"

/* Whether the state directory has the node's own certificate.  It lacks one until this release has started there. */
extern bool pgr_certificate_is_made(void);

/* Before the server loads its key: makes a certificate in the directory unless it has one, and turns ssl on. */
extern void pgr_certificate_use(const char *directory);

/* Whether a value of ssl_cert_file or ssl_key_file names a file that the operator has chosen. */
extern bool pgr_certificate_is_operators(const char *path);

/* Whether the server goes by the node's own certificate. */
extern bool pgr_certificate_is_self_made(void);

/* Why the operator's files are not served, or would not be after a restart; or NULL. */
extern char *pgr_certificate_problem(void);

/* Whether the signature of the certificate in this file has no hash function for channel binding, as with Ed25519. */
extern bool pgr_certificate_cannot_bind(const char *path);

#endif /* PGR_CERTIFICATE_H */
