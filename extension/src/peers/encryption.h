/*
 * peers/encryption.h
 *		pg_replica.raft_tls: whether this node offers TLS, and which of its connections have it.
 */
#ifndef PGR_ENCRYPTION_H
#define PGR_ENCRYPTION_H

#include "settings/settings.h"

typedef enum PgrEncryption
{
	PGR_ENCRYPTION_UNKNOWN, /* there is no connection */
	PGR_ENCRYPTION_TLS,
	PGR_ENCRYPTION_NONE /* in at least one direction */
} PgrEncryption;

/* In _PG_init. */
extern void pgr_encryption_init(void);

/* From now on this process offers TLS, or not.  Returns why it cannot although it should, or NULL. */
extern const char *pgr_encryption_offer(bool wanted);

/* In each turn of the voting loop: follows the setting, and notes for check() how the connections are. */
extern void pgr_encryption_tick(void);

/* Any process, while the setting is on. */
extern PgrEncryption pgr_encryption_with(int node);

#endif /* PGR_ENCRYPTION_H */
