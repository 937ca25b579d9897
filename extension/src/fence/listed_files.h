/*
 * fence/listed_files.h
 *		Which of this server's files pg_rewind is told about.
 */
#ifndef PGR_LISTED_FILES_H
#define PGR_LISTED_FILES_H

/*
 * The session option in which the other node says which WAL it has: its first segment
 * that need not be copied, and how many there are.
 */
#define PGR_HAS_WAL "pg_rewind.has_wal"

/* When a session begins.  In one of a node all queries are looked at, in others only that of pg_rewind. */
extern void pgr_listed_files_begin(bool of_a_node);

#endif /* PGR_LISTED_FILES_H */
