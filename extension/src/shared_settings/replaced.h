/*
 * shared_settings/replaced.h
 *		Tells the caller of set() and the server log what the call has replaced.
 */
#ifndef PGR_REPLACED_H
#define PGR_REPLACED_H

/* What this server's files give the setting, or else its default; NULL if that is not known. */
extern char *pgr_replaced_value_here(const char *name);

/*
 * In the transaction in which set() has changed the rows.  "value_here" is from before the files were written.  If this
 * node has refused a value that was meant for it, set() takes the change back, and nothing is said.
 */
extern void pgr_replaced_tell(const char *name, const char *value_here, bool is_refused_here);

#endif /* PGR_REPLACED_H */
