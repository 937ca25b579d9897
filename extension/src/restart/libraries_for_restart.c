/*
 * restart/libraries_for_restart.c
 *		Preloaded libraries whose files are gone from disk: a restart that no
 *		operator asked for uses copies.
 *
 * A package that is removed or replaced under a running server takes files away
 * that the server goes on using.  Postgres that recovers inside its postmaster
 * does not need them again, one that executes itself does.  So the state
 * directory has a copy of each preloaded library.  Where the file itself cannot
 * be loaded, the copy stands in a directory that dynamic_library_path names
 * first: workers, and since 18 SQL functions, find it there under the same name.
 */
#include "postgres.h"
#include "base/compat.h"

#include <dlfcn.h>
#include <link.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fmgr.h"
#include "miscadmin.h"
#include "utils/guc.h"

#include "base/files.h"
#include "base/process.h"
#include "restart/libraries_for_restart.h"
#include "settings/settings.h"

/* Below the state directory; each has an entry of the library's name. */
#define COPIES "libraries"			 /* the copies */
#define ORIGINALS "libraries_from"	 /* links to the files that they are copies of */
#define OFFERED "libraries_in_force" /* the copies that this server was started with */

#define LIBRARIES_MAX 64

/* Of this extension, built for the same server. */
extern const Pg_magic_struct *PG_MAGIC_FUNCTION_NAME(void);

typedef struct Loaded
{
	int n;
	const char *paths[LIBRARIES_MAX];
} Loaded;

static void
place(char *path, const char *directory, const char *name)
{
	snprintf(path, MAXPGPATH, "%s/%s%s%s", pgr_state_dir, directory, name[0] == '\0' ? "" : "/", name);
	canonicalize_path(path);
}

static const char *
name_of(const char *path)
{
	return strrchr(path, '/') + 1;
}

static bool
is_offered(const char *path)
{
	char offered[MAXPGPATH];

	place(offered, OFFERED, name_of(path));
	return strcmp(path, offered) == 0;
}

/* Whether this very file is in memory.  For a name under which one was loaded, nobody would look at the disk. */
static bool
is_loaded(const char *path)
{
	void *library = dlopen(path, RTLD_LAZY | RTLD_NOLOAD);

	if (library != NULL)
		(void) dlclose(library);
	return library != NULL;
}

/* Aside, because what is loaded stays, and a file that is half written can end the process. */
static bool
try_to_load(void *path)
{
	void *library = dlopen(path, RTLD_LAZY);
	PGModuleMagicFunction magic =
		library == NULL ? NULL : (PGModuleMagicFunction) dlsym(library, PG_MAGIC_FUNCTION_NAME_STRING);

	return magic != NULL && memcmp(magic(), PG_MAGIC_FUNCTION_NAME(), PGR_MAGIC_SIZE) == 0;
}

static int
note_module(struct dl_phdr_info *info, size_t size, void *argument)
{
	Loaded *loaded = argument;

	if (info->dlpi_name != NULL && info->dlpi_name[0] == '/' && loaded->n < LIBRARIES_MAX)
		loaded->paths[loaded->n++] = info->dlpi_name;
	return 0;
}

/* Postgres's modules among all libraries of this process. */
static void
find_modules(Loaded *modules)
{
	Loaded all = {0};

	modules->n = 0;
	(void) dl_iterate_phdr(note_module, &all);
	for (int i = 0; i < all.n; i++)
	{
		void *library = dlopen(all.paths[i], RTLD_LAZY | RTLD_NOLOAD);

		if (library != NULL && dlsym(library, PG_MAGIC_FUNCTION_NAME_STRING) != NULL)
			modules->paths[modules->n++] = all.paths[i];
		if (library != NULL)
			(void) dlclose(library);
	}
}

static bool
is_up_to_date(const char *copy, const char *path)
{
	struct stat there;
	struct stat here;

	return stat(path, &there) == 0 && stat(copy, &here) == 0 && here.st_size == there.st_size &&
		   here.st_mtime > there.st_ctime;
}

static void
keep_library(const char *path)
{
	char copy[MAXPGPATH];
	char original[MAXPGPATH];
	char draft[MAXPGPATH];

	place(copy, COPIES, name_of(path));
	place(original, ORIGINALS, name_of(path));
	place(draft, ORIGINALS, "draft");
	if (symlink(path, draft) != 0 || rename(draft, original) != 0)
		return;
	/* A file that has taken the place of the one in memory was not seen to work. */
	if (!is_loaded(original) || is_up_to_date(copy, path))
		return;
	if (!pgr_file_copy(path, draft) || !pgr_process_try_aside(try_to_load, draft) || rename(draft, copy) != 0)
		(void) unlink(draft);
}

static bool
remove_unless_loaded(const char *directory, const char *name, void *argument)
{
	const Loaded *modules = argument;
	char path[MAXPGPATH];

	for (int i = 0; i < modules->n; i++)
		if (strcmp(name_of(modules->paths[i]), name) == 0)
			return true;
	snprintf(path, sizeof(path), "%s/%s", directory, name);
	(void) unlink(path);
	return true;
}

void
pgr_libraries_keep(void)
{
	static const char *const directories[] = {COPIES, ORIGINALS};
	Loaded modules;
	char directory[MAXPGPATH];

	find_modules(&modules);
	for (int i = 0; i < lengthof(directories); i++)
	{
		place(directory, directories[i], "");
		if (mkdir(directory, S_IRWXU) != 0 && errno != EEXIST)
			return;
		(void) pgr_file_each_in(directory, remove_unless_loaded, &modules);
	}
	for (int i = 0; i < modules.n; i++)
		if (!is_offered(modules.paths[i]))
			keep_library(modules.paths[i]);
}

static bool
offer_if_lost(const char *directory, const char *name, void *argument)
{
	bool *lost = argument;
	char original[MAXPGPATH];
	char copy[MAXPGPATH];
	char offered[MAXPGPATH];

	place(original, ORIGINALS, name);
	place(copy, COPIES, name);
	place(offered, OFFERED, name);
	if (is_loaded(original) || pgr_process_try_aside(try_to_load, original) || link(copy, offered) != 0)
		return true;
	*lost = true;
	ereport(LOG,
			(errmsg("pg_replica restarts the server with a copy of library \"%s\", whose file cannot be loaded now",
					name)));
	return true;
}

/* What the server was told, without what an earlier restart has put in front. */
static const char *
usual_path(const char *offered)
{
	const char *value = GetConfigOption("dynamic_library_path", false, false);
	size_t length = strlen(offered);

	return strncmp(value, offered, length) == 0 && value[length] == ':' ? value + length + 1 : value;
}

void
pgr_libraries_replace(void (*use)(const char *setting, const char *value))
{
	char copies[MAXPGPATH];
	char offered[MAXPGPATH];
	char path[2 * MAXPGPATH];
	bool lost = false;

	place(copies, COPIES, "");
	place(offered, OFFERED, "");
	if (!pgr_file_tree_remove(offered) || mkdir(offered, S_IRWXU) != 0)
		return;
	(void) pgr_file_each_in(copies, offer_if_lost, &lost);
	snprintf(path, sizeof(path), "%s:%s", offered, usual_path(offered));
	if (lost)
		use("dynamic_library_path", path);
}

bool
pgr_library_has_copy(const char *path)
{
	char copy[MAXPGPATH];

	/* One that the setting names with its directory is looked for nowhere else. */
	if (strchr(shared_preload_libraries_string, '/') != NULL)
		return false;
	place(copy, COPIES, name_of(path));
	return access(copy, R_OK) == 0;
}

const char *
pgr_library_copied(const char *path)
{
	static char file[MAXPGPATH];
	char original[MAXPGPATH];
	ssize_t length;

	place(original, ORIGINALS, name_of(path));
	length = is_offered(path) ? readlink(original, file, sizeof(file) - 1) : -1;
	if (length < 0)
		return NULL;
	file[length] = '\0';
	return file;
}
