/*
 * assistant/sessions/left_sessions.h
 *		Ends the sessions that were made with the primary, when it has long been cut off.
 */
#ifndef PGR_LEFT_SESSIONS_H
#define PGR_LEFT_SESSIONS_H

extern void pgr_left_sessions_tend(void);

#endif /* PGR_LEFT_SESSIONS_H */
