/*
 * settings/problems.h
 *		A list of what is wrong with the configuration.
 */
#ifndef PGR_PROBLEMS_H
#define PGR_PROBLEMS_H

#include "settings/settings.h"

#define PGR_MAX_PROBLEMS 48

/*
 * One mistake, in words for the operator.  "fatal": the node does not vote
 * and is never primary until it is mended and the server restarted.
 */
typedef struct PgrProblem
{
	bool fatal;
	char setting[64];
	char value[192];
	char problem[320];
	char fix[320];
} PgrProblem;

typedef struct PgrProblems
{
	int n;
	PgrProblem all[PGR_MAX_PROBLEMS];
} PgrProblems;

extern void pgr_problem_add(PgrProblems *problems, bool fatal, const char *setting, const char *value, const char *fix,
							const char *format, ...) pg_attribute_printf(6, 7);

/* Where the operator has set a setting: the path of the file, or words that can follow "in". */
extern const char *pgr_setting_source(const char *name);

/* settings/nodes.c: parse and check the list of nodes. */
extern void pgr_nodes_configure(PgrProblems *problems, PgrConfig *config);

/* A value that Postgres did not accept, so that the default is in force. */
extern void pgr_problem_rejected(const char *name, const char *value, const char *fix);

/* Adds those values to a list. */
extern void pgr_problems_add_rejected(PgrProblems *problems);

#endif /* PGR_PROBLEMS_H */
