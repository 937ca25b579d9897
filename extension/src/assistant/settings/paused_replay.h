/*
 * assistant/settings/paused_replay.h
 *		Replay that its primary's settings have stopped.
 */
#ifndef PGR_PAUSED_REPLAY_H
#define PGR_PAUSED_REPLAY_H

extern void pgr_replay_resume(void);

#endif /* PGR_PAUSED_REPLAY_H */
