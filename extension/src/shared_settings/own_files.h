/*
 * shared_settings/own_files.h
 *		A server's configuration as it shows it to the other nodes: facts (state/facts.h), an empty line, and
 *		pg_hba.conf.
 */
#ifndef PGR_OWN_FILES_H
#define PGR_OWN_FILES_H

#include "remote/query.h"

/* Each is followed by the name of a setting, and has the same length. */
#define PGR_FILES_AUTO "auto " /* its last line is in postgresql.auto.conf */
#define PGR_FILES_OPEN "open " /* in another file, which every user of the host can read */
#define PGR_FILES_CONF "conf " /* in any other file */
#define PGR_FILES_NEXT "next " /* one that a standby needs enough of, as it is planned for the next start */

/* In _PG_init. */
extern void pgr_own_files_init(void);

/* Those of the server at the other end; empty if it does not tell. */
extern char *pgr_own_files_ask(PgrQuery *query);

#endif /* PGR_OWN_FILES_H */
