/*
 * settings/problems.c
 *		A list of what is wrong with the configuration.
 */
#include "postgres.h"

#include "base/compat.h"

#include "settings/problems.h"

#define MAX_REJECTED 16

/* Written by the postmaster before any child is forked. */
static struct
{
	char name[64];
	char value[64];
	char fix[64];
} rejected[MAX_REJECTED];
static int n_rejected = 0;

void
pgr_problem_add(PgrProblems *problems, bool fatal, const char *setting, const char *value, const char *fix,
				const char *format, ...)
{
	PgrProblem *problem;
	va_list arguments;

	if (problems->n >= PGR_MAX_PROBLEMS)
		return;
	problem = &problems->all[problems->n++];
	problem->fatal = fatal;
	strlcpy(problem->setting, setting, sizeof(problem->setting));
	strlcpy(problem->value, value, sizeof(problem->value));
	strlcpy(problem->fix, fix, sizeof(problem->fix));
	va_start(arguments, format);
	vsnprintf(problem->problem, sizeof(problem->problem), format, arguments);
	va_end(arguments);
}

const char *
pgr_setting_source(const char *name)
{
	struct config_generic *setting = pgr_find_setting(name);

	if (setting != NULL && setting->source == PGC_S_ARGV)
		return "the server's command line";
	return setting != NULL && setting->sourcefile != NULL ? setting->sourcefile : "the configuration files";
}

void
pgr_problem_rejected(const char *name, const char *value, const char *fix)
{
	if (n_rejected >= MAX_REJECTED)
		return;
	strlcpy(rejected[n_rejected].name, name, sizeof(rejected[0].name));
	strlcpy(rejected[n_rejected].value, value, sizeof(rejected[0].value));
	strlcpy(rejected[n_rejected].fix, fix, sizeof(rejected[0].fix));
	n_rejected++;
}

void
pgr_problems_add_rejected(PgrProblems *problems)
{
	for (int i = 0; i < n_rejected; i++)
		pgr_problem_add(problems, true, rejected[i].name, rejected[i].value, rejected[i].fix,
						"the value is not allowed");
}
