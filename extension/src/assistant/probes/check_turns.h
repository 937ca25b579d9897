/*
 * assistant/probes/check_turns.h
 *		Starts the worker that runs check().
 */
#ifndef PGR_CHECK_TURNS_H
#define PGR_CHECK_TURNS_H

extern void pgr_check_tend(void);
extern void pgr_check_reloaded(void);

#endif /* PGR_CHECK_TURNS_H */
