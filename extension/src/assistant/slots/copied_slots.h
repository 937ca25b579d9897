/*
 * assistant/slots/copied_slots.h
 *		Copies of the physical slots that others than nodes have on the primary.
 */
#ifndef PGR_COPIED_SLOTS_H
#define PGR_COPIED_SLOTS_H

#include "assistant/assistant.h"

extern void pgr_slots_recall_copied(void);
extern void pgr_slots_tend_copies(void);

/* In the node worker: the slots of others than nodes, which standbys are to copy; -1: look again later. */
extern int pgr_slots_to_copy(PgrSlotWish *out);
extern bool pgr_slot_is_copied(const char *name);

/* In a backend: how many such slots there are, also beyond PGR_COPIED_SLOTS. */
extern int pgr_slots_count_to_copy(void);

/*
 * In a backend: the names of permanent slots that are not ours and that nobody reads from now; returns how many.
 * If "unread" is valid, only physical slots whose reader has not got past that position.
 */
extern int pgr_slots_of_others(char *names, size_t size, XLogRecPtr unread);

#endif /* PGR_COPIED_SLOTS_H */
