/*
 * base/libpq_options.h
 *		What an operator's options for libpq say.
 */
#ifndef PGR_LIBPQ_OPTIONS_H
#define PGR_LIBPQ_OPTIONS_H

/* Whether they give the keyword this value, or with NULL any value.  Options that libpq cannot parse give none. */
extern bool pgr_options_have(const char *options, const char *keyword, const char *value);

/* Whether they say how the connection is encrypted. */
extern bool pgr_options_choose_encryption(const char *options);

#endif /* PGR_LIBPQ_OPTIONS_H */
