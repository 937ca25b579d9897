/*
 * start_data.h
 *		What a start does about the data that it finds.
 */
#ifndef PGR_START_DATA_H
#define PGR_START_DATA_H

/* Sets pgr_config.restored and .original, and gives a copy the name of the node in whose place it is.  Writes nothing.
 */
extern void pgr_start_data_look(void);

/* With the lock on the data directory: marks the data for what it is.  True if it is as the last clean stop left it. */
extern bool pgr_start_data_settle(bool by_operator);

#endif /* PGR_START_DATA_H */
