/*
 * remote/service_file.h
 *		Keeps passwords out of the arguments of pg_basebackup and pg_rewind.
 */
#ifndef PGR_SERVICE_FILE_H
#define PGR_SERVICE_FILE_H

/*
 * Before a program is started with these words, of which the last is NULL: replaces a connection string that has a
 * password.  Returns NULL, or why the program must not be started.  In both cases pgr_service_file_end() follows.
 */
extern const char *pgr_service_file_begin(char **words);
extern void pgr_service_file_end(void);

#endif /* PGR_SERVICE_FILE_H */
