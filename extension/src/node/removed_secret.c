/*
 * node/removed_secret.c
 *		A node that was removed from its cluster deletes the secret and the password that found(), join() or the
 *		image have written beside its state directory.
 *
 * It writes them again if it is taken back while it runs.  A new host that has the name of a removed one needs that,
 * too: it can apply the old removal before it gets the end of the log.
 */
#include "postgres.h"

#include <unistd.h>

#include "utils/memutils.h"

#include "base/files.h"
#include "base/text.h"
#include "node/loop.h"
#include "peers/auth.h"
#include "remote/password.h"
#include "settings/settings.h"
#include "state/published_tables.h"

typedef struct Deleted
{
	char *content; /* malloc'd; NULL: the file was not deleted */
	size_t length;
} Deleted;

static bool
is_removed(void)
{
	MemoryContext scratch = AllocSetContextCreate(CurrentMemoryContext, "pg_replica removal", ALLOCSET_SMALL_SIZES);
	MemoryContext before = MemoryContextSwitchTo(scratch);
	PgrTable removed;
	bool found = false;

	(void) pgr_table_find("removed", &removed);
	for (int i = 0; i < removed.n_rows; i++)
		found = found || strcmp(pgr_table_value(&removed, i, "node"), pgr_node_name) == 0;
	MemoryContextSwitchTo(before);
	MemoryContextDelete(scratch);
	return found;
}

/* A file in another place is the operator's, and other nodes may read it too. */
static bool
is_ours(const char *path, const char *name)
{
	int stem = (int) strlen(pgr_state_dir) - (int) strlen("state");

	return strcmp(path, pgr_sprintf("%s.%s", pgr_state_dir, name)) == 0 ||
		   (stem > 0 && strcmp(pgr_state_dir + stem - 1, "/state") == 0 &&
			strcmp(path, pgr_sprintf("%.*s%s", stem, pgr_state_dir, name)) == 0);
}

static void
follow(const char *path, Deleted *file, bool deletes)
{
	bool ok = true;

	if (deletes && (file->content = pgr_file_read(path, 2 * PGR_SECRET_MAX, &file->length)) != NULL)
		ok = unlink(path) == 0 && pgr_file_fsync_parent(path);
	else if (!deletes && file->content != NULL && !pgr_file_may_exist(path))
		ok = pgr_file_write(path, file->content, file->length);
	if (!ok)
		ereport(LOG, (errmsg("pg_replica could not %s \"%s\": %m", deletes ? "delete" : "write", path)));
	else if (deletes && file->content != NULL)
		ereport(LOG, (errmsg("pg_replica has deleted \"%s\", because this node was removed from the cluster", path)));
	if (!deletes)
	{
		free(file->content);
		file->content = NULL;
	}
}

void
pgr_removed_secret_tend(PgrLoop *loop)
{
	static Deleted secret, former, password;
	static bool removed = false;
	bool is_made;
	bool has_secret;

	/* A child could not hand the content on to the worker. */
	if (loop->child || removed == is_removed())
		return;
	removed = !removed;
	pgr_loop_begin_storing(loop);
	is_made = pgr_password_is_made();
	/* Who installs by hand may choose the same place, but has a password and a directory of their own. */
	has_secret = is_ours(pgr_secret_file, "secret") && (is_made || strstr(pgr_secret_file, ".pg_replica/") != NULL);
	follow(pgr_secret_file, &secret, removed && has_secret);
	follow(pgr_sprintf("%s.former", pgr_secret_file), &former, removed && has_secret);
	follow(pgr_passfile, &password, removed && is_ours(pgr_passfile, "passfile") && is_made);
	pgr_loop_end_storing(loop);
}
