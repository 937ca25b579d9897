/*
 * assistant/slots/idle_slots.h
 *		Physical slots of others through which this primary sends nothing.
 */
#ifndef PGR_IDLE_SLOTS_H
#define PGR_IDLE_SLOTS_H

/* At each turn of the assistant: tells PGR_FINDING_IDLE_SLOTS. */
extern void pgr_idle_slots_tend(void);

#endif /* PGR_IDLE_SLOTS_H */
