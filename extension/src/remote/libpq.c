/*
 * remote/libpq.c
 *		Finds the functions of libpq in this process.
 */
#include "postgres.h"

#include <dlfcn.h>

#include "remote/libpq.h"

PgrLibpq pgr_libpq;

bool
pgr_libpq_find(void)
{
	static const struct
	{
		void *at;
		const char *name;
	} functions[] = {{&pgr_libpq.parse, "PQconninfoParse"},
					 {&pgr_libpq.defaults, "PQconndefaults"},
					 {&pgr_libpq.free_options, "PQconninfoFree"},
					 {&pgr_libpq.start, "PQconnectStart"},
					 {&pgr_libpq.poll, "PQconnectPoll"},
					 {&pgr_libpq.status, "PQstatus"},
					 {&pgr_libpq.parameter, "PQparameterStatus"},
					 {&pgr_libpq.socket, "PQsocket"},
					 {&pgr_libpq.ssl, "PQsslStruct"},
					 {&pgr_libpq.error, "PQerrorMessage"},
					 {&pgr_libpq.set_verbosity, "PQsetErrorVerbosity"},
					 {&pgr_libpq.set_notice_processor, "PQsetNoticeProcessor"},
					 {&pgr_libpq.finish, "PQfinish"},
					 {&pgr_libpq.send, "PQsendQuery"},
					 {&pgr_libpq.consume, "PQconsumeInput"},
					 {&pgr_libpq.is_busy, "PQisBusy"},
					 {&pgr_libpq.result, "PQgetResult"},
					 {&pgr_libpq.result_status, "PQresultStatus"},
					 {&pgr_libpq.result_field, "PQresultErrorField"},
					 {&pgr_libpq.rows, "PQntuples"},
					 {&pgr_libpq.columns, "PQnfields"},
					 {&pgr_libpq.value, "PQgetvalue"},
					 {&pgr_libpq.host, "PQhost"},
					 {&pgr_libpq.address, "PQhostaddr"},
					 {&pgr_libpq.port, "PQport"},
					 {&pgr_libpq.clear, "PQclear"}};

	/* "clear" is the last. */
	for (size_t i = 0; pgr_libpq.clear == NULL && i < lengthof(functions); i++)
	{
		void *function = dlsym(RTLD_DEFAULT, functions[i].name);

		if (function == NULL)
			return false;
		memcpy(functions[i].at, &function, sizeof(function));
	}
	return true;
}
