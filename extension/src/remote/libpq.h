/*
 * remote/libpq.h
 *		The functions of libpq.
 *
 * The server's own libpqwalreceiver brings libpq into the process, so nothing has to be linked or installed for it.
 * The types and values here are those of libpq-fe.h, which never change within libpq.so.5.
 */
#ifndef PGR_LIBPQ_H
#define PGR_LIBPQ_H

enum
{
	PGR_CONNECTION_IS_BAD = 1,
	PGR_POLLING_FAILED = 0,
	PGR_POLLING_READING = 1,
	PGR_POLLING_WRITING = 2,
	PGR_POLLING_OK = 3,
	PGR_RESULT_COMMAND_OK = 1,
	PGR_RESULT_TUPLES_OK = 2,
	PGR_ERRORS_VERBOSE = 2
};

/* PQconninfoOption. */
typedef struct PgrLibpqOption
{
	char *keyword;
	char *variable;
	char *compiled;
	char *value;
	char *label;
	char *display; /* "*": a password */
	int size;
} PgrLibpqOption;

typedef struct PgrLibpq
{
	PgrLibpqOption *(*parse)(const char *conninfo, char **error);
	PgrLibpqOption *(*defaults)(void);
	void (*free_options)(PgrLibpqOption *options);
	void *(*start)(const char *conninfo);
	int (*poll)(void *connection);
	int (*status)(const void *connection);
	const char *(*parameter)(const void *connection, const char *name);
	int (*socket)(const void *connection);
	void *(*ssl)(void *connection, const char *library);
	char *(*error)(const void *connection);
	int (*set_verbosity)(void *connection, int verbosity);
	void *(*set_notice_processor)(void *connection, void (*)(void *, const char *), void *argument);
	void (*finish)(void *connection);
	int (*send)(void *connection, const char *query);
	int (*consume)(void *connection);
	int (*is_busy)(void *connection);
	void *(*result)(void *connection);
	int (*result_status)(const void *result);
	char *(*result_field)(const void *result, int code);
	int (*rows)(const void *result);
	int (*columns)(const void *result);
	char *(*value)(const void *result, int row, int column);
	char *(*host)(const void *connection);
	char *(*address)(const void *connection);
	char *(*port)(const void *connection);
	void (*clear)(void *result);
} PgrLibpq;

/* Filled by pgr_libpq_find(). */
extern PgrLibpq pgr_libpq;

/* False if libpq is not in this process. */
extern bool pgr_libpq_find(void);

#endif /* PGR_LIBPQ_H */
