/*
 * rejoin/abandoned_wal.h
 *		WAL that a rewind took away.
 */
#ifndef PGR_REWOUND_H
#define PGR_REWOUND_H

#include "access/xlogdefs.h"

#include "base/text.h"
#include "settings/settings.h"

/*
 * Copies the WAL between "fork" and "end" out of the directory "wal", in a set of
 * its own, and removes the oldest sets.
 */
extern void pgr_abandoned_wal_keep(const char *wal, TimeLineID timeline, XLogRecPtr fork, XLogRecPtr end,
								   int segment_size);

/* Before a rewind: the same up to the end of the WAL, which it logs; and what is still to be archived. */
extern void pgr_abandoned_wal_keep_rewound(const char *control_path, const char *wal, TimeLineID timeline,
										   XLogRecPtr fork);

/* rejoin/unarchived_wal.c: before the WAL in "wal" is taken away: copies what of it before "fork" is still to be
 * archived. */
extern void pgr_unarchived_wal_keep(const char *wal, XLogRecPtr fork, int segment_size);

/*
 * Before a clone, whose WAL is received beside the old one: where room is short, what
 * a start of the old data would not read is removed, and archived from copies.
 */
extern void pgr_old_wal_make_room(XLogRecPtr fork);

/* Any process: where the sets are, and how many. */
#define PGR_ABANDONED_DIRECTORY pgr_sprintf("%s/rewound", pgr_state_dir)
extern int pgr_abandoned_wal_count(uint64 *bytes);

#endif /* PGR_REWOUND_H */
