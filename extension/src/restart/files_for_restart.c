/*
 * restart/files_for_restart.c
 *		Files that a server reads when it starts, and that may have changed
 *		since: a restart that no operator asked for uses what was in force.
 *
 * A running server reads pg_hba.conf, its secret or a renewed certificate when it
 * is told to reload, and goes on with what it has where that has a mistake.  One
 * that executes itself would read it now, and might not start, or have no vote.
 * So the state directory has a copy of each, made at the last reload at which it
 * could be read.  The copy is followed by a later reload, as the file itself
 * would be.
 */
#include "postgres.h"

#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/compat.h"

#include "lib/stringinfo.h"
#include "libpq/hba.h"
#include "libpq/libpq.h"
#include "miscadmin.h"
#include "postmaster/postmaster.h"
#include "tcop/dest.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "base/files.h"
#include "base/process.h"
#include "restart/files_for_restart.h"
#include "restart/restart.h"
#include "settings/settings.h"

#define FILE_LIMIT (16 * 1024 * 1024)

/* The core, and traces of it, are given the files beside it, and no secret. */
#define DIRECTORY "in_force"

static bool is_access_file(const char *path);
static bool is_name_map(const char *path);
static bool is_private_file(const char *path);
static bool is_for_tls(const char *path);

static const struct
{
	const char *setting;
	bool (*can_be_used)(const char *path);
	char **tls;			  /* where Postgres looks for one that is used with others */
	bool needs_no_reload; /* read whenever it is needed */
} files[] = {
	{"hba_file", is_access_file},
	{"ident_file", is_name_map},
	{"pg_replica.secret_file", is_private_file},
	{"pg_replica.passfile", is_private_file, .needs_no_reload = true},
	{"ssl_cert_file", is_for_tls, &ssl_cert_file},
	{"ssl_key_file", is_for_tls, &ssl_key_file},
	{"ssl_ca_file", is_for_tls, &ssl_ca_file},
	{"ssl_crl_file", is_for_tls, &ssl_crl_file},
	{"ssl_dh_params_file", is_for_tls, &ssl_dh_params_file},
};

static void
copy_path(char *path, size_t size, const char *setting, const char *end)
{
	snprintf(path, size, "%s/" DIRECTORY "/%s%s", pgr_state_dir, setting, end);
	canonicalize_path(path);
}

/* Of which file the copy is; it stands beside it. */
static void
copied_file(int number, char *path, size_t size)
{
	char beside[MAXPGPATH];
	char *original;

	copy_path(beside, sizeof(beside), files[number].setting, ".of");
	original = pgr_file_read(beside, MAXPGPATH, NULL);
	strlcpy(path, original == NULL ? "" : original, size);
	free(original);
}

/* The file that the operator named, also where this server uses the copy. */
static void
named_file(int number, char *path, size_t size)
{
	const char *used = GetConfigOption(files[number].setting, true, false);
	char copy[MAXPGPATH];

	strlcpy(path, used == NULL ? "" : used, size);
	copy_path(copy, sizeof(copy), files[number].setting, "");
	if (strcmp(path, copy) == 0)
		copied_file(number, path, size);
}

/* As pg_replica wants its own: others cannot read them. */
static bool
is_private_file(const char *path)
{
	struct stat info;

	return stat(path, &info) == 0 && S_ISREG(info.st_mode) && info.st_size > 0 && (info.st_mode & 0137) == 0 &&
		   access(path, R_OK) == 0;
}

/* Aside, because Postgres keeps what it reads, and frees what it had. */
static bool
try_access_file(void *path)
{
	PostmasterContext = TopMemoryContext;
	HbaFileName = path;
	return load_hba();
}

static bool
is_access_file(const char *path)
{
	return pgr_process_try_aside(try_access_file, unconstify(char *, path));
}

static bool
try_name_map(void *path)
{
	PostmasterContext = TopMemoryContext;
	IdentFileName = path;
	return load_ident();
}

static bool
is_name_map(const char *path)
{
	return pgr_process_try_aside(try_name_map, unconstify(char *, path));
}

/* A key without its certificate is of no use: all are those that were named, or all are copies. */
static bool
try_for_tls(void *path)
{
	bool copies = strncmp(path, pgr_state_dir, strlen(pgr_state_dir)) == 0;

	for (int i = 0; i < lengthof(files); i++)
	{
		char file[MAXPGPATH];

		if (files[i].tls == NULL || (*files[i].tls)[0] == '\0')
			continue;
		if (copies)
			copy_path(file, sizeof(file), files[i].setting, "");
		else
			named_file(i, file, sizeof(file));
		*files[i].tls = strdup(file);
	}
	/* The reload has said it. */
	log_min_messages = PANIC;
	return secure_initialize(false) == 0;
}

static bool
is_for_tls(const char *path)
{
	return EnableSSL && pgr_process_try_aside(try_for_tls, unconstify(char *, path));
}

static bool
has_changed(const char *copy, const char *content, size_t length)
{
	size_t length_before = 0;
	char *before = pgr_file_read(copy, FILE_LIMIT, &length_before);
	bool changed = before == NULL || length != length_before || memcmp(before, content, length) != 0;

	free(before);
	return changed;
}

/*
 * What a file for authentication includes is looked for beside it, and the copy
 * lies elsewhere: "@x" in any place, and since 16 lines such as "include x".  A
 * part of a name may be quoted.
 */
static char *
with_whole_paths(const char *file, const char *text, size_t *length)
{
	static const char ends[] = " \t,\n";
	int directory = (int) (strrchr(file, '/') - file) + 1;
	bool names_file = false;
	StringInfoData out;
	char *whole;

	initStringInfo(&out);
	for (char before = '\n'; *text != '\0'; before = *text++)
	{
		bool begins = strchr(ends, before) != NULL && strchr(ends, *text) == NULL;
		bool includes = before == '\n' && strncmp(text, "include", 7) == 0;

		if (begins && *text == '@' && text[1] != '\0')
		{
			names_file = true;
			appendStringInfoChar(&out, *text++);
		}
		if (begins && names_file && text[*text == '"'] != '/')
		{
			appendStringInfo(&out, "\"%.*s%s", directory, file, *text == '"' ? "" : "\"");
			if (*text == '"' && text[1] != '\0')
				text++;
		}
		if (begins)
			names_file = includes;
		appendStringInfoChar(&out, *text);
	}
	*length = out.len;
	whole = strdup(out.data);
	pfree(out.data);
	return whole;
}

static bool
includes_others(int number)
{
	return files[number].can_be_used == is_access_file || files[number].can_be_used == is_name_map;
}

static char *
content_for_copy(int number, const char *file, size_t *length)
{
	char *content = pgr_file_read(file, FILE_LIMIT, length);
	char *whole;

	if (content == NULL || !includes_others(number))
		return content;
	whole = with_whole_paths(file, content, length);
	free(content);
	return whole;
}

static bool
uses_copy(int number)
{
	char copy[MAXPGPATH];

	copy_path(copy, sizeof(copy), files[number].setting, "");
	return strcmp(GetConfigOption(files[number].setting, false, false), copy) == 0;
}

static void
keep_file(int number)
{
	char file[MAXPGPATH];
	char copy[MAXPGPATH];
	char beside[MAXPGPATH];
	char *content;
	size_t length = 0;

	named_file(number, file, sizeof(file));
	copy_path(copy, sizeof(copy), files[number].setting, "");
	copy_path(beside, sizeof(beside), files[number].setting, ".of");
	if (file[0] == '\0' || !files[number].can_be_used(file))
		return;
	content = content_for_copy(number, file, &length);
	if (content != NULL && has_changed(beside, file, strlen(file)))
		(void) pgr_file_write(beside, file, strlen(file));
	if (content != NULL && has_changed(copy, content, length) && pgr_file_write(copy, content, length) &&
		uses_copy(number))
		(void) kill(PostmasterPid, SIGHUP);
	free(content);
}

void
pgr_files_keep(bool reloaded)
{
	char directory[MAXPGPATH];
	TimestampTz begun = GetCurrentTimestamp();

	snprintf(directory, sizeof(directory), "%s/" DIRECTORY, pgr_state_dir);
	if (mkdir(directory, S_IRWXU) != 0 && errno != EEXIST)
		return;
	for (int i = 0; i < lengthof(files); i++)
		if (reloaded || !uses_copy(i))
			keep_file(i);
	pg_atomic_write_u64(&pgr_restart->files_kept, begun);
}

/* The copy is what the last reload has found, and the file is not any more. */
static bool
waits_for_reload(int number, const char *file, const char *copy)
{
	size_t length = 0;
	char *content;
	bool waits;

	if (files[number].needs_no_reload || pgr_restart_has_failed() ||
		pg_atomic_read_u32(&pgr_restart->reads_files) != 0 ||
		(TimestampTz) pg_atomic_read_u64(&pgr_restart->files_kept) < PgReloadTime)
		return false;
	content = content_for_copy(number, file, &length);
	waits = content != NULL && has_changed(copy, content, length);
	free(content);
	return waits;
}

void
pgr_files_replace(void (*use)(const char *setting, const char *copy))
{
	for (int i = 0; i < lengthof(files); i++)
	{
		char file[MAXPGPATH];
		char copied[MAXPGPATH];
		char copy[MAXPGPATH];
		bool readable;

		named_file(i, file, sizeof(file));
		copied_file(i, copied, sizeof(copied));
		copy_path(copy, sizeof(copy), files[i].setting, "");
		if (strcmp(file, copied) != 0 || file[0] == '\0')
			continue;
		readable = files[i].can_be_used(file);
		if ((readable && !waits_for_reload(i, file, copy)) || !files[i].can_be_used(copy))
			continue;
		ereport(LOG,
				(readable
					 ? errmsg("pg_replica restarts the server with the content that \"%s\" had, because its new one "
							  "waits for a reload",
							  file)
					 : errmsg("pg_replica restarts the server with the content that \"%s\" had, because it cannot "
							  "be read now",
							  file)));
		use(files[i].setting, copy);
	}
}

const char *
pgr_file_named(const char *setting)
{
	static char file[MAXPGPATH];

	for (int i = 0; i < lengthof(files); i++)
		if (strcmp(files[i].setting, setting) == 0 && uses_copy(i))
		{
			named_file(i, file, sizeof(file));
			return file[0] == '\0' ? NULL : file;
		}
	return NULL;
}

typedef struct Examined
{
	int number;
	const char *file;
} Examined;

/* Neither the log nor a client is told of each mistake each time that somebody asks. */
static bool
try_silently(void *argument)
{
	const Examined *it = argument;

	whereToSendOutput = DestNone;
	log_min_messages = PANIC;
	return files[it->number].can_be_used(it->file);
}

bool
pgr_file_replaced(int number, const char **setting, char *file, size_t size)
{
	Examined it = {number, file};

	if (number >= lengthof(files))
		return false;
	*setting = files[number].setting;
	file[0] = '\0';
	if (!uses_copy(number))
		return true;
	named_file(number, file, size);
	if (pgr_process_try_aside(try_silently, &it))
		file[0] = '\0';
	return true;
}
