/*
 * assistant/archive_backlog.h
 *		A former primary's WAL that its archiver had not come to.
 */
#ifndef PGR_UNARCHIVED_H
#define PGR_UNARCHIVED_H

#include "base/text.h"
#include "settings/settings.h"

/* For the assistant: never waits. */
extern void pgr_archive_backlog_tend(void);

/* In a backend: where the copies are, and how many files are left, copies or not. */
#define PGR_BACKLOG_DIRECTORY pgr_sprintf("%s/unarchived", pgr_state_dir)
extern int pgr_archive_backlog_count(void);

/* In a backend: false if WAL waits for this server's archiver for too long, and why. */
extern bool pgr_archiver_keeps_up(char *value, size_t value_size, char *why, size_t why_size);

#endif /* PGR_UNARCHIVED_H */
