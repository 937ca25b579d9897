/*
 * state/data_verdict.h
 *		Whose data is in the data directory at a start: the facts, and the verdict on them.
 */
#ifndef PGR_DATA_VERDICT_H
#define PGR_DATA_VERDICT_H

#include "state/identity.h"

typedef struct PgrDataFacts
{
	PgrIdentityState identity;
	bool wal_was_reset;
	bool ran_alone;	 /* an operator starts it, and it was a primary without pg_replica before */
	bool was_member; /* the state directory has a record of some data */
	bool has_job;	 /* a rewind or clone is not finished */

	/* A base backup (state/restored.c). */
	bool has_foreign_label; /* a backup_label that no rewind or clone of this node has made */
	bool asks_for_recovery; /* recovery.signal, with a restore_command */
	bool recovery_goes_on;	/* an earlier start has begun that recovery */
	bool is_set_up_as_standby;

	/* How the data compares with the state directory's note of it (state/own_directory.c).  All false without one. */
	bool same_path;
	bool noted_path_in_use; /* another directory has data there, and a server or another port */
	bool same_identity;
	bool same_inode;
	bool same_stop; /* it has the control file of the last clean stop, and the node has not voted since */
	bool earlier_generation;
	bool present_generation;
} PgrDataFacts;

typedef enum PgrDataKind
{
	PGR_DATA_NOBODYS,	   /* fresh, about to join, or half replaced */
	PGR_DATA_OWN,		   /* the node's own, in its place */
	PGR_DATA_MOVED,		   /* the node's own, in another directory */
	PGR_DATA_NEW_RESTORE,  /* a backup that begins to recover from the archive */
	PGR_DATA_STANDBY_COPY, /* a copy that follows the primary if that has all its WAL */
	PGR_DATA_COPY,		   /* any other copy: it stays as it is */
	PGR_DATA_RESET,		   /* a node's after pg_resetwal, which becomes such a copy */
	PGR_DATA_WRITTEN_ALONE /* it may have writes that the cluster lacks */
} PgrDataKind;

typedef struct PgrDataVerdict
{
	PgrDataKind kind;
	bool loses_identity;   /* a copy that later starts would not know as one of its kind without a mark */
	bool recovers;		   /* from the archive, with the operator's settings */
	bool is_beside_node;   /* the state directory belongs to another data directory */
	bool takes_noted_name; /* its settings may be those of the node on which it was copied */
	bool cancels_job;	   /* a rewind or clone was ordered for the data that it has replaced */
	bool is_as_stopped;	   /* the note of the last clean stop still describes it */
} PgrDataVerdict;

extern PgrDataVerdict pgr_data_verdict(const PgrDataFacts *facts);

#endif /* PGR_DATA_VERDICT_H */
