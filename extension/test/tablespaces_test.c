/*
 * tablespaces_test.c
 *		A clone puts a tablespace where this node had another one that the
 *		source does not have, and nowhere else where anything lies.  A rewind sees
 *		nothing but the tablespace in its place.
 *
 * A plain program: it links rejoin/tablespaces.c, plays the source and
 * pg_basebackup, and needs no server.  See run.sh beside it.
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "access/transam.h"
#include "catalog/pg_control.h"
#include "common/relpath.h"

#include "base/control_file.h"
#include "base/files.h"
#include "check.h"
#include "rejoin/tablespaces.h"
#include "rejoin/work.h"

#define CHECK(condition) CHECK_OR_SAY(condition, " (%s)", problem)

#define DATA "/" TABLESPACE_VERSION_DIRECTORY "/5"
#define COPY "/" PGR_CLONE_DIRECTORY ".n1"

/* Stand-ins for the rest of the host. */
char *pgr_node_name = "n1";
PgrRefusal pgr_source_refusal = PGR_REFUSAL_NONE;

static char home[MAXPGPATH];
static char problem[1024];
static ControlFileData control;

/* The source's tablespaces: the OID, and the name of the place. */
static const char *source[4][2];

bool
pgr_control_read(const char *path, ControlFileData *out)
{
	*out = control;
	return true;
}

bool
pgr_progress_failed(const char *format, ...)
{
	va_list values;

	va_start(values, format);
	vsnprintf(problem, sizeof(problem), format, values);
	va_end(values);
	return false;
}

bool
pgr_progress_failed_to(const char *what, const char *path)
{
	return pgr_progress_failed("could not %s \"%s\": %s", what, path, strerror(errno));
}

bool
pgr_source_connect(PgrQuery *query, const char *node, PgrConnectionKind kind)
{
	return true;
}

bool
pgr_source_failed(PgrQuery *query, const char *node)
{
	return false;
}

void
pgr_query_close(PgrQuery *query)
{
}

bool
pgr_query_ask(PgrQuery *query, const char *sql, PgrRow row, void *argument)
{
	for (size_t i = 0; i < lengthof(source) && source[i][0] != NULL; i++)
	{
		char location[MAXPGPATH];
		char *values[] = {unconstify(char *, source[i][0]), "f", location};

		snprintf(location, sizeof(location), "%s/%s", home, source[i][1]);
		row(values, argument);
	}
	return true;
}

static void
make_directory(const char *path)
{
	char copy[MAXPGPATH];

	strlcpy(copy, path, sizeof(copy));
	if (pg_mkdir_p(copy, S_IRWXU) != 0)
		abort();
}

static void
make_link(const char *directory, const char *oid, const char *place)
{
	char target[MAXPGPATH];
	char link[MAXPGPATH];

	snprintf(target, sizeof(target), "%s/%s", home, place);
	snprintf(link, sizeof(link), "%s/%s", directory, oid);
	make_directory(directory);
	if (symlink(target, link) != 0)
		abort();
}

/* This node has tablespace 16384 in the place "one", and something lies in the place "two". */
static void
begin(Oid next_oid)
{
	if (!pgr_file_tree_remove("pg_tblspc") || !pgr_file_tree_remove("one") || !pgr_file_tree_remove("two"))
		abort();
	control.checkPointCopy.ThisTimeLineID = 1;
	control.checkPointCopy.nextOid = next_oid;
	make_link("pg_tblspc", "16384", "one");
	make_directory("one" DATA);
	make_directory("two" DATA);
	memset(source, 0, sizeof(source));
	problem[0] = '\0';
}

static void
a_new_tablespace_takes_the_place_of_a_dropped_one(void)
{
	static PgrTablespaces found;
	char link[MAXPGPATH] = "";
	char place[MAXPGPATH];

	begin(20000);
	source[0][0] = "16400";
	source[0][1] = "one";
	CHECK(!pgr_tablespaces_allow_rewind("n2") && strstr(problem, "only a clone") != NULL);
	CHECK(pgr_tablespaces_find("n2", "n2", &found));
	CHECK(pgr_file_exists("one" DATA));

	/* pg_basebackup leaves a tablespace like this. */
	make_directory("one" COPY DATA "/new");
	make_link(PGR_CLONE_DIRECTORY "/pg_tblspc", "16400", "one" COPY);
	for (int i = 0; i < 2; i++)
		CHECK(pgr_tablespaces_remove_old_data());
	CHECK(!pgr_file_exists("one" DATA) && pgr_file_exists("one" COPY DATA "/new"));
	for (int i = 0; i < 2; i++)
		CHECK(pgr_tablespaces_return(PGR_CLONE_DIRECTORY));
	CHECK(pgr_file_exists("one" DATA "/new") && !pgr_file_exists("one" COPY));
	snprintf(place, sizeof(place), "%s/one", home);
	CHECK(readlink(PGR_CLONE_DIRECTORY "/pg_tblspc/16400", link, sizeof(link) - 1) > 0 && strcmp(link, place) == 0);
}

/* The source's one, if it has it still, or another server's. */
static void
no_other_place_is_taken(void)
{
	static PgrTablespaces found;

	begin(20000);
	source[0][0] = "16400";
	source[0][1] = "two";
	CHECK(!pgr_tablespaces_find("n2", "n2", &found) &&
		  strstr(problem, "belongs to no tablespace of this node") != NULL);
	source[0][1] = "one";
	source[1][0] = "16384";
	source[1][1] = "three";
	CHECK(!pgr_tablespaces_find("n2", "n2", &found) && strstr(problem, "cannot both be at") != NULL);
	CHECK(strstr(problem, "link another directory at pg_tblspc/16400") != NULL);
	/* Behind the links of fresh data there is nothing of its own. */
	begin(FirstNormalObjectId);
	source[0][0] = "16400";
	source[0][1] = "one";
	CHECK(!pgr_tablespaces_find("n2", "n2", &found) &&
		  strstr(problem, "belongs to no tablespace of this node") != NULL);
	CHECK(pgr_file_exists("one" DATA) && pgr_file_exists("two" DATA));
	CHECK(!pgr_file_exists("one" COPY) && !pgr_file_exists("two" COPY));
}

/* As a clone does, to which a rewind may turn at any moment. */
static void
a_rewind_sees_only_the_tablespace(void)
{
	begin(20000);
	make_directory("one/lost+found");
	make_link(PGR_REWIND_DIRECTORY "/pg_tblspc", "16384", "one");
	for (int i = 0; i < 2; i++)
		CHECK(pgr_tablespaces_set_aside(PGR_REWIND_DIRECTORY));
	CHECK(pgr_file_exists(PGR_REWIND_DIRECTORY "/pg_tblspc/16384" DATA));
	CHECK(!pgr_file_exists(PGR_REWIND_DIRECTORY "/pg_tblspc/16384/lost+found"));
	for (int i = 0; i < 2; i++)
		CHECK(pgr_tablespaces_return(PGR_REWIND_DIRECTORY));
	CHECK(pgr_file_exists(PGR_REWIND_DIRECTORY "/pg_tblspc/16384" DATA));
	CHECK(pgr_file_exists("one" DATA) && pgr_file_exists("one/lost+found") && !pgr_file_exists("one" COPY));
}

int
main(int argc, char **argv)
{
	snprintf(home, sizeof(home), "%s/node", argv[1]);
	make_directory(home);
	if (chdir(home) != 0)
		abort();
	a_new_tablespace_takes_the_place_of_a_dropped_one();
	no_other_place_is_taken();
	a_rewind_sees_only_the_tablespace();
	return verdict("tablespaces_test");
}
