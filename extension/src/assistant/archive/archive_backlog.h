/*
 * assistant/archive/archive_backlog.h
 *		A former primary's WAL that its archiver had not come to.
 */
#ifndef PGR_ARCHIVE_BACKLOG_H
#define PGR_ARCHIVE_BACKLOG_H

#include "assistant/archive/archive_frontier.h"

/* In the assistant.  It does not wait for archive_command, and returns whether that runs. */
extern bool pgr_archive_backlog_tend(const PgrArchiveOrder *order);
extern void pgr_archive_backlog_reloaded(void);

/* In a backend: how many files wait that the archiver does not have, copies or not. */
extern int pgr_archive_backlog_count(void);

/* In a backend: false if WAL waits for this server's archiver for too long, and why. */
extern bool pgr_archiver_keeps_up(char *value, size_t value_size, char *why, size_t why_size);

#endif /* PGR_ARCHIVE_BACKLOG_H */
