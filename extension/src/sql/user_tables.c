/*
 * sql/user_tables.c
 *		Whether somebody has made a table on this server, in whichever database.
 *
 * A session reads the catalog of one database only, so this looks at the files.
 */
#include "postgres.h"

#include <sys/stat.h>

#include "access/transam.h"
#include "catalog/pg_largeobject_d.h"
#include "common/relpath.h"

#include "base/files.h"
#include "sql/user_tables.h"

static bool
is_empty_tablespace(const char *directory)
{
	bool empty = true;
	struct stat status;

	pgr_file_foreach (database, directory, &empty)
	{
		if (!isdigit((unsigned char) database.name[0]))
			continue;
		pgr_file_foreach (file, database.path, &empty)
		{
			unsigned long number = strtoul(file.name, NULL, 10);

			empty = number == LargeObjectRelationId ? stat(file.path, &status) == 0 && status.st_size == 0
													: number < FirstNormalObjectId;
		}
	}
	return empty;
}

bool
pgr_user_tables_exist(void)
{
	bool empty = is_empty_tablespace("base");

	pgr_file_foreach (link, "pg_tblspc", &empty)
		empty = is_empty_tablespace(psprintf("%s/" TABLESPACE_VERSION_DIRECTORY, link.path));
	return !empty;
}
