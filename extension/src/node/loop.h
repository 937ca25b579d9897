/*
 * node/loop.h
 *		The voting loop, the same in the node worker and the pre-start child.
 */
#ifndef PGR_LOOP_H
#define PGR_LOOP_H

#include "assistant/assistant.h"
#include "base/bytes.h"
#include "node/observe.h"
#include "node/sync_setting.h"
#include "restart/restart.h"

#define PGR_ANSWERS_MAX 16

/* A task that was answered here and now; the core hears of it next. */
typedef struct PgrAnswer
{
	int task;
	bool ok;
	char detail[PGR_TASK_DETAIL_SIZE];
} PgrAnswer;

typedef struct PgrLoop
{
	bool child;	 /* the pre-start child: there is no Postgres */
	bool broken; /* leave: "problem" says why */
	char problem[640];

	int64 wake_at_ms;	  /* what the core asked for */
	int64 tick_ms;		  /* between two looks at the server */
	int64 often_until_ms; /* until then there are more, as the core asked */
	int64 time_told_ms;	  /* the last TimePassed */
	int64 stepped_ms;	  /* the last event of any kind */
	int64 eventful_ms;	  /* the last one in which something went on, as the core sees it */
	int64 rests_until_ms; /* until then only the leader's messages wake it */
	int leader;			  /* index in pgr_config.nodes; -1: nobody, or this node */
	int64 observed_ms;
	int64 addresses_ms;
	int64 progress_ms;
	int64 commits_ms;
	int64 storing_since_ms;
	int64 stored_for_ms; /* the time in writes of this turn that the core has not heard of */

	int sync_mode;	   /* as told */
	int sync_standbys; /* as read; what is wrong is not told */
	int standbys_told;
	bool mismatch_allowed;
	int priority;
	int crash_restart_grace;
	int max_failover_lag;
	int last_primary_wait;
	bool health_passed;
	int64 health_failing_ms;
	int health_grace;
	XLogRecPtr slots_told_at;
	int64 slots_told_ms;
	uint32 n_slots_told;	 /* in "seen", when they were told */
	uint32 n_receivers_told; /* likewise */
	uint32 other_cluster;	 /* version of what is known of it, as told */
	uint32 next_start;		 /* version of what waits for it, as told */

	bool sealing;
	int64 seal_term;
	int64 seal_until_ms;

	PgrRestartMode restart; /* asked for by the core, not yet begun */
	int64 restart_by_ms;

	int n_answers;
	PgrAnswer answers[PGR_ANSWERS_MAX];

	bool quorum;		 /* the core said last that commits wait for one */
	bool tell_anyway;	 /* the next one, also if it is the same */
	PgrObservation seen; /* the last one that was told */
	PgrSyncReading sync; /* the same */
	PgrWriter event;
	uint8 *actions;
} PgrLoop;

/* The caller decides when the loop ends, and is told at each turn. */
typedef bool (*PgrLoopGoesOn)(void);

/*
 * Runs until "goes_on" says no, or until something makes it impossible to
 * vote: the answer is then false and "problem" says what.
 */
extern bool pgr_loop_run(bool child, PgrLoopGoesOn goes_on, char *problem, size_t size);

/*
 * If a primary was last seen here, this process's loop tells the other nodes
 * that it recovers from a crash.  For the last moment of a worker that has to
 * leave: between two turns, or without a loop, for nothing.
 */
extern void pgr_loop_say_crashed(void);

/* The event in the writer goes into the core, and its actions are carried out. */
extern void pgr_loop_step(PgrLoop *loop);

/* node/loop_news.c: at each turn, told when it is another. */
extern void pgr_loop_tell_next_start(PgrLoop *loop);
extern void pgr_loop_tell_shortages(PgrLoop *loop);
extern void pgr_loop_tell_handover(PgrLoop *loop);
extern void pgr_loop_tell_other_cluster(PgrLoop *loop);
extern void pgr_loop_tell_stream_failure(PgrLoop *loop);
extern void pgr_loop_tell_problems(PgrLoop *loop);
extern void pgr_loop_tell_warmth(PgrLoop *loop);
extern void pgr_loop_tell_zone(PgrLoop *loop);
extern void pgr_loop_tell_failover_slots(PgrLoop *loop);
extern void pgr_loop_tell_archive(PgrLoop *loop);
extern void pgr_loop_tell_slots(PgrLoop *loop, int64 now);

/* node/loop_prepare.c; false: loop->problem, or "goes_on" said no. */
extern bool pgr_loop_prepare(PgrLoop *loop, PgrLoopGoesOn goes_on);
extern void pgr_loop_heartbeat(int64 now);

/* node/actions.c: carries out a list in its order; on failure loop->broken. */
extern void pgr_actions_run(PgrLoop *loop, const uint8 *actions, int32 length);

/* node/loop_overload.c: at each turn. */
extern void pgr_loop_tell_overload(PgrLoop *loop);

/* node/loop_overload.c: at each turn with NULL, and for each message with its sender. */
extern void pgr_loop_measure_silence(const PgrLoop *loop, const char *sender);

/* node/loop_writes.c: before an observation is told, and after the first step. */
extern void pgr_loop_observe_with_writes(PgrLoop *loop, PgrObservation *seen);
extern void pgr_loop_tell_recalled(PgrLoop *loop);

/* node/loop_state.c: around each wait for a disk. */
extern void pgr_loop_begin_storing(PgrLoop *loop);
extern void pgr_loop_end_storing(PgrLoop *loop);

/* node/removed_secret.c: after the table of removed nodes was published. */
extern void pgr_removed_secret_tend(PgrLoop *loop);

/* node/loop_progress.c: at each turn. */
extern void pgr_loop_tell_server_progress(PgrLoop *loop, int64 now);

/* node/loop_state.c: marks the loop as broken, with this problem. */
extern void pgr_loop_fail(PgrLoop *loop, const char *problem);

/*
 * Begins the restart that was asked for, at each turn until it may: whoever
 * asked for what makes it necessary hears the answer first, if it comes soon.
 */
extern void pgr_actions_restart(PgrLoop *loop);

/* When a node worker starts: ends the drain of the one before it, and restarts the server for an order of that one. */
extern void pgr_actions_resume(PgrLoop *loop);

#endif /* PGR_LOOP_H */
