/*
 * settings/hba_history.h
 *		Which rules of pg_hba.conf are shared, or were before.  All functions need a transaction.
 */
#ifndef PGR_HBA_HISTORY_H
#define PGR_HBA_HISTORY_H

/* Records that the shared rules are now between these lines of the file; 0 and 0 for none.  True: they are the same. */
extern bool pgr_hba_history_record(int first_line, int last_line);

/* A text that changes when the file gains or loses a rule, and not when rules are sorted or spelled otherwise. */
extern char *pgr_hba_history_hashes(void);

/* Raises an error if a shared rule that moves up to this line could admit a client whom an own rule now stops. */
extern void pgr_hba_history_check_place(long line);

/* The first line of the file that has each shared rule, in ascending order, as "3 7"; or NULL. */
extern char *pgr_hba_history_shared_lines(void);

/* The lines that still have a rule which is no longer shared, as "3 7"; or NULL. */
extern char *pgr_hba_history_revoked_lines(void);

#endif /* PGR_HBA_HISTORY_H */
