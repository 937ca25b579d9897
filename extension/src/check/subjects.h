/*
 * check/subjects.h
 *		The rows of check(), by subject.
 */
#ifndef PGR_SUBJECTS_H
#define PGR_SUBJECTS_H

#include "check/check_report.h"
#include "remote/query.h"

/* check/check_load.c: what the server's data and its clients ask of the cluster. */
extern void pgr_report_load(PgrReport *to);

/* check/check_limits.c: limits that are passed, and settings that nobody knows. */
extern void pgr_report_limits(PgrReport *to);

/* check/archive_program.c: a standby that could not run archive_command. */
extern void pgr_report_archive_program(PgrReport *to);

/* check/check_cpu.c: a CPU limit that has throttled this server. */
extern void pgr_report_cpu(PgrReport *to);

/* check/start_conf.c: a server that Debian does not start at boot, and root's command for that; NULL if it starts. */
extern void pgr_report_start_conf(PgrReport *to);
extern char *pgr_start_conf_fix(void);

/* check/connections.c: whether the other nodes would let this one in. */
extern void pgr_report_connections(PgrReport *to);

/* check/checksums.c: damaged pages on this server. */
extern void pgr_report_checksums(PgrReport *to);

/* check/held_rows.c: what VACUUM on this primary keeps for a standby. */
extern void pgr_report_held_rows(PgrReport *to);

/* check/logical_slots.c: on a primary, the logical slots that a change of the primary leaves behind. */
extern void pgr_report_logical_slots(PgrReport *to);

#if PG_VERSION_NUM >= 170000
#define PGR_KEEP_LOGICAL_SLOTS "To keep them, use failover = true: see logical-replication.md."
#else
#define PGR_KEEP_LOGICAL_SLOTS "To keep them, use pg_failover_slots: see logical-replication.md."
#endif

/* Somebody is about to restart the server: what that costs, if there are such tables in any database. */
extern void pgr_check_warn_of_unlogged_tables(void);

/* For found() and a first start: an error if there are unlogged relations, unless the operator allows them. */
extern void pgr_check_refuse_unlogged(void);

/* check/certificates.c: those of an open connection to a node, if they expire soon or are not the chosen ones. */
extern void pgr_report_certificates(PgrReport *to, const char *node, const PgrQuery *query, const char *facts);

/* check/certificates.c: this server has only a part of the operator's certificate and key, or does not serve them. */
extern void pgr_report_own_certificate(PgrReport *to);

#endif /* PGR_SUBJECTS_H */
