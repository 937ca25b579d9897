/*
 * assistant/slots/slots.h
 *		The physical replication slots of the nodes.
 */
#ifndef PGR_SLOTS_H
#define PGR_SLOTS_H

#include "replication/slot.h"

#include "assistant/assistant.h"

/* Copies the next slot in use, from *index on, and moves *index behind it; false: there is none.  May wait for a lock.
 */
extern bool pgr_slot_next(int *index, ReplicationSlot *copy);

/* Whether it belongs to a node, or did.  Other slots may begin with PGR_SLOT_PREFIX, too. */
extern bool pgr_slot_is_ours(const ReplicationSlot *slot);
extern bool pgr_slot_is_named_for_a_node(const char *name);

/* Whether a node of a cluster that follows this one has made it. */
extern bool pgr_slot_is_of_follower(const ReplicationSlot *slot);

/* A delayed standby connects only when its delay is over.  Only the name of its slot tells it from a lost reader. */
#define pgr_slot_is_of_delayed_standby(slot) (strncmp(NameStr((slot)->data.name), "delayed", strlen("delayed")) == 0)

/* In any process: the slots of the nodes that vote, how many, and the majority of all voters; 0: not known. */
extern uint32 pgr_slots_of_voters(char names[][PGR_NAME_SIZE], int *n);

/* The rest is for the assistants alone. */
extern bool pgr_slots_arrange(PgrSlotWish *wishes, int n, char *detail, size_t size);

/* On a primary: that function makes no missing slot until a checkpoint that begins from now on is complete. */
extern void pgr_slots_await_checkpoint(void);

/* Nor does it while a slot is being given up.  That hold ends by itself after some seconds. */
extern void pgr_slots_hold_back(bool hold);

/* The same as pgr_slots_arrange() for one slot. */
extern bool pgr_slot_ensure(const PgrSlotWish *wish, char *detail, size_t size);
extern bool pgr_slot_drop(const char *name, char *detail, size_t size);

/* Drops it, also when somebody reads from it. */
extern bool pgr_slot_give_up(const char *name, char *detail, size_t size);

/* The slot is lost, as by max_slot_wal_keep_size, also when somebody reads from it. */
extern bool pgr_slot_invalidate(const char *name, char *detail, size_t size);

/* This slot keeps WAL for the archive: from the segment "first" on, as far as that is here.  For 0 it is dropped. */
#define PGR_OWN_SLOT pgr_sprintf(PGR_SLOT_PREFIX "%s", pgr_node_name)
extern void pgr_slot_keep_own(XLogSegNo first);
extern XLogSegNo pgr_slot_own_segment(void);

#endif /* PGR_SLOTS_H */
