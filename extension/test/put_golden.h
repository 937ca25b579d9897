/*
 * put_golden.h
 *		Puts a golden where the host will read it.  A test that includes this links base/files.c.
 */
#ifndef PGR_PUT_GOLDEN_H
#define PGR_PUT_GOLDEN_H

#include "base/files.h"
#include "check.h"
#include "golden.h"

/* Replaces a file that this version has just written by its golden. */
static void
put_golden(const char *path)
{
	char golden[4096];
	size_t length = 0;
	char *written = pgr_file_read(path, sizeof(golden), &length);

	CHECK_OR_SAY(written != NULL, ": %s", path);
	length = golden_kept(basename(path), written, length, golden, sizeof(golden));
	CHECK_OR_SAY(pgr_file_write(path, golden, length), ": %s", path);
	free(written);
}

#endif /* PGR_PUT_GOLDEN_H */
