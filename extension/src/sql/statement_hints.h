/*
 * sql/statement_hints.h
 *		Says what to do instead of a statement that does not do what an administrator expects.
 */
#ifndef PGR_STATEMENT_HINTS_H
#define PGR_STATEMENT_HINTS_H

/* In _PG_init of a node. */
extern void pgr_statement_hints_init(void);

#endif /* PGR_STATEMENT_HINTS_H */
