/*
 * http/json.h
 *		Texts, moments and published tables as JSON.
 */
#ifndef PGR_HTTP_JSON_H
#define PGR_HTTP_JSON_H

#include "lib/stringinfo.h"

#include "state/published_tables.h"

extern void pgr_json_text(StringInfo out, const char *text);

/* Writes a moment of the wall clock, given in milliseconds since 1970. */
extern void pgr_json_moment(StringInfo out, int64 millis);

/* An array with an object for each row. */
extern void pgr_json_table(StringInfo out, const PgrTable *table);
extern void pgr_json_row(StringInfo out, const PgrTable *table, int row);

#endif /* PGR_HTTP_JSON_H */
