/*
 * state/machine_crash.h
 *		Did the machine crash, or only the server?
 */
#ifndef PGR_MACHINE_CRASH_H
#define PGR_MACHINE_CRASH_H

/* When recovery has ended or can be read from: until then a start may fail, and the next one has to know. */
extern void pgr_machine_note_boot(void);

/*
 * After a crash, before the next start.  True also if it is not known.  Then what
 * the server had written may be on disk in part.
 */
extern bool pgr_machine_crashed(void);

#endif /* PGR_MACHINE_CRASH_H */
