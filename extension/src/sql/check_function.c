/*
 * sql/check_function.c
 *		The SQL function check().
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xlog.h"
#include "fmgr.h"
#include "utils/tuplestore.h"

#include "base/text.h"
#include "check/check.h"
#include "install/installation.h"
#include "node/worker.h"
#include "state/consent.h"

PG_FUNCTION_INFO_V1(pgr_sql_check);

static void
report_awaited_restart(PgrReport *to)
{
	pgr_check_report(to, "cluster", "", false,
					 pgr_consent_given(GetSystemIdentifier(), 0) && !RecoveryInProgress()
						 ? "this server has joined a cluster and waits for its restart; its data is replaced then, "
						   "with all that is written here meanwhile"
						 : "this server waits for the restart that makes it a node of a cluster",
					 psprintf("Restart it, %s", pgr_restart_command()));
}

static void
take_row(PgrReport *to, char **values)
{
	if (values[3] != NULL)
		pgr_text_in_lines(values[3]);
	tuplestore_puttuple(to->result->setResult, BuildTupleFromCStrings(to->types, values));
}

Datum
pgr_sql_check(PG_FUNCTION_ARGS)
{
	PgrReport to = {.take = take_row};

	InitMaterializedSRF(fcinfo, 0);
	to.result = (ReturnSetInfo *) fcinfo->resultinfo;
	to.types = TupleDescGetAttInMetadata(to.result->setDesc);
	if (pgr_worker == NULL && pgr_reception_is_open())
		report_awaited_restart(&to);
	else
		pgr_check_report_all(&to);
	return (Datum) 0;
}
