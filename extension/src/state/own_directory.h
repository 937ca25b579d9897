/*
 * state/own_directory.h
 *		The state directory's note of the data directory that it belongs to.
 */
#ifndef PGR_OWN_DIRECTORY_H
#define PGR_OWN_DIRECTORY_H

/*
 * If this data directory is a copy that was started beside the node's own: the path of that one; otherwise NULL.
 * Writes nothing, and needs no open state directory.
 */
extern const char *pgr_own_directory_of_original(void);

/* The name of the node whose data belongs at the path of this data directory, or NULL.  Writes nothing either. */
extern const char *pgr_own_directory_node(void);

/* Whether a copy of some node's data has taken the place of this node's own. */
extern bool pgr_own_directory_is_copy(void);

/*
 * Before a start.  Data that was moved after a clean stop keeps its identity, and the directory that it was moved
 * from loses it, as does an earlier generation.  True if the data is as that stop left it.
 */
extern bool pgr_own_directory_recognize(void);

/* After the next note, every copy made so far is known to be older.  A failure is ignored: the disk may be full. */
extern void pgr_own_directory_next_generation(void);

/* Notes that this is the node's data directory.  A failure is ignored: a later move then costs a clone. */
extern void pgr_own_directory_note(bool has_stopped);

#endif /* PGR_OWN_DIRECTORY_H */
