/* sql/unlogged.h: a table or sequence that is declared UNLOGGED is logged all the same. */
#ifndef PGR_UNLOGGED_H
#define PGR_UNLOGGED_H

extern void pgr_unlogged_init(void);

#endif /* PGR_UNLOGGED_H */
