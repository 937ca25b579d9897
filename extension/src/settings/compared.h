/*
 * settings/compared.h
 *		Settings that make a server behave otherwise, should it become the primary.
 *
 * Not among them is what may well differ from server to server: addresses,
 * paths, memory, costs, and logging that serves only to tune.
 */
#ifndef PGR_COMPARED_H
#define PGR_COMPARED_H

typedef enum PgrComparedAs
{
	PGR_AS_IT_IS,
	PGR_FIRST_WORD,
	PGR_WHETHER_SET,
	PGR_LIST,		 /* in any order; libraries from any directory */
	PGR_ESCAPES,	 /* which escapes with a percent sign it has: the rest may name the host */
	PGR_CERTIFICATE, /* whether it is the self-made one */
	PGR_ARCHIVING,	 /* archive_mode, and whether anything is done then */
	PGR_LOCKS,		 /* no setting: the number of locks for which the server has room */
	PGR_SYNC		 /* pg_replica.sync_mode, and for how many standbys */
} PgrComparedAs;

typedef struct PgrCompared
{
	const char *setting;
	PgrComparedAs as;
	const char *effect; /* of a difference; to be read behind "after a failover" */
	const char *fix;	/* NULL: the setting can be set */
} PgrCompared;

extern const PgrCompared pgr_compared[];
extern const int pgr_n_compared;

/* The setting's value here as it is compared, palloc'd; NULL if this server does not have it. */
extern char *pgr_compared_value(const PgrCompared *compared);

#endif /* PGR_COMPARED_H */
