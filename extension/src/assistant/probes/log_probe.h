/*
 * assistant/probes/log_probe.h
 *		Does the server log take messages?
 */
#ifndef PGR_LOG_PROBE_H
#define PGR_LOG_PROBE_H

/* The server log has taken no message for some seconds. */
extern bool pgr_log_is_blocked(void);

/* In _PG_init: from now on no worker of pg_replica waits for the log.  Each has it take what was kept, now and then. */
extern void pgr_log_init(void);
extern void pgr_log_catch_up(void);

/* Before each trial write, with which a log file on the same disk would hang; and after each round of them. */
extern void pgr_log_probe_along_with(const char *directory);
extern void pgr_log_probe(void);

#endif /* PGR_LOG_PROBE_H */
