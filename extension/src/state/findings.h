/*
 * state/findings.h
 *		The problems that the processes of this node have found while running, for check().
 */
#ifndef PGR_FINDINGS_H
#define PGR_FINDINGS_H

#define PGR_FINDING_SIZE 256
#define PGR_PROBLEMS_SIZE 4096 /* of PGR_FINDING_PROBLEMS */

typedef enum PgrFinding
{
	PGR_FINDING_LISTEN,		/* the Raft port cannot be listened on */
	PGR_FINDING_STORE,		/* the state directory cannot be used */
	PGR_FINDING_SECRET,		/* the secret cannot be read, or peers refuse it */
	PGR_FINDING_CORE,		/* the core stopped itself */
	PGR_FINDING_VERSION,	/* a node of another release cannot be talked to */
	PGR_FINDING_NAMES,		/* a node's host cannot be looked up */
	PGR_FINDING_HTTP,		/* the health port cannot be listened on */
	PGR_FINDING_UPSTREAM,	/* the primary does not let this node in */
	PGR_FINDING_SESSIONS,	/* a session ends before it has begun, and not by its client's fault */
	PGR_FINDING_UNCHECKED,	/* the check worker could not look at all that the nodes compare */
	PGR_FINDING_RELOAD,		/* the configuration files have a mistake with which a reload changes nothing */
	PGR_FINDING_TWIN,		/* a copy of another node calls */
	PGR_FINDING_IS_TWIN,	/* another node takes this server for such a copy */
	PGR_FINDING_EFFECT,		/* a change by set() does not have its full effect */
	PGR_FINDING_EDIT,		/* an edit of the shared rules in pg_hba.conf was undone */
	PGR_FINDING_IDLE_SLOTS, /* the names of physical slots through which this primary sends nothing */
	PGR_FINDING_ARCHIVE,	/* a segment that the primary has archived, and restore_command does not find */
	PGR_FINDING_WAL_ROOM,	/* a slot or the archive keeps much of the WAL that the disk holds */
	PGR_FINDING_PROBLEMS	/* the rows in which check() has last found a problem; stays the last one */
} PgrFinding;

/* In _PG_init. */
extern void pgr_findings_init(void);

/* Any process: the text of a finding ("" if there is none), or set it. */
extern void pgr_finding_set(PgrFinding which, const char *text);
extern void pgr_finding_get(PgrFinding which, char *text, size_t size);

#endif /* PGR_FINDINGS_H */
