/*
 * base/text.c
 *		Text in files and settings.
 */
#include "postgres.h"

#include "port/pg_crc32c.h"
#include "utils/varlena.h"

#include "base/text.h"

#define LONGEST_LINE 300

bool
pgr_text_first_of(const char *list, char *out, size_t size)
{
	char *copy = pstrdup(list != NULL ? list : "");
	List *all = NIL;
	bool found = SplitDirectoriesString(copy, ',', &all) && all != NIL && strlcpy(out, linitial(all), size) < size;

	list_free_deep(all);
	pfree(copy);
	return found;
}

int
pgr_text_format_of(const char *text, const char *what)
{
	char begin[64];
	int length = snprintf(begin, sizeof(begin), "pg_replica %s ", what);
	char *end;
	long format;

	if (strncmp(text, begin, length) != 0)
		return 0;
	format = strtol(text + length, &end, 10);
	return *end == '\n' && format > 0 && format < PG_INT32_MAX ? (int) format : 0;
}

int
pgr_text_to_hex(const uint8 *in, size_t length, char *out)
{
	out[0] = '\0';
	for (size_t i = 0; i < length; i++)
		snprintf(out + 2 * i, 3, "%02x", in[i]);
	return 2 * length;
}

int
pgr_text_from_hex(const char *in, size_t length, uint8 *out, size_t capacity)
{
	if (length % 2 != 0 || length / 2 > capacity)
		return -1;
	for (size_t i = 0; i < length; i++)
	{
		char c = in[i];
		int value = c >= '0' && c <= '9' ? c - '0' : c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;

		if (value < 0)
			return -1;
		out[i / 2] = (i % 2 == 0) ? value << 4 : out[i / 2] | value;
	}
	return length / 2;
}

char *
pgr_text_in_lines(char *text)
{
	if (strlen(text) > LONGEST_LINE)
		for (char *at = text; (at = strstr(at, "; ")) != NULL; at++)
			at[1] = '\n';
	return text;
}

uint32
pgr_text_checksum(const char *text, size_t length)
{
	pg_crc32c crc;

	INIT_CRC32C(crc);
	COMP_CRC32C(crc, text, length);
	FIN_CRC32C(crc);
	return crc;
}

void
pgr_text_make_ascii(char *text)
{
	for (; *text != '\0'; text++)
		if (*text < ' ' || *text > '~')
			*text = *text == '\n' || *text == '\t' ? ' ' : '?';
}
