/*
 * state/identity.h
 *		The data directory's identity file: bytes of the core, bound to this
 *		node's name and to this very directory, so that a copy of the
 *		directory (pg_basebackup, a restored backup) has no identity.
 */
#ifndef PGR_IDENTITY_H
#define PGR_IDENTITY_H

#define PGR_IDENTITY_FILE "pg_replica.identity"
#define PGR_IDENTITY_MAX 1024 /* bytes of content */

typedef enum PgrIdentityState
{
	PGR_IDENTITY_NONE,
	PGR_IDENTITY_FITS,
	PGR_IDENTITY_OTHER_DIRECTORY,
	PGR_IDENTITY_OTHER_NODE, /* or damaged */
	PGR_IDENTITY_COPY,		 /* these two are the marks of pgr_identity_mark_copy() */
	PGR_IDENTITY_STANDBY_COPY
} PgrIdentityState;

extern PgrIdentityState pgr_identity_state(void);

/*
 * Content of the identity file, 0 bytes if it is absent, damaged, or bound to
 * another node or directory.
 */
extern size_t pgr_identity_read(uint8 *out, size_t capacity);

/* The same, but the file may be bound to another directory of this node. */
extern size_t pgr_identity_read_unbound(uint8 *out, size_t capacity);

/* Whether there is an identity file that is not bound to this node and this directory. */
extern bool pgr_identity_is_foreign(void);

/* Durable when it returns true; otherwise *error says why. */
extern bool pgr_identity_write(const uint8 *content, size_t length, char *error, size_t error_size);

/*
 * Makes the file foreign for good, wherever it is, so that it names no node any more; durable when it returns true.
 * A rebuilt standby is a copy that may follow the primary.
 */
extern bool pgr_identity_mark_copy(bool is_rebuilt_standby);
extern bool pgr_identity_names_a_node(void);
extern bool pgr_identity_is_of_rebuilt_standby(void);

/* The same after pg_resetwal.  Call it before anything raises wal_level in pg_control, the only sign of that. */
extern void pgr_identity_mark_reset(void);

/* From now on this directory has no identity; durable when it returns true. */
extern bool pgr_identity_remove(void);

#endif /* PGR_IDENTITY_H */
