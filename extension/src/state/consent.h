/*
 * state/consent.h
 *		An operator's word that the data of this server may be replaced by the
 *		cluster's, although it was in use.
 */
#ifndef PGR_CONSENT_H
#define PGR_CONSENT_H

/* False, with errno set: it could not be noted.  With keeps_data the server joins, and gives nothing up. */
extern bool pgr_consent_write(uint64 system_identifier, bool keeps_data);

/* Also true if the file cannot be read. */
extern bool pgr_consent_keeps_data(void);

/* The moment after which any use of the server takes the consent back; 0: there is none. */
extern pg_time_t pgr_consent_end(void);

/* It holds for this data, and was given since the server was in use last. */
extern bool pgr_consent_given(uint64 system_identifier, pg_time_t last_use);

/* It is used up, or withdrawn; false, with errno set: it is still there. */
extern bool pgr_consent_remove(void);

/* The data has an identity.  A file that stayed would count again when an operator removes the identity. */
extern void pgr_consent_remove_used(void);

#endif /* PGR_CONSENT_H */
