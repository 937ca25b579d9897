/*
 * assistant/probes/disk_probe.h
 *		Does what is written get to the disks?
 */
#ifndef PGR_DISK_PROBE_H
#define PGR_DISK_PROBE_H

#include "access/xlogdefs.h"

#include "base/compat.h"

typedef struct PgrDiskPace
{
	bool waits;	 /* a trial write is overdue, was so a moment ago, or has met an I/O error */
	bool busy;	 /* it is overdue, and its disk finishes other writes */
	int slow_ms; /* how long a recent one took that was slow; 0: none was */
	bool loaded; /* a load may explain why it waits */
} PgrDiskPace;

/* Tries the disks again and again, in a process of its own that dies with its parent. */
extern void pgr_probe_loop(void) pg_attribute_noreturn();

/* Called several times a second, so that a busy disk does not count as hung.  "flushed" is the WAL position, if known.
 */
extern PgrDiskPace pgr_disk_look(XLogRecPtr flushed);

/* The sectors that the device of the data directory has finished writing; 0 if that is not known. */
extern uint64 pgr_disk_data_sectors(void);

/* False when the last trial write failed, or one hangs.  The text says which. */
extern bool pgr_assistant_disks_are_well(char *why, size_t why_size);

/* False when the disk of a tablespace is full.  In a backend. */
extern bool pgr_disk_tablespaces_have_room(char *value, size_t value_size, char *why, size_t why_size);

/* False when nothing but votes has room in the state directory.  In a backend. */
extern bool pgr_state_disk_has_room(char *value, size_t value_size, char *why, size_t why_size);

#endif /* PGR_DISK_PROBE_H */
