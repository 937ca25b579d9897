/*
 * install/installed_files.c
 *		Writes the files that a node needs beside its data: settings, secret, password file, and a
 *		line of pg_hba.conf.
 */
#include "postgres.h"

#include <pwd.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/compat.h"

#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/guc.h"

#include "base/files.h"
#include "base/libpq_options.h"
#include "base/own_session.h"
#include "install/installation.h"
#include "node/worker.h"
#include "settings/certificate.h"
#include "settings/hba_file.h"
#include "shared_settings/shared_settings.h"
#include "state/node_table.h"
#include "state/published_tables.h"

#define LIBRARIES "shared_preload_libraries"
#define ADDRESSES "listen_addresses"
#define TEXT_LIMIT (1024 * 1024)
#define HBA_COMMENT "# pg_replica: the servers of the cluster connect to each other"

char *
pgr_install_file_setting(const char *name)
{
	return pgr_session_value("SELECT setting FROM pg_catalog.pg_file_settings WHERE pg_catalog.lower(name) = $1"
							 " ORDER BY seqno DESC LIMIT 1",
							 name);
}

/*
 * Do lines about this very role let other servers in?  Operators make hostssl of
 * ours, or name a network.
 */
static bool
is_admitted(const char *user)
{
	return pgr_session_value("SELECT 'yes' FROM pg_catalog.pg_hba_file_rules"
							 " WHERE type LIKE 'host%' AND auth_method <> 'reject' AND $1 = ANY (user_name)"
							 " HAVING pg_catalog.bool_or('replication' = ANY (database))"
							 " AND pg_catalog.bool_or(database && '{all," PGR_DATABASE "}')",
							 user) != NULL;
}

char *
pgr_install_text_of(const char *path)
{
	size_t length;
	char *content = pgr_file_read(path, TEXT_LIMIT, &length);
	char *text;

	if (content == NULL)
		return NULL;
	while (length > 0 && (content[length - 1] == '\n' || content[length - 1] == '\r'))
		length--;
	text = pnstrdup(content, length);
	free(content);
	return text;
}

/* There the server is the first process. */
bool
pgr_install_is_volume(const char *directory)
{
	struct stat status;
	struct stat parent;
	char *path = pstrdup(directory);

	get_parent_directory(path);
	return PostmasterPid == 1 && stat(directory, &status) == 0 && stat(path, &parent) == 0 &&
		   status.st_dev != parent.st_dev;
}

/* Beside the data directory, unless that is the volume of a container: nothing beside it is kept. */
static char *
usual_directory(void)
{
	char *directory = psprintf("%s.pg_replica", DataDir);

	if (pgr_install_is_volume(DataDir) && !pgr_file_exists(directory) &&
		pgr_install_file_setting("pg_replica.state_dir") == NULL)
		REFUSE(errmsg("this function needs a directory for what the node must not forget"),
			   errdetail("The data directory is a volume of its own. \"%s\" would lie outside of it, and would be "
						 "lost with the container.",
						 directory),
			   errhint("Name a directory that is as durable as the data, and not inside of it: directory => '...'."));
	return directory;
}

/* The path that the setting names, or else this file in the directory. */
static char *
place(const char *setting, const char *directory, const char *file)
{
	char *present = pgr_install_file_setting(setting);

	return present != NULL && present[0] != '\0' ? present : psprintf("%s/%s", directory, file);
}

void
pgr_install_places(PgrInstallation *it, const char *directory, const char *user)
{
	char *present = pgr_install_file_setting("pg_replica.replication_user");
	char *witness = pgr_install_file_setting("pg_replica.witness");
	char *options = pgr_install_file_setting("pg_replica.conninfo_options");

	it->directory = directory != NULL ? pstrdup(directory) : usual_directory();
	canonicalize_path(it->directory);
	if (!is_absolute_path(it->directory) || path_is_prefix_of_path(DataDir, it->directory))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("the directory \"%s\" must be an absolute path outside the data directory", it->directory)));
	it->state_dir = place("pg_replica.state_dir", it->directory, "state");
	it->secret_file = place("pg_replica.secret_file", it->directory, "secret");
	it->passfile = place("pg_replica.passfile", it->directory, "passfile");
	it->passfile_is_ours = path_is_prefix_of_path(it->directory, it->passfile);
	it->user = user != NULL ? pstrdup(user) : present != NULL ? present : "replicator";
	it->conninfo_options = options != NULL ? options : "";
	if (witness != NULL)
		(void) parse_bool(witness, &it->witness);
}

void
pgr_install_want(PgrInstallation *it, const char *name, const char *value)
{
	const char *present = pgr_install_file_setting(name);

	if (present == NULL || strcmp(present, value) != 0)
		it->settings[it->n_settings++] = (PgrNewSetting){name, value};
}

static bool
has_library(const char *list)
{
	char *rest = pstrdup(list);
	char *entry;

	while ((entry = strsep(&rest, ", \t\"")) != NULL)
		if (strcmp(entry, "pg_replica") == 0 || strcmp(entry, "$libdir/pg_replica") == 0)
			return true;
	return false;
}

/* The library comes behind those that are there. */
static void
want_library(PgrInstallation *it)
{
	char *present = pgr_install_file_setting(LIBRARIES);

	if (present == NULL || present[strspn(present, " ")] == '\0')
		pgr_install_want(it, LIBRARIES, "pg_replica");
	else if (!has_library(present))
		pgr_install_want(it, LIBRARIES, psprintf("%s, pg_replica", present));
}

/* Only where nobody else could connect. */
static void
want_addresses(PgrInstallation *it)
{
	char *present = pgr_install_file_setting(ADDRESSES);
	bool remote = false;

	for (int i = 0; i < it->config.n_nodes; i++)
		remote = remote || !pgr_nodes_is_loopback(it->config.nodes[i].host);
	if (remote && (present == NULL || pgr_nodes_is_loopback(present)))
		pgr_install_want(it, ADDRESSES, "*");
}

/*
 * A member of a cluster learns by itself of nodes that join or leave.  So a longer or shorter list asks for no change,
 * unless it gives a known node another address.
 */
static bool
cluster_agrees_with_list(const PgrInstallation *it)
{
	PgrTable status;

	if (pgr_worker == NULL || !pgr_table_find("status", &status) || status.n_rows == 0 ||
		pgr_table_value(&status, 0, "cluster_id")[0] == '\0')
		return false;
	for (int i = 0; i < it->config.n_nodes; i++)
	{
		const PgrNode *listed = &it->config.nodes[i];
		int number = pgr_node_number(listed->name);
		const PgrNode *known = number < 0 ? listed : &pgr_config.nodes[number];

		if (pg_strcasecmp(known->host, listed->host) != 0 || known->port != listed->port ||
			known->raft_port != listed->raft_port)
			return false;
	}
	return true;
}

static char *
password_line(const PgrInstallation *it)
{
	return psprintf("*:*:*:%s:%s", it->user, it->password);
}

static bool
forbids_tls(const PgrInstallation *it)
{
	return pgr_options_have(it->conninfo_options, "sslmode", "disable");
}

/* The files say what holds after the restart, and join() may just have copied a setting into them. */
static const char *
next_value(const char *name)
{
	const char *value = pgr_install_file_setting(name);

	return value != NULL && pgr_find_setting(name)->source != PGC_S_ARGV ? value : GetConfigOption(name, false, false);
}

bool
pgr_install_has_ssl(void)
{
	bool is_on = pgr_install_file_setting("ssl") == NULL && pgr_find_setting("ssl")->source != PGC_S_ARGV;

	return PGR_SERVER_HAS_TLS && (is_on || (parse_bool(next_value("ssl"), &is_on) && is_on));
}

/* The line comes before the operator's own, which may demand TLS.  libpq uses TLS where it can, unless told not to. */
static char *
hba_line(const PgrInstallation *it)
{
	bool tls = pgr_install_has_ssl() && !forbids_tls(it);

	return psprintf("%s replication,%s %s all scram-sha-256", tls ? "hostssl" : "host", PGR_DATABASE,
					quote_identifier(it->user));
}

void
pgr_install_compare(PgrInstallation *it)
{
	char *secret = pgr_install_text_of(it->secret_file);
	char *passwords = pgr_install_text_of(it->passfile);

	it->n_settings = 0;
	want_library(it);
	want_addresses(it);
	pgr_install_want(it, "pg_replica.node_name", it->config.nodes[it->config.self].name);
	if (pgr_install_file_setting("pg_replica.nodes") == NULL || !cluster_agrees_with_list(it))
		pgr_install_want(it, "pg_replica.nodes", it->nodes);
	pgr_install_want(it, "pg_replica.secret_file", it->secret_file);
	pgr_install_want(it, "pg_replica.state_dir", it->state_dir);
	pgr_install_want(it, "pg_replica.replication_user", it->user);
	pgr_install_want(it, "pg_replica.passfile", it->passfile);
	if (it->witness)
		pgr_install_want(it, "pg_replica.witness", "on");
	it->secret_is_new = secret == NULL || strcmp(secret, it->secret) != 0;
	/* the password of a node that runs follows the secret by itself */
	it->passfile_is_new = it->passfile_is_ours && (passwords == NULL || strcmp(passwords, password_line(it)) != 0) &&
						  !(pgr_worker != NULL && pgr_password_is_made());
	/* a node that runs is let in, in whatever words */
	if (pgr_worker == NULL && !is_admitted(it->user))
		it->hba_line = hba_line(it);
}

bool
pgr_install_is_complete(const PgrInstallation *it)
{
	return it->n_settings == 0 && !it->secret_is_new && !it->passfile_is_new && it->hba_line == NULL;
}

static void
describe_settings(const PgrInstallation *it, StringInfo by_hand)
{
	appendStringInfoString(by_hand, "\nIn postgresql.conf:\n\n");
	for (int i = 0; i < it->n_settings; i++)
		appendStringInfo(by_hand, "    %s = %s\n", it->settings[i].name, quote_literal_cstr(it->settings[i].value));
}

static void
describe_hba_line(const PgrInstallation *it, StringInfo by_hand)
{
	appendStringInfo(by_hand, "\nAt the beginning of %s, then reload:\n\n    %s\n", HbaFileName, it->hba_line);
}

/* Nobody but the server's user is to look into it. */
static char *
make_command(const char *directory)
{
	struct passwd *user = getpwuid(geteuid());

	return psprintf("install -d -o %s -m 700 %s", user != NULL ? user->pw_name : "postgres", directory);
}

static bool
lacks_directory(const PgrInstallation *it)
{
	return !pgr_file_exists(it->directory) && (path_is_prefix_of_path(it->directory, it->state_dir) ||
											   path_is_prefix_of_path(it->directory, it->secret_file) ||
											   path_is_prefix_of_path(it->directory, it->passfile));
}

void
pgr_install_describe(const PgrInstallation *it, StringInfo by_hand)
{
	if (it->n_settings > 0)
		describe_settings(it, by_hand);
	if (it->hba_line != NULL)
		describe_hba_line(it, by_hand);
	if (lacks_directory(it))
		appendStringInfo(by_hand, "\nAs root, the directory for what the node must not forget:\n\n    %s\n",
						 make_command(it->directory));
	if (it->secret_is_new)
		appendStringInfo(by_hand, "\nIn %s, with mode 0600, for the server's user:\n\n    %s\n", it->secret_file,
						 it->secret);
	if (it->passfile_is_new)
		appendStringInfo(by_hand, "\nIn %s, with mode 0600, for the server's user:\n\n    %s\n", it->passfile,
						 password_line(it));
}

/* The operator's own rules for the role $1 admit it without SCRAM, or its password is no SCRAM verifier. */
#define WITHOUT_SCRAM                                                                                             \
	"SELECT 'line ' || line_number || ' of pg_hba.conf has the method ' || auth_method FROM "                     \
	"pg_catalog.pg_hba_file_rules"                                                                                \
	" WHERE type LIKE 'host%' AND auth_method NOT IN ('scram-sha-256', 'md5', 'reject') AND $1 = ANY (user_name)" \
	" AND database && '{all,replication," PGR_DATABASE "}' AND address !~ '^(127[.]0[.]0[.]1|::1|localhost)$'"
#define MD5_PASSWORD "SELECT 'yes' FROM pg_catalog.pg_authid WHERE rolname = $1 AND rolpassword LIKE 'md5%'"

static void
refuse_unprotected(const char *why, const char *fix)
{
	REFUSE(errmsg("the nodes could not log in to this server with TLS and channel binding: %s", why),
		   errhint("%s Or choose an sslmode in pg_replica.conninfo_options. " PGR_CLEAR_HINT, fix), errhidestmt(true),
		   errhidecontext(true));
}

void
pgr_install_refuse_unprotected(const PgrInstallation *it)
{
	const char *certificate = next_value("ssl_cert_file");
	const char *why;
	bool is_chosen = pgr_options_choose_encryption(it->conninfo_options);

	if (it->witness ||
		(is_chosen && pgr_session_value("SELECT 'yes' WHERE $1 ~ $$\\msslmode\\s*=\\s*'?(require|verify)$$",
										it->conninfo_options) == NULL))
		return;
	if (!PGR_SERVER_HAS_TLS)
		refuse_unprotected("it was built without OpenSSL", "Install a PostgreSQL that has it.");
	if (!pgr_install_has_ssl())
		refuse_unprotected("ssl is set to off", "Remove that setting: a node makes its own certificate.");
	if (is_chosen || pgr_options_have(it->conninfo_options, "channel_binding", NULL))
		return;
	if (pgr_certificate_is_operators(certificate) && pgr_certificate_cannot_bind(certificate))
		refuse_unprotected(psprintf("\"%s\" is signed with Ed25519 or Ed448", certificate),
						   "Use a certificate that is signed with RSA or ECDSA.");
	if (it->hba_line == NULL && (why = pgr_session_value(WITHOUT_SCRAM, it->user)) != NULL)
		refuse_unprotected(why, "Change the method to scram-sha-256.");
	if (!it->passfile_is_ours && pgr_session_value(MD5_PASSWORD, it->user) != NULL)
		refuse_unprotected("the replication user has an MD5 password",
						   "Set the password again, with password_encryption = scram-sha-256.");
}

static void
describe_encryption(const PgrInstallation *it, StringInfo text)
{
	if (forbids_tls(it) || !pgr_install_has_ssl())
		appendStringInfo(text, "Replication will not be encrypted, because %s: see security.md in the manual.\n\n",
						 forbids_tls(it) ? "of sslmode=disable" : "ssl is off");
}

/* It says what the files hold, so a second call of found() or join() says it again. */
char *
pgr_install_access(const PgrInstallation *it)
{
	const char *rules = pgr_install_text_of(HbaFileName);
	const char *line = rules != NULL ? strstr(rules, HBA_COMMENT "\n") : NULL;
	const char *addresses = pgr_install_file_setting(ADDRESSES);
	StringInfoData text;

	initStringInfo(&text);
	if (line != NULL)
	{
		appendStringInfo(
			&text,
			"The role %s can read all data. These lines of %s name it, and the first match counts; you may "
			"narrow them to the addresses of all servers, this one included:\n\n",
			quote_identifier(it->user), HbaFileName);
		for (line = rules; *line != '\0'; line += pgr_hba_line_length(line))
			if (strncmp(line + strspn(line, " \t"), "host", 4) == 0 &&
				strstr(pnstrdup(line, strcspn(line, "#\n")), it->user) != NULL)
				appendStringInfo(&text, "    %.*s\n", (int) strcspn(line, "\r\n"), line);
		appendStringInfoChar(&text, '\n');
	}
	if (addresses != NULL && strcmp(addresses, "*") == 0 && strcmp(GetConfigOption(ADDRESSES, false, false), "*") != 0)
		appendStringInfoString(&text,
							   "After the restart this server listens on all addresses: " ADDRESSES " = '*'.\n\n");
	if (!it->witness)
		describe_encryption(it, &text);
	return text.data;
}

/* ---- writing ----------------------------------------------------------- */

static void
make_directory(const char *path)
{
	if (mkdir(path, S_IRWXU) != 0 && errno != EEXIST)
		ereport(ERROR,
				(errcode_for_file_access(), errmsg("could not create directory \"%s\": %m", path),
				 errdetail("What a node must not forget is kept outside the data directory. Nothing has been changed."),
				 errhint("Make one as root: %s. Then call this function again, with directory => "
						 "'/var/lib/pg_replica'.",
						 make_command("/var/lib/pg_replica"))));
}

static void
write_secret_text(const char *path, const char *text)
{
	char *line = psprintf("%s\n", text);

	if (!pgr_file_write(path, line, strlen(line)))
		ereport(ERROR,
				(errcode_for_file_access(), errmsg("could not write file \"%s\": %m", path),
				 errhint("Let the server's user write there, or set the file's place with directory => '...'.")));
	explicit_bzero(line, strlen(line));
}

void
pgr_install_write(PgrInstallation *it, StringInfo by_hand)
{
	make_directory(it->directory);
	if (it->secret_is_new)
		write_secret_text(it->secret_file, it->secret);
	if (it->passfile_is_new)
		write_secret_text(it->passfile, password_line(it));
	/* The first line that fits decides, so ours comes first.  It is about one role, which nobody else uses. */
	if (it->hba_line != NULL && !pgr_hba_write(psprintf("%s\n%s\n%s", HBA_COMMENT, it->hba_line, pgr_hba_read())))
		describe_hba_line(it, by_hand);
	if (it->n_settings > 0 && pgr_settings_may_alter_system())
	{
		pgr_auto_conf_change(it->settings, it->n_settings);
		/* The statement is not logged, because that of join() can have the secret. */
		ereport(LOG, (errmsg("pg_replica has written settings that take effect at the next restart"),
					  errdetail("Until then, a reload reports them as errors in the file. That needs no action."),
					  errhidestmt(true), errhidecontext(true)));
	}
	else if (it->n_settings > 0)
		describe_settings(it, by_hand);
	(void) kill(PostmasterPid, SIGHUP);
}
