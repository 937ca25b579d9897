/*
 * http/json.c
 *		Texts, moments and published tables as JSON.
 */
#include "postgres.h"

#include <time.h>

#include "mb/pg_wchar.h"

#include "http/json.h"

/* Bytes that are no UTF-8 are taken for Latin 1: the answer has to be UTF-8 whatever a server's messages are in. */
void
pgr_json_text(StringInfo out, const char *text)
{
	appendStringInfoChar(out, '"');
	for (int length; *text != '\0'; text += length)
	{
		unsigned char byte = (unsigned char) *text;

		length = byte < 0x80 ? 1 : pg_encoding_verifymbchar(PG_UTF8, text, (int) strlen(text));
		if (length > 1)
			appendBinaryStringInfo(out, text, length);
		else if (byte == '"' || byte == '\\')
			appendStringInfo(out, "\\%c", byte);
		else if (byte < ' ' || byte > '~')
			appendStringInfo(out, "\\u%04x", byte);
		else
			appendStringInfoChar(out, byte);
		length = Max(length, 1);
	}
	appendStringInfoChar(out, '"');
}

void
pgr_json_moment(StringInfo out, int64 millis)
{
	time_t seconds = (time_t) (millis / 1000);
	struct tm moment;
	char text[64] = "";

	if (gmtime_r(&seconds, &moment) != NULL)
		(void) strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", &moment);
	appendStringInfo(out, "\"%s.%03dZ\"", text, (int) (millis % 1000));
}

/* As JSON writes it: not 007, not 1.0.0. */
static bool
is_number(const char *value)
{
	size_t whole = strspn(value, "0123456789");
	const char *rest = value + whole;

	if (whole == 0 || (whole > 1 && value[0] == '0'))
		return false;
	return *rest == '\0' || (*rest == '.' && rest[1] != '\0' && strspn(rest + 1, "0123456789") == strlen(rest + 1));
}

static void
put_value(StringInfo out, const char *column, const char *value)
{
	if (value[0] == '\0')
		appendStringInfoString(out, "null");
	else if (strcmp(column, "at") == 0)
		pgr_json_moment(out, strtoll(value, NULL, 10));
	else if (is_number(value) || strcmp(value, "true") == 0 || strcmp(value, "false") == 0)
		appendStringInfoString(out, value);
	else
		pgr_json_text(out, value);
}

void
pgr_json_row(StringInfo out, const PgrTable *table, int row)
{
	appendStringInfoChar(out, '{');
	for (int i = 0; i < table->n_columns; i++)
	{
		if (i > 0)
			appendStringInfoString(out, ", ");
		pgr_json_text(out, table->columns[i]);
		appendStringInfoString(out, ": ");
		put_value(out, table->columns[i], table->rows[row][i]);
	}
	appendStringInfoChar(out, '}');
}

void
pgr_json_table(StringInfo out, const PgrTable *table)
{
	appendStringInfoChar(out, '[');
	for (int row = 0; row < table->n_rows; row++)
	{
		appendStringInfoString(out, row > 0 ? ",\n " : "");
		pgr_json_row(out, table, row);
	}
	appendStringInfoChar(out, ']');
}
