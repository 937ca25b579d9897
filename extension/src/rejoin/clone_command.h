/*
 * rejoin/clone_command.h
 *		A copy of the data that an operator's command makes.
 */
#ifndef PGR_CLONE_COMMAND_H
#define PGR_CLONE_COMMAND_H

#include "rejoin/work.h"

/*
 * Runs pg_replica.clone_command, which fills the directory of the copy, and adds
 * the WAL that the primary does not have any more.  False with a logged reason if
 * there is no copy that can follow the cluster.
 */
extern bool pgr_clone_by_command(const PgrJob *job);

#endif /* PGR_CLONE_COMMAND_H */
