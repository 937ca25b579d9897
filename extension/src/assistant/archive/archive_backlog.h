/*
 * assistant/archive/archive_backlog.h
 *		A former primary's WAL that its archiver had not come to.
 */
#ifndef PGR_UNARCHIVED_H
#define PGR_UNARCHIVED_H

/* In a backend: how many files wait that the archiver does not have, copies or not. */
extern int pgr_archive_backlog_count(void);

/* In a backend: false if WAL waits for this server's archiver for too long, and why. */
extern bool pgr_archiver_keeps_up(char *value, size_t value_size, char *why, size_t why_size);

#endif /* PGR_UNARCHIVED_H */
