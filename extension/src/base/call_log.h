/*
 * base/call_log.h
 *		The server log names who has called a function that changes the cluster, and the caller gets its notices.
 */
#ifndef PGR_CALL_LOG_H
#define PGR_CALL_LOG_H

/* In the caller's session, before the call acts.  "arguments" must hold no secret. */
extern void pgr_call_log(const char *function, const char *arguments);

/* Notices and warnings are a part of a function's answer.  Lowers client_min_messages for this transaction. */
extern void pgr_call_show_notices(void);

#endif /* PGR_CALL_LOG_H */
