/*
 * check/check_report.c
 *		One row of check().
 */
#include "postgres.h"

#include "check/check_report.h"

static char *
or_null(const char *text)
{
	return text[0] != '\0' ? pstrdup(text) : NULL;
}

void
pgr_check_report(PgrReport *to, const char *setting, const char *value, bool ok, const char *problem, const char *fix)
{
	char *values[] = {pstrdup(setting), or_null(value), ok ? "true" : "false", or_null(problem), or_null(fix)};

	to->take(to, values);
}
