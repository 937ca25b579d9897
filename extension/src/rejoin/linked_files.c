/*
 * rejoin/linked_files.c
 *		Fetches what pg_basebackup leaves out of a copy: files and directories behind
 *		symbolic links, such as an extension's on a faster disk.
 *
 * They are fetched as pg_rewind does it, and arrive as plain ones.  So is all
 * that is not replicated, if the copy is of a standby or a backup, and old.
 */
#include "postgres.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "common/file_perm.h"

#include "base/files.h"
#include "rejoin/own_files.h"
#include "rejoin/work.h"
#include "base/text.h"

#define PIECE (1024 * 1024)

/* A copy from a standby is completed with at most so many bytes of the primary's files that are not replicated. */
#define MOST_OTHERS (64 * PIECE)

typedef struct Missing
{
	struct Missing *next;
	bool is_empty;
	char path[MAXPGPATH]; /* in the data directory */
} Missing;

typedef struct Piece
{
	int fd;
	int64 length; /* -1: it could not be written */
} Piece;

#define COPY_PATH(path) pgr_sprintf(PGR_CLONE_DIRECTORY "/%s", path)

/* These files are made for each copy, and are not taken from the source's directory. */
static bool
is_of_copy(const char *path)
{
	static const char *const names[] = {"PG_VERSION", BACKUP_LABEL_FILE, TABLESPACE_MAP, "backup_manifest"};

	return pgr_text_is_among(path, names, lengthof(names));
}

/* Whether a path belongs to the data, as an extension's file does, and not to one server. */
static bool
is_of_data(const char *path)
{
	char top[MAXPGPATH];

	strlcpy(top, path, sizeof(top));
	top[strcspn(top, "/")] = '\0';
	return !pgr_is_own_file(top) && strstr(path, "pgsql_tmp") == NULL;
}

static bool
remove_what_is_not_replicated(void)
{
	bool good = true;

	pgr_file_foreach (entry, PGR_CLONE_DIRECTORY, &good)
	{
		const char *name = entry.name;

		good = pgr_own_files_is_data_directory(name) || is_of_copy(name) || !is_of_data(name) ||
			   pgr_file_tree_remove(entry.path) || pgr_progress_failed_to("remove", entry.path);
	}
	return good;
}

/* Directories come before what is in them. */
static void
take_entry(char *const *values, void *argument)
{
	Missing **last = argument;
	Missing *missing;
	char *path = COPY_PATH(values[0]);

	if (!is_of_data(values[0]) || pgr_file_exists(path))
		return;
	if (values[1][0] == 't')
		(void) mkdir(path, pg_dir_create_mode);
	else if ((missing = calloc(1, sizeof(Missing))) != NULL)
	{
		missing->is_empty = atoll(values[2]) == 0;
		strlcpy(missing->path, values[0], sizeof(missing->path));
		missing->next = *last;
		*last = missing;
	}
}

static void
write_piece(char *const *values, void *argument)
{
	static uint8 bytes[PIECE];
	Piece *piece = argument;

	piece->length = pgr_text_from_hex(values[0], strlen(values[0]), bytes, sizeof(bytes));
	if (piece->length > 0 && write(piece->fd, bytes, piece->length) != piece->length)
		piece->length = -1;
}

/* Doubles quotes. */
static void
append_literal(char *out, size_t size, const char *text)
{
	size_t used = strlen(out);

	for (; *text != '\0' && used + 3 < size; text++)
	{
		if (*text == '\'')
			out[used++] = '\'';
		out[used++] = *text;
	}
	out[used] = '\0';
}

static bool
fetch_pieces(PgrQuery *query, const char *path, int fd)
{
	Piece piece = {.fd = fd, .length = PIECE};

	for (int64 at = 0; piece.length == PIECE; at += PIECE)
	{
		char sql[2 * MAXPGPATH + 128] = "select encode(pg_read_binary_file('";

		append_literal(sql, sizeof(sql) - 96, path);
		snprintf(sql + strlen(sql), 96, "', %lld, %d, true), 'hex')", (long long) at, PIECE);
		piece.length = 0;
		if (!pgr_query_ask(query, sql, write_piece, &piece))
			return false;
	}
	if (piece.length >= 0)
		return true;
	return pgr_fail(query->problem, sizeof(query->problem), "has \"%s\", which cannot be written here: %s", path,
					strerror(errno));
}

static bool
fetch(PgrQuery *query, const Missing *missing)
{
	bool good = true;

	for (; missing != NULL && good; missing = missing->next)
	{
		char *path = COPY_PATH(missing->path);
		int fd;

		fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, pg_file_create_mode);
		if (fd < 0)
			return pgr_fail(query->problem, sizeof(query->problem), "has what \"%s\" is for, which cannot be made: %s",
							path, strerror(errno));
		/* To a release that lists them it may be a socket, or a pipe, which blocks who reads it. */
		good = missing->is_empty || fetch_pieces(query, missing->path, fd);
		close(fd);
	}
	return good;
}

#define OF_POSTGRES                                                                                   \
	"'{base,global,pg_commit_ts,pg_dynshmem,pg_logical,pg_multixact,pg_notify,pg_replslot,pg_serial," \
	"pg_snapshots,pg_stat,pg_stat_tmp,pg_subtrans,pg_tblspc,pg_twophase,pg_wal,pg_xact}'"

/* Tablespaces in the data directory are copied as such.  A link may lead to the data directory itself. */
static const char *const list =
	"with recursive files(path, isdir, size, depth) as ("
	"select name, isdir, size, 1 from pg_ls_dir('.', true, false) as name, pg_stat_file(name, true) "
	"where name <> all(" OF_POSTGRES ") "
	"union all select path || '/' || name, file.isdir, file.size, depth + 1 "
	"from files, pg_ls_dir(path, true, false) as name, pg_stat_file(path || '/' || name, true) as file "
	"where files.isdir and depth < 16 and name <> all(" OF_POSTGRES ") and not starts_with(name, 'PG_')) "
	"select path, isdir, size from files where isdir is not null";

static void
sum_sizes(char *const *values, void *argument)
{
	int64 *bytes = argument;

	if (is_of_data(values[0]) && !is_of_copy(values[0]) && values[1][0] != 't')
		*bytes += atoll(values[2]);
}

bool
pgr_other_files_are_few(const char *primary)
{
	int64 bytes = 0;

	pgr_own_files_find();
	if (!pgr_source_ask(primary, PGR_SQL_IN_WAL_SENDER, list, sum_sizes, &bytes))
		return false;
	return bytes <= MOST_OTHERS ||
		   pgr_progress_failed("node \"%s\" has %lld bytes in its data directory that are not replicated, "
							   "and gives the whole copy",
							   primary, (long long) bytes);
}

bool
pgr_linked_files_fetch(const char *source, bool all)
{
	PgrQuery query;
	Missing *missing = NULL;
	bool good;

	pgr_own_files_find();
	if (all && !remove_what_is_not_replicated())
		return false;
	good = pgr_source_connect(&query, source, PGR_SQL_IN_WAL_SENDER) &&
		   ((pgr_query_ask(&query, list, take_entry, &missing) && fetch(&query, missing)) ||
			pgr_source_failed(&query, source));
	if (good)
		pgr_query_close(&query);
	while (missing != NULL)
	{
		Missing *next = missing->next;

		free(missing);
		missing = next;
	}
	if (good || all || pgr_source_refusal != PGR_REFUSAL_DENIED)
		return good;
	ereport(LOG, (errmsg("pg_replica could not see whether the data directory of node \"%s\" has symbolic links, which "
						 "are not copied",
						 source)));
	pgr_source_refusal = PGR_REFUSAL_NONE;
	return true;
}
