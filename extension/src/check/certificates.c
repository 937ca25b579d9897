/*
 * check/certificates.c
 *		The operator's certificate that this server lacks, and certificates of the nodes that expire soon.  Open
 *		streams outlast an expiry, so it would show at the next failover.
 */
#include "postgres.h"

#include "libpq-fe.h"

#include "check/subjects.h"
#include "settings/certificate.h"
#include "state/facts.h"

#ifdef USE_OPENSSL
#include <openssl/ssl.h>

#include "datatype/timestamp.h"

#define NOTICE_S (7 * SECS_PER_DAY)

/* NULL stands for now. */
static int64
seconds_between(const ASN1_TIME *from, const ASN1_TIME *to)
{
	int days, seconds;

	return ASN1_TIME_diff(&days, &seconds, from, to) ? (int64) days * SECS_PER_DAY + seconds : PG_INT64_MAX;
}

/* A short-lived certificate is renewed by a program, which is late only in the last tenth of its life. */
static void
report_expiry(PgrReport *to, const char *what, const X509 *certificate)
{
	int64 left = seconds_between(NULL, X509_get0_notAfter(certificate));
	int64 life = seconds_between(X509_get0_notBefore(certificate), X509_get0_notAfter(certificate));

	if (left < Min(NOTICE_S, life / 10))
		pgr_check_report(to, what, psprintf("%d hours left", (int) (left / SECS_PER_HOUR)), false,
						 "it expires soon: after that, this node cannot connect to that one",
						 "Renew the certificate, and reload the server that has it.");
}

static bool
is_self_made(const X509 *certificate)
{
	char name[64];

	return strcmp((const char *) ASN1_STRING_get0_data(X509_get0_notAfter(certificate)), PGR_SELF_MADE_UNTIL) == 0 &&
		   X509_NAME_get_text_by_NID(X509_get_subject_name(certificate), NID_commonName, name, sizeof(name)) > 0 &&
		   strncmp(name, "pg_replica", strlen("pg_replica")) == 0;
}

/* A server knows which files it has chosen, but not whether its last reload could load them.  Only a client sees that.
 */
static void
report_served(PgrReport *to, const char *what, const X509 *certificate, const char *facts)
{
	char *chosen = pgr_fact_find(facts, "ssl_cert_file");

	if (chosen != NULL && strcmp(chosen, PGR_OPERATORS_CERTIFICATE) == 0 && is_self_made(certificate))
		pgr_check_report(to, what, "self-made", false,
						 "that node still serves its self-made certificate, because it could not load yours",
						 "Reload that server. If it cannot load the files, its log says why.");
}
#endif

void
pgr_report_certificates(PgrReport *to, const char *node, const PgrQuery *query, const char *facts)
{
#ifdef USE_OPENSSL
	SSL *ssl = PQsslStruct(query->connection, "OpenSSL");

	if (ssl == NULL)
		return;
	if (SSL_get_peer_cert_chain(ssl) != NULL)
	{
		const X509 *served = sk_X509_value(SSL_get_peer_cert_chain(ssl), 0);
		char *what = psprintf("certificate of %s", node);

		report_served(to, what, served, facts);
		if (SSL_get_verify_mode(ssl) != SSL_VERIFY_NONE)
			report_expiry(to, what, served);
	}
	if (SSL_get_certificate(ssl) != NULL)
		report_expiry(to, psprintf("client certificate for %s", node), SSL_get_certificate(ssl));
#endif
}

void
pgr_report_own_certificate(PgrReport *to)
{
	char *problem = pgr_certificate_problem();

	if (problem != NULL)
		pgr_check_report(to, "server certificate", "", false, problem,
						 "Provide the files for both ssl_cert_file and ssl_key_file, set ssl = on, and reload. To use "
						 "the self-made certificate, remove both files and both settings, and restart.");
}
