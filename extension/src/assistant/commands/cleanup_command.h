/*
 * assistant/commands/cleanup_command.h
 *		Ends an archive_cleanup_command that holds up a failover, a rewind or a clone.
 */
#ifndef PGR_CLEANUP_COMMAND_H
#define PGR_CLEANUP_COMMAND_H

extern void pgr_cleanup_command_tend(void);

#endif /* PGR_CLEANUP_COMMAND_H */
