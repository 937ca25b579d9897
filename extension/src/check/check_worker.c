/*
 * check/check_worker.c
 *		check() without anybody who asks: a worker of its own leaves what it finds
 *		in shared memory, for the health port.  Then it applies the shared settings.
 */
#include "postgres.h"

#include "base/compat.h"

#include <time.h>

#include "base/own_session.h"
#include "check/check.h"
#include "check/differences.h"
#include "remote/other_cluster.h"
#include "settings/settings.h"
#include "shared_settings/shared_settings.h"
#include "state/findings.h"
#include "state/published_tables.h"

extern PGDLLEXPORT void pgr_check_main(Datum argument);

static const char *const columns[] = {"setting", "value", "ok", "problem", "fix", "of_the_others", "asked_at"};

/* When the other nodes were asked last, in milliseconds since 1970. */
static char *asked_at;

static void
take_row(PgrReport *to, char **values)
{
	char *row[] = {values[0], values[1], values[2], values[3], values[4], to->of_the_others ? "true" : "false",
				   asked_at};

	pgr_table_add(to->table, row);
}

/* A session on each of them costs more than all the rest, so what they said is good for some turns. */
static void
repeat_others(PgrTableWriter *table, const PgrTable *before)
{
	for (int row = 0; row < before->n_rows; row++)
		if (strcmp(pgr_table_value(before, row, "of_the_others"), "true") == 0)
			pgr_table_add(table, before->rows[row]);
}

/* That node may only have restarted, or the link to the other site was down.  So it is asked again at the next turn. */
static bool
has_failed_connection(const PgrTable *before)
{
	for (int row = 0; row < before->n_rows; row++)
	{
		const char *setting = pgr_table_value(before, row, "setting");

		if ((strncmp(setting, "connection ", 11) == 0 || pgr_is_other_cluster(setting)) &&
			strcmp(pgr_table_value(before, row, "of_the_others"), "true") == 0 &&
			strcmp(pgr_table_value(before, row, "ok"), "false") == 0)
			return true;
	}
	return false;
}

/* Without bars, which separate the fields, and in one line. */
static char *
field_of(const PgrTable *findings, int row, const char *column)
{
	char *text = pstrdup(pgr_table_value(findings, row, column));

	for (char *at = text; (at = strpbrk(at, "|\n\t")) != NULL;)
		*at = ' ';
	return text;
}

/*
 * For the status pages of the other nodes: "name | problem | fix || name | problem | fix".  When half of the room is
 * used, only the names follow.  The verdict on the cluster has two of the rows already.
 */
static void
tell_problems(void)
{
	PgrTable findings;
	StringInfoData told;

	initStringInfo(&told);
	(void) pgr_table_find("findings", &findings);
	for (int row = 0; row < findings.n_rows; row++)
	{
		char *name = field_of(&findings, row, "setting");

		if (strcmp(pgr_table_value(&findings, row, "ok"), "false") != 0 || strcmp(name, "primary") == 0 ||
			strcmp(name, "redundancy") == 0)
			continue;
		appendStringInfo(&told, "%s%s", told.len == 0 ? "" : " || ", name);
		if (told.len < PGR_PROBLEMS_SIZE / 2)
			appendStringInfo(&told, " | %.800s | %.600s", field_of(&findings, row, "problem"),
							 field_of(&findings, row, "fix"));
	}
	pgr_finding_set(PGR_FINDING_PROBLEMS, told.data);
}

/* The assistant starts it, and says whether to ask the other nodes and look into all databases (check_turns.c). */
void
pgr_check_main(Datum argument)
{
	PgrTableWriter table;
	PgrTable before;
	PgrReport to = {.take = take_row, .table = &table};

	pgr_session_begin(PGR_DATABASE, InvalidOid);
	pgr_server_files_tell(DatumGetBool(argument));
	pgr_session_transaction_begin();
	to.only_here = pgr_table_find("findings", &before) && !DatumGetBool(argument) && !has_failed_connection(&before);
	asked_at = to.only_here ? pgr_table_value(&before, 0, "asked_at") : psprintf("%lld000", (long long) time(NULL));
	pgr_table_begin(&table, "findings", columns, lengthof(columns));
	if (to.only_here)
		repeat_others(&table, &before);
	pgr_check_report_all(&to);
	pgr_table_publish(&table, &pgr_published[PGR_PUBLISHED_FINDINGS]);
	tell_problems();
	pgr_session_transaction_end();

	pgr_session_transaction_begin();
	pgr_shared_settings_apply(NULL);
	pgr_session_transaction_end();
}
