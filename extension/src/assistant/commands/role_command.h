/*
 * assistant/commands/role_command.h
 *		Tells others which role this server has: pg_replica.role_change_command.
 */
#ifndef PGR_ROLE_COMMAND_H
#define PGR_ROLE_COMMAND_H

extern void pgr_role_tend(void);
extern void pgr_role_command_reloaded(void);

/*
 * A server that was ended at once has told nobody, and before it is there again
 * it may be cloned for hours.  In a child that ends when the server starts.
 */
extern void pgr_role_tell_before_start(void);

/* For the node worker: a handover need not be announced, or the command that announces it has ended. */
extern bool pgr_role_lets_drain(void);

/* False when the last run of pg_replica.role_change_command failed. */
extern bool pgr_role_command_is_well(char *value, size_t value_size, char *why, size_t why_size);

#endif /* PGR_ROLE_COMMAND_H */
