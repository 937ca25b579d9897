/*
 * settings/hba_file.h
 *		pg_hba.conf as text.
 */
#ifndef PGR_HBA_FILE_H
#define PGR_HBA_FILE_H

/* Palloc'd, and ends with a newline.  Raises an error if the file cannot be read. */
extern char *pgr_hba_read(void);

/* Replaces the file, which is not left world-readable if it holds a password.  False: errno says why not. */
extern bool pgr_hba_write(const char *text);

/* The length of the rule or comment at "text", with its continuation lines and its newline. */
extern int pgr_hba_line_length(const char *text);

/* Whether the file has a block of shared rules that came from this table. */
extern bool pgr_hba_has_block(const char *text, Oid table);

/* The block of shared rules with its two marks, or an empty text. */
extern char *pgr_hba_block(const char *text);

/* Whether a "reject" rule for TCP follows the block, so that a shared rule can override it.  Needs a transaction. */
extern bool pgr_hba_rejects_after_block(const char *text);

/*
 * The file's text with these shared rules, or without any if "rules" is NULL.  Raises an error for a rule that may not
 * be shared.  Needs a transaction.
 */
extern char *pgr_hba_with_block(const char *text, Oid table, const char *rules);

/*
 * Remembers the rules in the block of "text" as the shared ones, if the file has this text.  True: the same rules were
 * shared before.  Needs a transaction.
 */
extern bool pgr_hba_record_block(const char *text);

/* Why a valid file does not give the shared rules, or their removal, the full effect; or NULL.  Needs a transaction. */
extern char *pgr_hba_obstacle(const char *text);

#endif /* PGR_HBA_FILE_H */
