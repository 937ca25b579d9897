/*
 * check/configuration.h
 *		Finds the mistakes in the configuration of this node.
 */
#ifndef PGR_CONFIGURATION_H
#define PGR_CONFIGURATION_H

#include "settings/problems.h"

extern void pgr_configuration_load(void); /* in _PG_init: fill pgr_config, log */

/* Looks at everything again and lists what is wrong, most important first.  Never throws, callable from any process. */
extern void pgr_configuration_problems(PgrProblems *problems);

/* The part that is about files and directories. */
extern void pgr_configuration_check_files(PgrProblems *problems);

/* check/rejoin_needs.c: in a session; what other nodes will need of this server. */
extern void pgr_rejoin_problems(PgrProblems *problems);

#endif /* PGR_CONFIGURATION_H */
