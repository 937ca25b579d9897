/*
 * settings/hba_history.h
 *		Which rules of pg_hba.conf are shared, or were before the last change.  All functions need a transaction.
 */
#ifndef PGR_HBA_HISTORY_H
#define PGR_HBA_HISTORY_H

/* Records that the shared rules are now those between these two lines of the file.  0 and 0: there are none. */
extern void pgr_hba_history_record(int first_line, int last_line);

/* The first line of the file that has each shared rule, in ascending order, as "3 7"; or NULL. */
extern char *pgr_hba_history_shared_lines(void);

/* The lines that still have a rule which the last change has revoked, as "3, 7"; or NULL. */
extern char *pgr_hba_history_revoked_lines(void);

#endif /* PGR_HBA_HISTORY_H */
