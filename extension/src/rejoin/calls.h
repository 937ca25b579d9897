/*
 * rejoin/calls.h
 *		What Java has the helper do.  Call.java says what each call takes and gives.
 */
#ifndef PGR_CALLS_H
#define PGR_CALLS_H

#include "lib/stringinfo.h"

/* The call's name is the first word, and its arguments follow. */
#define IS(name) (strcmp(word[0], name) == 0)

/* Adds one word to the reply, and is true. */
#define REPLY(...) (appendStringInfo(reply, __VA_ARGS__), appendStringInfoChar(reply, '\0'), true)

/* Each carries out a call.  False is a no or a failure; errno says why, if there is no word in the reply. */
extern bool pgr_file_call(char **word, StringInfo reply);
extern bool pgr_server_call(char **word, StringInfo reply);

#endif /* PGR_CALLS_H */
