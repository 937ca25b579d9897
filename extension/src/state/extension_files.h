/*
 * state/extension_files.h
 *		Whether this server has the files of an extension, and of which release.
 */
#ifndef PGR_EXTENSION_FILES_H
#define PGR_EXTENSION_FILES_H

/* A result that names a missing file instead of a version begins with this. */
#define PGR_MISSING "no "

/*
 * The version that CREATE EXTENSION would install now, palloc'd; or what is
 * missing of the control file and of these libraries, which commas separate.
 */
extern char *pgr_extension_files(const char *name, const char *libraries);

#endif /* PGR_EXTENSION_FILES_H */
