/*
 * fence/listed_files.c
 *		Which of this server's files pg_rewind is told about, and who clones it.
 *
 * They take all that is no directory for a file, and read it.  A socket cannot
 * be read, and a pipe blocks whoever tries, for ever.  pg_basebackup leaves both
 * out, so they are left out here: the query that asks for them is answered as if
 * they had been removed meanwhile.  So is lost+found, where a file system is
 * mounted: it is fsck's, and cannot be read.
 *
 * pg_rewind also copies all WAL, of which the other node mostly has a part, and says so
 * (CommonWal.java).  Files that are only prepared for future WAL are of no use to it.
 */
#include "postgres.h"
#include "base/compat.h"

#include <dirent.h>
#include <sys/stat.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_operator.h"
#include "catalog/pg_type.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "parser/analyze.h"
#include "storage/fd.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"

#include "base/hot.h"
#include "fence/listed_files.h"

/* A link may lead back to where it lies. */
#define DEPTH_MAX 16

/* An operator's pg_rewind has no name, and would fail at the socket standby.signal.  Its query begins like this. */
#define LIST_OF_PG_REWIND "WITH RECURSIVE files "

static post_parse_analyze_hook_type former_analyze PGR_HOT_DATA = NULL;
static bool all_queries PGR_HOT_DATA = false;

static List *
add_unreadable(List *found, const char *directory, int depth)
{
	DIR *handle = AllocateDir(directory);
	struct dirent *entry;

	while ((entry = ReadDirExtended(handle, directory, LOG)) != NULL)
	{
		struct stat status;
		char *path;

		if (entry->d_type == DT_REG || strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
			continue;
		path = strcmp(directory, ".") == 0 ? pstrdup(entry->d_name) : psprintf("%s/%s", directory, entry->d_name);
		if (stat(path, &status) != 0)
			continue;
		if (strcmp(entry->d_name, "lost+found") == 0)
			found = lappend(found, path);
		else if (S_ISDIR(status.st_mode) && depth < DEPTH_MAX)
			found = add_unreadable(found, path, depth + 1);
		else if (!S_ISDIR(status.st_mode) && !S_ISREG(status.st_mode))
			found = lappend(found, path);
	}
	FreeDir(handle);
	return found;
}

/* Adds the WAL files that the other node has already, and those that are not written yet. */
static List *
add_needless_wal(List *found)
{
	const char *value = GetConfigOption(PGR_HAS_WAL, true, false);
	TimeLineID timeline;
	XLogSegNo first;
	XLogSegNo current;
	unsigned int count;
	DIR *handle;
	struct dirent *entry;

	if (value == NULL || strlen(value) <= XLOG_FNAME_LEN || sscanf(value + XLOG_FNAME_LEN, "/%u", &count) != 1 ||
		RecoveryInProgress())
		return found;
	XLogFromFileName(value, &timeline, &first, wal_segment_size);
	XLByteToSeg(GetXLogInsertRecPtr(), current, wal_segment_size);
	handle = AllocateDir(XLOGDIR);
	while ((entry = ReadDirExtended(handle, XLOGDIR, LOG)) != NULL)
	{
		TimeLineID its_timeline;
		XLogSegNo segment;

		if (!IsXLogFileName(entry->d_name))
			continue;
		XLogFromFileName(entry->d_name, &its_timeline, &segment, wal_segment_size);
		if (segment > current || (its_timeline == timeline && segment >= first && segment - first < count))
			found = lappend(found, psprintf(XLOGDIR "/%s", entry->d_name));
	}
	FreeDir(handle);
	return found;
}

/* CASE WHEN file = ANY (paths) THEN NULL ELSE file END */
static Node *
unless_it_is_among(Node *file, List *paths)
{
	int n = list_length(paths);
	Datum *texts = palloc(sizeof(Datum) * n);
	ScalarArrayOpExpr *is_among = makeNode(ScalarArrayOpExpr);
	CaseWhen *when = makeNode(CaseWhen);
	CaseExpr *result = makeNode(CaseExpr);

	for (int i = 0; i < n; i++)
		texts[i] = CStringGetTextDatum(list_nth(paths, i));
	is_among->opno = TextEqualOperator;
	is_among->opfuncid = F_TEXTEQ;
	is_among->useOr = true;
	is_among->inputcollid = C_COLLATION_OID;
	is_among->args = list_make2(copyObject(file),
								makeConst(TEXTARRAYOID, -1, DEFAULT_COLLATION_OID, -1,
										  PointerGetDatum(construct_array(texts, n, TEXTOID, -1, false, TYPALIGN_INT)),
										  false, false));
	when->expr = (Expr *) is_among;
	when->result = (Expr *) makeNullConst(TEXTOID, -1, DEFAULT_COLLATION_OID);
	result->casetype = TEXTOID;
	result->casecollid = DEFAULT_COLLATION_OID;
	result->args = list_make1(when);
	result->defresult = (Expr *) file;
	return (Node *) result;
}

typedef struct LeftOut
{
	bool known;
	List *paths;
} LeftOut;

/* pg_stat_file(file, true) knows nothing of a file that is NULL. */
static bool
leave_out(Node *node, void *argument)
{
	LeftOut *left_out = argument;
	FuncExpr *call = (FuncExpr *) node;

	if (node == NULL)
		return false;
	if (IsA(node, Query))
		return query_tree_walker((Query *) node, leave_out, argument, 0);
	if (!IsA(node, FuncExpr) || call->funcid != F_PG_STAT_FILE_TEXT_BOOL)
		return expression_tree_walker(node, leave_out, argument);
	if (!left_out->known)
		left_out->paths = add_needless_wal(add_unreadable(NIL, ".", 0));
	left_out->known = true;
	if (left_out->paths != NIL)
		linitial(call->args) = unless_it_is_among(linitial(call->args), left_out->paths);
	return false;
}

static PGR_HOT void
analyze(ParseState *state, Query *query, PgrJumbleState *jumble)
{
	const char *text = state->p_sourcetext;

	if (former_analyze != NULL)
		former_analyze(state, query, jumble);
	if (all_queries ||
		(text != NULL && text[0] == 'W' && strncmp(text, LIST_OF_PG_REWIND, strlen(LIST_OF_PG_REWIND)) == 0))
		(void) leave_out((Node *) query, &(LeftOut){0});
}

void
pgr_listed_files_begin(bool of_a_node)
{
	all_queries = of_a_node;
	former_analyze = post_parse_analyze_hook;
	post_parse_analyze_hook = analyze;
}
