/*
 * shared_settings/effect.h
 *		Whether what set() has written has its effect.  All functions need a transaction.
 */
#ifndef PGR_EFFECT_H
#define PGR_EFFECT_H

/* The name under which rules are shared. */
#define HBA "pg_hba.conf"

/* This node's answer to set(): an outcome and its cause, if there is one. */
extern void pgr_effect_answer(const char *name, const char **answer);

/* Tells check() what needs attention. */
extern void pgr_effect_publish(void);

/* Tells the log and check() that pg_hba.conf was edited, and has the shared rules again. */
extern void pgr_effect_warn_of_undone_edit(void);

#endif /* PGR_EFFECT_H */
