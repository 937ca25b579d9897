/*
 * assistant/probes/session_probe.h
 *		Does the postmaster let a new session in?
 */
#ifndef PGR_SESSION_PROBE_H
#define PGR_SESSION_PROBE_H

/* After each round of trial writes: tells PGR_FINDING_SESSIONS. */
extern void pgr_sessions_probe(void);

#endif /* PGR_SESSION_PROBE_H */
