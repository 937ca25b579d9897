/*
 * rejoin/tablespaces.c
 *		Tablespaces in clone and rewind.
 *
 * A tablespace of the source comes to where this node's data directory links
 * it already, if it does; otherwise to the path that it has on the source.
 * There a clone is made in a directory of its own, beside the old data (P8).
 * In such a place this node owns only the directory of this version of Postgres,
 * and only if its data links the place.
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog_internal.h"
#include "catalog/pg_control.h"
#include "common/file_perm.h"
#include "common/relpath.h"

#include "base/control_file.h"
#include "base/files.h"
#include "base/text.h"
#include "rejoin/tablespaces.h"
#include "rejoin/work.h"
#include "settings/settings.h"

#define LINKS "pg_tblspc"

/* The old data has its links in one of these; a rewind may have moved them. */
static const char *const old_links[] = {LINKS, PGR_REWIND_DIRECTORY "/" LINKS};

/* The directory of a copy has this node's name, so that the source can tell whether two servers use one place. */
#define CLONE_NAME pgr_sprintf(PGR_CLONE_DIRECTORY ".%s", pgr_node_name)
#define CLONE_DIRECTORY(place) pgr_sprintf("%s/%s", place, CLONE_NAME)

#define VERSION_DIRECTORY(place) pgr_sprintf("%s/" TABLESPACE_VERSION_DIRECTORY, place)

/* Where the link points; false if there is none, as of a tablespace in place. */
static bool
follow(const char *link, char *out, size_t size)
{
	ssize_t length = readlink(link, out, size - 1);

	if (length <= 0 || (size_t) length >= size - 1 || out[0] != '/')
		return false;
	out[length] = '\0';
	return true;
}

/*
 * Where this attempt made directories. Links can be exchanged meanwhile, since
 * this node asks for that; the attempt goes on with those that it has found.
 */
static struct
{
	char oid[16];
	char place[MAXPGPATH];
} made[2 * PGR_TABLESPACES_MAX];
static int n_made;

static bool
make_clone_directory(const char *oid, const char *place)
{
	char *path = CLONE_DIRECTORY(place);

	if (n_made == lengthof(made))
		return pgr_progress_failed("this node's data has more than %d tablespaces", PGR_TABLESPACES_MAX);
	if (pgr_file_tree_remove(path) && pg_mkdir_p(path, pg_dir_create_mode) == 0)
	{
		strlcpy(made[n_made].oid, oid, sizeof(made[n_made].oid));
		strlcpy(made[n_made].place, place, sizeof(made[n_made].place));
		n_made++;
		return true;
	}
	return pgr_progress_failed(
		"tablespace %s cannot be at \"%s\" on this node (%s): make that directory for the server's user, "
		"or a link to another one at %s/%s",
		oid, place, strerror(errno), LINKS, oid);
}

/*
 * Fresh from initdb, so that the links are the operator's wish and nothing
 * behind them is this node's.  A control file that cannot be read says so, too.
 */
static bool
data_is_fresh(void)
{
	ControlFileData control;

	return !pgr_control_read(XLOG_CONTROL_FILE, &control) ||
		   (control.checkPointCopy.ThisTimeLineID == 1 && control.checkPointCopy.nextOid <= FirstNormalObjectId);
}

/* OID, whether the source sees a directory that this node has just made, location. */
static void
take_tablespace(char *const *values, void *argument)
{
	PgrTablespaces *found = argument;
	PgrTablespace *tablespace = &found->all[found->n];

	if (found->n == PGR_TABLESPACES_MAX)
	{
		found->too_many = true;
		return;
	}
	found->n++;
	strlcpy(tablespace->oid, values[0], sizeof(tablespace->oid));
	strlcpy(tablespace->location, values[2], sizeof(tablespace->location));
	strlcpy(tablespace->place, values[2], sizeof(tablespace->place));
	if (values[1][0] == 't')
		strlcpy(found->shared, tablespace->oid, sizeof(found->shared));
}

/*
 * Asks in a WAL sender, which takes SQL as well: clients may hold all sessions
 * (max_connections), but not those (max_wal_senders).
 */
static bool
ask_source(const char *source, bool look_for_shared, PgrTablespaces *found)
{
	char *name = CLONE_NAME;
	char seen[256] = "false";
	char sql[512];
	PgrQuery query;
	bool answered;

	if (look_for_shared)
		snprintf(seen, sizeof(seen),
				 "exists (select from pg_ls_dir('" LINKS "/' || oid::text, true, false) "
				 "as name where name = '%s')",
				 name);
	snprintf(sql, sizeof(sql),
			 "select oid, %s, pg_tablespace_location(oid) from pg_tablespace "
			 "where pg_tablespace_location(oid) like '/%%'",
			 seen);
	answered = pgr_source_connect(&query, source, PGR_SQL_IN_WAL_SENDER) &&
			   (pgr_query_ask(&query, sql, take_tablespace, found) || pgr_source_failed(&query, source));
	if (found->too_many)
		return pgr_progress_failed("node \"%s\" has more than %d tablespaces", source, PGR_TABLESPACES_MAX);
	if (answered)
	{
		pgr_query_close(&query);
		return true;
	}

	/*
	 * A clone needs no more than a replication connection as long as there
	 * are no tablespaces, and pg_basebackup overwrites none.
	 */
	found->n = 0;
	return !look_for_shared && pgr_source_refusal == PGR_REFUSAL_DENIED;
}

static bool
is_same_directory(const char *one, const char *other)
{
	struct stat first, second;

	return stat(one, &first) == 0 && stat(other, &second) == 0 && first.st_dev == second.st_dev &&
		   first.st_ino == second.st_ino;
}

static bool
has_tablespace(const PgrTablespaces *found, const char *oid)
{
	for (int i = 0; i < found->n; i++)
		if (strcmp(found->all[i].oid, oid) == 0)
			return true;
	return false;
}

/* OID of another one in the same place on this node, which the source has, or has not; NULL if there is none. */
static const char *
other_in_place(const PgrTablespace *tablespace, const PgrTablespaces *found, bool at_source)
{
	for (int i = 0; i < n_made; i++)
		if (strcmp(made[i].oid, tablespace->oid) != 0 && has_tablespace(found, made[i].oid) == at_source &&
			is_same_directory(made[i].place, tablespace->place))
			return made[i].oid;
	return NULL;
}

/*
 * The source may have dropped a tablespace that is here, or never have had it, and have
 * a new one in its place.  The files there belong to this node all the same.
 */
static bool
choose_place(PgrTablespace *tablespace, const PgrTablespaces *found)
{
	char *path;
	const char *other;
	int i = 0;
	bool linked;

	while (i < n_made && strcmp(made[i].oid, tablespace->oid) != 0)
		i++;
	linked = i < n_made;
	if (linked)
		strlcpy(tablespace->place, made[i].place, sizeof(tablespace->place));
	other = other_in_place(tablespace, found, true);
	if (other != NULL)
		return pgr_progress_failed(
			"tablespaces %s and %s cannot both be at \"%s\" on this node: link another directory at %s/%s", other,
			tablespace->oid, tablespace->place, LINKS, tablespace->oid);
	path = VERSION_DIRECTORY(tablespace->place);
	if (((!linked && other_in_place(tablespace, found, false) == NULL) || data_is_fresh()) && pgr_file_exists(path))
		return pgr_progress_failed("\"%s\" belongs to no tablespace of this node: remove it if no server uses it, "
								   "or link another directory at %s/%s",
								   path, LINKS, tablespace->oid);
	return linked || make_clone_directory(tablespace->oid, tablespace->place);
}

bool
pgr_tablespaces_forget(void)
{
	bool removed = true;

	while (n_made > 0)
	{
		char *path = CLONE_DIRECTORY(made[--n_made].place);

		if (!pgr_file_tree_remove(path))
			removed = pgr_progress_failed_to("remove", path);
	}
	return removed;
}

/* A standby may have them elsewhere. */
static bool
take_places_of_primary(const char *primary, PgrTablespaces *found)
{
	static PgrTablespaces there;

	memset(&there, 0, sizeof(there));
	if (!ask_source(primary, n_made > 0, &there))
		return false;
	if (found->shared[0] == '\0')
		strlcpy(found->shared, there.shared, sizeof(found->shared));
	for (int i = 0; i < found->n; i++)
		for (int j = 0; j < there.n; j++)
			if (strcmp(found->all[i].oid, there.all[j].oid) == 0)
				strlcpy(found->all[i].place, there.all[j].location, sizeof(found->all[i].place));
	return true;
}

static bool
find_places(const char *source, const char *primary, PgrTablespaces *found)
{
	char place[MAXPGPATH];
	bool good = true;

	memset(found, 0, sizeof(*found));
	n_made = 0;
	for (size_t i = 0; i < lengthof(old_links) && good; i++)
		if (pgr_file_exists(old_links[i]))
			pgr_file_foreach (link, old_links[i], &good)
				if (follow(link.path, place, sizeof(place)) && !make_clone_directory(link.name, place))
					return false;
	if (!good)
		return pgr_progress_failed_to("read", LINKS);
	if (!ask_source(source, n_made > 0, found) ||
		(strcmp(source, primary) != 0 && !take_places_of_primary(primary, found)))
		return false;
	if (found->shared[0] != '\0')
		return pgr_progress_failed("the directory of tablespace %s on node \"%s\" is linked in this node's %s, too: "
								   "link another directory there",
								   found->shared, source, LINKS);
	for (int i = 0; i < found->n; i++)
		if (!choose_place(&found->all[i], found))
			return false;
	return true;
}

bool
pgr_tablespaces_find(const char *source, const char *primary, PgrTablespaces *found)
{
	if (find_places(source, primary, found))
		return true;
	/* A place that is not ours is left as it was. */
	(void) pgr_tablespaces_forget();
	return false;
}

/* pg_rewind would bring the new one, and then remove the files of the old one behind another link. */
static bool
none_is_replaced(const PgrTablespaces *found)
{
	for (int i = 0; i < found->n; i++)
	{
		const char *old = other_in_place(&found->all[i], found, false);

		if (old != NULL)
			return pgr_progress_failed(
				"only a clone can put tablespace %s in the place of tablespace %s, which the source does not have",
				found->all[i].oid, old);
	}
	return true;
}

bool
pgr_tablespaces_allow_rewind(const char *source)
{
	static PgrTablespaces found;
	bool allowed = pgr_tablespaces_find(source, source, &found) && pgr_source_refusal == PGR_REFUSAL_NONE &&
				   none_is_replaced(&found);

	return pgr_tablespaces_forget() && allowed;
}

/* An equals sign in a path is written with a backslash before it. */
static bool
append_path(char *out, size_t size, const char *path)
{
	size_t used = strlen(out);

	for (; *path != '\0' && used + 3 < size; path++)
	{
		if (*path == '=')
			out[used++] = '\\';
		out[used++] = *path;
	}
	out[used] = '\0';
	return *path == '\0';
}

bool
pgr_tablespace_mapping(const PgrTablespace *tablespace, char *out, size_t size)
{
	strlcpy(out, "--tablespace-mapping=", size);
	return append_path(out, size, tablespace->location) && strlcat(out, "=", size) < size &&
		   append_path(out, size, CLONE_DIRECTORY(tablespace->place));
}

bool
pgr_tablespaces_set_modes(const PgrTablespaces *found)
{
	bool good = true;

	for (int i = 0; i < found->n; i++)
		good = good && pgr_file_tree_set_modes(CLONE_DIRECTORY(found->all[i].place));
	return good;
}

bool
pgr_tablespaces_fsync(const PgrTablespaces *found)
{
	for (int i = 0; i < found->n; i++)
	{
		char *path = CLONE_DIRECTORY(found->all[i].place);

		if (!pgr_file_tree_fsync(path) || !pgr_file_fsync_parent(path))
			return pgr_progress_failed_to("fsync", path);
		/* If the place itself is new; others may not be ours to open. */
		(void) pgr_file_fsync_parent(found->all[i].place);
	}
	return true;
}

static bool
remove_old(const char *link)
{
	char place[MAXPGPATH];
	char *path;

	if (!follow(link, place, sizeof(place)))
		return true;
	/* There is no copy of what the source does not have. */
	path = CLONE_DIRECTORY(place);
	(void) rmdir(path);
	path = VERSION_DIRECTORY(place);
	if (data_is_fresh() || !pgr_file_exists(path))
		return true;
	if (!pgr_file_tree_remove(path) || !pgr_file_fsync(place))
		return pgr_progress_failed_to("remove", path);
	return true;
}

bool
pgr_tablespaces_remove_old_data(void)
{
	bool good = true;

	for (size_t i = 0; i < lengthof(old_links); i++)
		if (pgr_file_exists(old_links[i]))
			pgr_file_foreach (link, old_links[i], &good)
				good = remove_old(link.path);
	return good;
}

static bool
exchange_link(const char *path, const char *target, const char *beside)
{
	char *new_link = pgr_sprintf("%s/tablespace", beside);

	if (!pgr_file_tree_remove(new_link) || symlink(target, new_link) != 0 || rename(new_link, path) != 0)
		return pgr_progress_failed_to("link", path);
	return pgr_file_fsync_parent(path);
}

/* Moves a tablespace to where return_one() finds it.  This can be repeated until the link leads there. */
static bool
set_aside(const char *link, const char *data)
{
	char place[MAXPGPATH];
	char *aside, *from, *to;

	if (!follow(link, place, sizeof(place)) || strcmp(last_dir_separator(place) + 1, CLONE_NAME) == 0)
		return true;
	aside = CLONE_DIRECTORY(place);
	from = VERSION_DIRECTORY(place);
	to = VERSION_DIRECTORY(aside);
	if (pgr_file_exists(from) &&
		(!pgr_file_tree_remove(aside) || mkdir(aside, pg_dir_create_mode) != 0 || rename(from, to) != 0))
		return pgr_progress_failed_to("move", from);
	return !pgr_file_exists(to) ||
		   (((pgr_file_fsync(aside) && pgr_file_fsync(place)) || pgr_progress_failed_to("fsync", place)) &&
			exchange_link(link, aside, data));
}

static bool
for_each_link(const char *data, bool (*step)(const char *link, const char *data))
{
	char *directory = pgr_sprintf("%s/" LINKS, data);
	bool good = true;

	if (pgr_file_exists(directory))
		pgr_file_foreach (link, directory, &good)
			good = step(link.path, data);
	return good;
}

bool
pgr_tablespaces_set_aside(const char *in)
{
	return for_each_link(in, set_aside);
}

/* Moves a tablespace back to its place.  This can be repeated until the link leads there. */
static bool
return_one(const char *link, const char *data)
{
	char copy[MAXPGPATH], place[MAXPGPATH];
	char *slash, *from, *to;

	if (!follow(link, copy, sizeof(copy)))
		return true;
	strlcpy(place, copy, sizeof(place));
	slash = strrchr(place, '/');
	if (slash == place || strcmp(slash + 1, CLONE_NAME) != 0)
		return true;
	*slash = '\0';
	from = VERSION_DIRECTORY(copy);
	to = VERSION_DIRECTORY(place);
	if (pgr_file_exists(from) && rename(from, to) != 0)
		return pgr_progress_failed_to("move", from);
	if (!pgr_file_tree_remove(copy) || !pgr_file_fsync(place))
		return pgr_progress_failed_to("remove", copy);
	return exchange_link(link, place, data);
}

bool
pgr_tablespaces_return(const char *from)
{
	return for_each_link(from, return_one);
}
