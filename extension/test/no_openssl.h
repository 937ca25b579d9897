/*
 * no_openssl.h
 *		Included before each source of a test, it stands for a server that was built without OpenSSL.
 */
#include "postgres.h"

#undef USE_OPENSSL
#define WITHOUT_OPENSSL
