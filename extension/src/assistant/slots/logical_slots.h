/*
 * assistant/slots/logical_slots.h
 *		Logical slots that a change of the primary leaves behind.
 */
#ifndef PGR_ASSISTANT_LOGICAL_SLOTS_H
#define PGR_ASSISTANT_LOGICAL_SLOTS_H

#include "replication/slot.h"

/* What a change of the primary means for a slot.  A list of slots has these signs: "+orders -audit ". */
typedef enum PgrSlotFate
{
	PGR_SLOT_ANY = 0, /* physical, temporary, or for the first copy of a subscription's table */
	PGR_SLOT_COPIED = '+',
	PGR_SLOT_UNCOPIED = '-',
	PGR_SLOT_INVALID = '?',	   /* a user's slot that is lost, also a physical one */
	PGR_SLOT_LEFT_BEHIND = '!' /* a physical slot that keeps the name of a logical one taken */
} PgrSlotFate;

/* Whether PostgreSQL or pg_failover_slots copies this logical slot from the primary to the standbys. */
extern bool pgr_is_failover_slot(const ReplicationSlot *slot);
extern PgrSlotFate pgr_slot_fate(const ReplicationSlot *slot);

/*
 * Palloc'd: the names of this server's slots with this fate, for people; with PGR_SLOT_ANY the list of all.  A standby
 * leaves out the names that it keeps taken for the primary.
 */
extern char *pgr_logical_slots_here(PgrSlotFate fate);

/* Whether the primary's list has this slot as a copied one, or with "" any.  "unheard" is the answer without a list. */
extern bool pgr_logical_slots_has_copied(const char *name, bool unheard);

extern void pgr_logical_slots_init(void);
extern void pgr_logical_slots_tend(void);

#endif /* PGR_ASSISTANT_LOGICAL_SLOTS_H */
