/*
 * base/text.h
 *		Text in files and settings.
 */
#ifndef PGR_TEXT_H
#define PGR_TEXT_H

/* The first entry of a list as the server reads unix_socket_directories; false if there is none. */
extern bool pgr_text_first_of(const char *list, char *out, size_t size);

/* The format number in the first line of a text file of the host, "pg_replica WHAT NUMBER"; 0: there is none. */
extern int pgr_text_format_of(const char *text, const char *what);

/* Lower-case hexadecimal; decoding answers -1 for anything else, where hex_decode() would raise an error. */
extern int pgr_text_to_hex(const uint8 *in, size_t length, char *out);
extern int pgr_text_from_hex(const char *in, size_t length, uint8 *out, size_t capacity);

/* Gives each clause of a long text a line of its own, in place, and returns the text. */
extern char *pgr_text_in_lines(char *text);

/*
 * Like psprintf(), for a path or another short text, but it needs no memory context and leaves errno alone.  The
 * result is on the stack, until the end of the enclosing block.
 */
#define PGR_SPRINTF_SIZE (MAXPGPATH + 64)
#define pgr_sprintf(...) pgr_text_print((char[PGR_SPRINTF_SIZE]){0}, __VA_ARGS__)

__attribute__((format(PG_PRINTF_ATTRIBUTE, 2, 3))) static inline char *
pgr_text_print(char *out, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	(void) vsnprintf(out, PGR_SPRINTF_SIZE, format, arguments);
	va_end(arguments);
	return out;
}

/* For "return pgr_fail(...)": formats the problem for the caller, and is false. */
#define pgr_fail(problem, size, ...) (snprintf((problem), (size), __VA_ARGS__), false)

/* CRC-32C, as the host's files and secrets have it. */
extern uint32 pgr_text_checksum(const char *text, size_t length);

/* In place: line ends and tabs become blanks, and all else that is not printable ASCII becomes '?'. */
extern void pgr_text_make_ascii(char *text);

#endif /* PGR_TEXT_H */
