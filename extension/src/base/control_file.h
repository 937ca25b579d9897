/*
 * base/control_file.h
 *		pg_control, read as a file: of another directory, or while there is no
 *		server.
 */
#ifndef PGR_CONTROL_FILE_H
#define PGR_CONTROL_FILE_H

#include "catalog/pg_control.h"

/* False if it cannot be read. */
extern bool pgr_control_read(const char *path, ControlFileData *out);

#endif /* PGR_CONTROL_FILE_H */
