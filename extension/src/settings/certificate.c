/*
 * settings/certificate.c
 *		A node has ssl = on by default, and a certificate of its own unless the operator gives it one.
 *
 * Nothing goes into the configuration files, so a base backup still starts on a plain server.  The nodes do not verify
 * the certificate: channel binding ties it to their password.
 */
#include "postgres.h"

#include <openssl/pem.h>

#include "base/compat.h"

#include "libpq/libpq.h"
#include "miscadmin.h"
#include "postmaster/postmaster.h"
#include "utils/memutils.h"

#include "base/files.h"
#include "base/libpq_options.h"
#include "settings/certificate.h"
#include "settings/settings.h"

#define FILE_NAME "tls.pem"
#define SELF_MADE "pg_replica serves its self-made certificate"

static char *own_file;

/* The values of the two settings.  PostgreSQL's variables have the files that are in use. */
static char *named_certificate, *named_key;

/* The operator's last complete pair of files.  Both are empty while the node serves its own certificate. */
static char paired_certificate[MAXPGPATH], paired_key[MAXPGPATH];

/* The operator has turned ssl off, so the files that the settings name may be long gone. */
static bool was_off = false;

/* Among trusted certificates with the same subject, OpenSSL tries only the first.  Two sites can share node names. */
static bool
name_subject(X509 *certificate)
{
	char name[64];
	uint32 unique;

	return pg_strong_random(&unique, sizeof(unique)) &&
		   snprintf(name, sizeof(name), "pg_replica %.40s %08x", pgr_node_name, unique) > 0 &&
		   X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), "CN", MBSTRING_ASC,
									  (const unsigned char *) name, -1, -1, 0);
}

static bool
make_certificate(const char *path)
{
	EVP_PKEY_CTX *maker = EVP_PKEY_CTX_new_id(EVP_PKEY_EC, NULL);
	EVP_PKEY *key = NULL;
	X509 *certificate = X509_new();
	BIO *out = BIO_new(BIO_s_mem());
	char *text;
	long length;
	bool good = maker != NULL && certificate != NULL && out != NULL && EVP_PKEY_keygen_init(maker) > 0 &&
				EVP_PKEY_CTX_set_ec_paramgen_curve_nid(maker, NID_X9_62_prime256v1) > 0 &&
				EVP_PKEY_keygen(maker, &key) > 0 && X509_set_version(certificate, 2) &&
				ASN1_INTEGER_set(X509_get_serialNumber(certificate), 1) &&
				X509_gmtime_adj(X509_getm_notBefore(certificate), 0) &&
				ASN1_TIME_set_string(X509_getm_notAfter(certificate), PGR_SELF_MADE_UNTIL) &&
				name_subject(certificate) && X509_set_issuer_name(certificate, X509_get_subject_name(certificate)) &&
				X509_set_pubkey(certificate, key) && X509_sign(certificate, key, EVP_sha256()) &&
				PEM_write_bio_X509(out, certificate) && PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL) &&
				(length = BIO_get_mem_data(out, &text)) > 0 && pgr_file_write(path, text, length);

	BIO_free(out);
	X509_free(certificate);
	EVP_PKEY_free(key);
	EVP_PKEY_CTX_free(maker);
	return good;
}

bool
pgr_certificate_is_made(void)
{
	return pgr_file_exists(psprintf("%s/" FILE_NAME, pgr_state_dir));
}

bool
pgr_certificate_cannot_bind(const char *path)
{
	BIO *in = BIO_new_file(path, "r");
	X509 *certificate = in != NULL ? PEM_read_bio_X509(in, NULL, NULL, NULL) : NULL;
	int hash;
	bool cannot =
		certificate != NULL && X509_get_signature_info(certificate, &hash, NULL, NULL, NULL) && hash == NID_undef;

	X509_free(certificate);
	BIO_free(in);
	return cannot;
}

/* All hosts from one machine image have the key of Debian's certificate.  It stays where the nodes verify it. */
bool
pgr_certificate_is_operators(const char *path)
{
	if (strstr(path, "/ssl-cert-snakeoil.pem") != NULL)
		return strstr(pgr_conninfo_options, "sslrootcert") != NULL || strstr(pgr_conninfo_options, "verify") != NULL;
	return (!was_off && strcmp(path, "server.crt") != 0 && strcmp(path, "server.key") != 0) || pgr_file_exists(path);
}

#define is_debians_key(path) (strstr(path, "/ssl-cert-snakeoil.key") != NULL)

/* Debian's key counts only beside another certificate than Debian's. */
static bool
is_operators_key(const char *key, bool has_certificate)
{
	return pgr_certificate_is_operators(key) && (has_certificate || !is_debians_key(key));
}

/*
 * The operator's files come into use only as a pair, so they can be named one after the other.  They stay in use until
 * both settings are taken back.  If one is missing before that, PostgreSQL's reload fails and keeps what is loaded.
 */
static void
choose_files(const char *certificate, const char *key)
{
	bool was_paired = paired_certificate[0] != '\0';
	bool has_certificate =
		pgr_certificate_is_operators(certificate) || (was_paired && strcmp(certificate, paired_certificate) == 0);
	bool has_key =
		is_operators_key(key, has_certificate) || (was_paired && strcmp(key, paired_key) == 0 && !is_debians_key(key));
	bool is_own = was_paired ? !has_certificate && !has_key : !has_certificate || !has_key;

	if (is_own && was_paired && !IsUnderPostmaster)
		ereport(LOG, (errmsg(SELF_MADE ", because ssl_cert_file and ssl_key_file no longer name other files")));
	if (is_own || (has_certificate && has_key))
	{
		strlcpy(paired_certificate, is_own ? "" : certificate, MAXPGPATH);
		strlcpy(paired_key, is_own ? "" : key, MAXPGPATH);
	}
	ssl_cert_file = is_own ? own_file : unconstify(char *, certificate);
	ssl_key_file = is_own ? own_file : unconstify(char *, key);
}

bool
pgr_certificate_is_self_made(void)
{
	return ssl_cert_file == own_file;
}

char *
pgr_certificate_problem(void)
{
	bool has_certificate, has_key;

	if (named_certificate == NULL || !EnableSSL)
		return NULL;
	has_certificate = pgr_certificate_is_operators(named_certificate);
	has_key = is_operators_key(named_key, has_certificate);
	if (has_certificate && has_key)
		return pgr_certificate_is_self_made() ? SELF_MADE " until a restart, although your files are there" : NULL;
	if (pgr_certificate_is_self_made() && !has_certificate && !has_key)
		return NULL;
	return psprintf("the file for %s is missing, so %s", has_certificate ? "ssl_key_file" : "ssl_cert_file",
					pgr_certificate_is_self_made()
						? SELF_MADE
						: "the server keeps the loaded certificate, and would serve a self-made one after a restart");
}

static void
assign_certificate(const char *value, void *extra)
{
	choose_files(value, named_key);
}

static void
assign_key(const char *value, void *extra)
{
	choose_files(named_certificate, value);
}

/* Open streams would outlive TLS, so commits would hang only after the next failover. */
static bool
keep_ssl_on(bool *value, void **extra, GucSource source)
{
	if (!*value && !was_off && !IsUnderPostmaster)
		ereport(LOG, (errmsg("pg_replica sets ssl = 'on' (was 'off'), because the nodes demand TLS"),
					  errhint(PGR_CLEAR_HINT)));
	was_off = was_off || !*value;
	*value = true;
	return true;
}

/* Files with PostgreSQL's default names need no other line than ssl = on. */
static void
assign_ssl(bool value, void *extra)
{
	choose_files(named_certificate, named_key);
}

static const char *
show_certificate(void)
{
	return ssl_cert_file;
}

static const char *
show_key(void)
{
	return ssl_key_file;
}

static void
take_setting(const char *name, char **named, GucStringAssignHook assign, GucShowHook show)
{
	struct config_string *setting = PgrSettingAs(string, pgr_find_setting(name));

	*named = *setting->variable;
	setting->variable = named;
	setting->assign_hook = assign;
	setting->show_hook = show;
}

void
pgr_certificate_use(const char *directory)
{
	struct config_generic *ssl = pgr_find_setting("ssl");

	own_file = MemoryContextStrdup(TopMemoryContext, psprintf("%s/" FILE_NAME, directory));
	if (!pgr_file_exists(own_file) &&
		(pgr_config.original != NULL || !is_absolute_path(directory) || !make_certificate(own_file)))
	{
		ereport(LOG, (errmsg("pg_replica could not make the certificate \"%s\": %m", own_file)));
		return;
	}
	if (!PGR_SERVER_HAS_TLS)
		return;
	take_setting("ssl_cert_file", &named_certificate, assign_certificate, show_certificate);
	take_setting("ssl_key_file", &named_key, assign_key, show_key);
	if (!pgr_options_choose_encryption(pgr_conninfo_options))
		PgrSettingAs(bool, ssl)->check_hook = keep_ssl_on;
	PgrSettingAs(bool, ssl)->assign_hook = assign_ssl;
	/* What a reload gives to a setting that has left the file. */
	PgrSettingAs(bool, ssl)->boot_val = true;
	SetConfigOption("ssl", EnableSSL || ssl->source == PGC_S_DEFAULT ? "on" : "off", PGC_POSTMASTER,
					Max(ssl->source, PGC_S_DYNAMIC_DEFAULT));
	if (EnableSSL && pgr_certificate_is_self_made())
		ereport(LOG, (errmsg("%s", pgr_certificate_problem() != NULL ? pgr_certificate_problem() : SELF_MADE)));
}
