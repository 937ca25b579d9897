/*
 * remote/service_file.c
 *		Keeps passwords out of the arguments of pg_basebackup and pg_rewind, which ps shows to everybody.
 *
 * libpq has no environment variable for sslpassword.  So all parameters that it calls passwords go into a connection
 * service file, which exists only in memory and which the program inherits.
 */
#include "postgres.h"

#include <ctype.h>
#include <sys/mman.h>
#include <unistd.h>

#include "lib/stringinfo.h"
#include "libpq-fe.h"

#include "base/text.h"
#include "remote/service_file.h"

#define SERVICE "pg_replica"

/* libpq reads a service file in lines of 1024 bytes. */
#define VALUE_LIMIT 960

typedef PQconninfoOption Option;

static int file = -1;

/* Since 18 there are keys, too, which libpq does not mark. */
static bool
is_password(const Option *option)
{
	return option->val != NULL && (option->dispchar[0] == '*' || strncmp(option->keyword, "scram_", 6) == 0);
}

static bool
has_password(const Option *options)
{
	while (options->keyword != NULL && !is_password(options))
		options++;
	return options->keyword != NULL;
}

static bool
is_about_service(const Option *option)
{
	return strncmp(option->keyword, "service", 7) == 0;
}

/* A service file has no quotes. */
static bool
write_line(const Option *option)
{
	size_t length = strlen(option->val);

	return length <= VALUE_LIMIT && strchr(option->val, '\n') == NULL &&
		   (length == 0 || !isspace((unsigned char) option->val[length - 1])) &&
		   dprintf(file, "%s=%s\n", option->keyword, option->val) > 0;
}

static void
append_quoted(StringInfo argument, const Option *option)
{
	appendStringInfo(argument, " %s='", option->keyword);
	for (const char *at = option->val; *at != '\0'; at++)
		appendStringInfo(argument, *at == '\'' || *at == '\\' ? "\\%c" : "%c", *at);
	appendStringInfoChar(argument, '\'');
}

/* A connection has one service, so ours takes over the lines of the operator's.  The first line for a keyword counts.
 */
static bool
copy_service(void)
{
	Option *options = getenv("PGSERVICE") != NULL ? PQconndefaults() : NULL;
	bool good = true;

	for (Option *it = options; good && it != NULL && it->keyword != NULL; it++)
		if (it->val != NULL && !is_about_service(it) && (it->compiled == NULL || strcmp(it->val, it->compiled) != 0))
			good = write_line(it);
	PQconninfoFree(options);
	return good;
}

static const char *
move_passwords(char **word)
{
	const char *conninfo = strchr(*word, '=') + 1;
	Option *options = PQconninfoParse(conninfo, NULL);
	StringInfoData argument;
	bool good;

	if (options == NULL)
		return "libpq cannot parse pg_replica.conninfo_options or pg_replica.other_cluster";
	if (!has_password(options))
		return PQconninfoFree(options), NULL;
	if ((file = memfd_create(SERVICE, 0)) < 0)
		return PQconninfoFree(options), strerror(errno);

	initStringInfo(&argument);
	appendStringInfo(&argument, "%.*sservice=" SERVICE, (int) (conninfo - *word), *word);
	good = dprintf(file, "[" SERVICE "]\n") > 0;
	for (Option *it = options; good && it->keyword != NULL; it++)
	{
		if (is_password(it))
			good = write_line(it);
		else if (it->val != NULL && is_about_service(it))
			good = setenv(it->envvar, it->val, 1) == 0;
		else if (it->val != NULL)
			append_quoted(&argument, it);
	}
	PQconninfoFree(options);
	*word = argument.data;
	if (!good || !copy_service() || setenv("PGSERVICEFILE", pgr_sprintf("/proc/self/fd/%d", file), 1) != 0)
		return "a password in pg_replica.conninfo_options or pg_replica.other_cluster must be one line of at "
			   "most 960 bytes, with no blank at its end";
	return NULL;
}

const char *
pgr_service_file_begin(char **words)
{
	for (; *words != NULL; words++)
		if (strncmp(*words, "--dbname=", 9) == 0 || strncmp(*words, "--source-server=", 16) == 0)
			return move_passwords(words);
	return NULL;
}

void
pgr_service_file_end(void)
{
	if (file < 0)
		return;
	close(file);
	file = -1;
	(void) unsetenv("PGSERVICE");
	(void) unsetenv("PGSERVICEFILE");
}
