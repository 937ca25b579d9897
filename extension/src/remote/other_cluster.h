/*
 * remote/other_cluster.h
 *		The cluster that pg_replica.other_cluster names, and that this one may
 *		follow: where its primary is, and what that has.
 */
#ifndef PGR_OTHER_CLUSTER_H
#define PGR_OTHER_CLUSTER_H

#include "access/xlogdefs.h"
#include "remote/query.h"

/* In the place of a node's name, which has no space: the other cluster's primary. */
#define PGR_OTHER_CLUSTER "other cluster"

/* The prefix of the slots and WAL receivers of nodes that follow another cluster; the node's name follows. */
#define PGR_FOLLOWER_PREFIX "follower_"

/* So many of the latest timelines of its primary's history are kept. */
#define PGR_OTHER_STEPS 200
#define PGR_OTHER_WORDS_SIZE 512

typedef struct PgrOtherStep
{
	TimeLineID timeline;
	XLogRecPtr end; /* where the next one left it; 0: this is the last */
} PgrOtherStep;

/* What the servers of a cluster without a reachable primary say. */
typedef struct PgrOtherStandbys
{
	bool still_stream;	  /* one of them streams, so a primary may run */
	bool follow;		  /* at least half of the listed servers say that their cluster follows another one */
	bool one_follows;	  /* at least one does */
	char own_cluster[64]; /* given by the caller: servers with this cluster ID do not count for that */
} PgrOtherStandbys;

typedef struct PgrOtherCluster
{
	bool reached;		   /* a primary that accepts writes has answered */
	bool may_have_primary; /* if none has: the answers of its servers do not rule one out */
	bool silent;		   /* each of its servers was tried anew, and none has accepted or refused the login */
	bool awaited;		   /* it has answered at some time, but now neither a primary nor a follower there does */
	PgrOtherStandbys standbys;
	char words[PGR_OTHER_WORDS_SIZE];
	uint64 system_identifier;
	uint32 n_steps;
	PgrOtherStep steps[PGR_OTHER_STEPS];
	XLogRecPtr end;
	XLogRecPtr oldest;
	bool checkpointed; /* and the WAL here was compared up to where a rewind would go back */
	bool other_wal;	   /* it differs from that here, where the two histories say that it is the same */
	PgrServer primary;
} PgrOtherCluster;

/* How far this server has replayed, as a standby; timeline 0: it is none. */
typedef struct PgrReplayed
{
	uint64 system_identifier;
	TimeLineID timeline;
	XLogRecPtr end;
} PgrReplayed;

/* In _PG_init. */
extern void pgr_other_init(void);

extern bool pgr_is_other_cluster(const char *name);

/* For the node worker: what was found since "version", which is then raised. */
extern bool pgr_other_seen(PgrReplayed here, uint32 *version, PgrOtherCluster *out);

/* Whether the last look has found a primary there. */
extern bool pgr_other_is_reached(void);

/* Whether the last look has found its site lost. */
extern bool pgr_other_is_silent(void);

/* For the WAL receiver: asks for a new look, and whether that or a later one has found the same WAL there as here. */
extern uint64 pgr_other_ask_for_look(void);
extern bool pgr_other_has_same_wal(uint64 look);

/* The timelines of its primary's history, in their order; how many. */
extern int pgr_other_line(TimeLineID line[PGR_OTHER_STEPS]);

/* For the node worker: whether this node's own cluster has a primary. */
extern void pgr_other_note_own_primary(bool exists);

/* Whether this server follows it, and so needs a slot there. */
extern void pgr_other_follow(bool follows);
extern bool pgr_other_is_followed(void);

/* For the assistant: a process that asks again and again, until another cluster is named. */
extern void pgr_other_loop(void) pg_attribute_noreturn();

/* The facts about it stay as long as the setting does, also over a crash of the assistant or of the server. */
extern void pgr_other_named(const char *conninfo);

/*
 * As pgr_conninfo() makes them, for the server "name": a node, or the other
 * cluster's primary.  That one libpq looks for on all hosts that are named,
 * unless it was found before.
 */
extern bool pgr_other_cluster_conninfo(char *out, size_t size, const char *name, const char *dbname,
									   const char *application_name);

#endif /* PGR_OTHER_CLUSTER_H */
