/*
 * base/text.h
 *		Text in files and settings.
 */
#ifndef PGR_TEXT_H
#define PGR_TEXT_H

/* The first entry of a list like "a, b", without blanks and quotes; false if there is none. */
extern bool pgr_text_first_of(const char *list, char *out, size_t size);

/* The format of one of the host's files of text, which its first line names; 0: no such file. */
extern int pgr_text_format_of(const char *text, const char *what);

/* Lower-case hexadecimal; decoding answers -1 for anything else. */
extern int pgr_text_to_hex(const uint8 *in, size_t length, char *out);
extern int pgr_text_from_hex(const char *in, size_t length, uint8 *out, size_t capacity);

/* Gives each clause of a long text a line of its own, in place, and returns the text. */
extern char *pgr_text_in_lines(char *text);

#endif /* PGR_TEXT_H */
