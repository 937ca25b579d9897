/*
 * restart/systemd.c
 *		Tells systemd that a start takes longer.
 */
#include "postgres.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/clock.h"
#include "restart/restart.h"

#define EXTEND_MS 20000

void
pgr_systemd_extend_timeout(void)
{
	static int64 told_ms = 0;
	const char *path = getenv("NOTIFY_SOCKET");
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	static const char text[] =
		"EXTEND_TIMEOUT_USEC=120000000\nSTATUS=pg_replica: not open yet, the server log says why";
	int fd;

	if (path == NULL || strlen(path) >= sizeof(address.sun_path) || strlen(path) < 2 ||
		pgr_now_ms() - told_ms < EXTEND_MS)
		return;
	told_ms = pgr_now_ms();
	memcpy(address.sun_path, path, strlen(path));
	if (address.sun_path[0] == '@')
		address.sun_path[0] = '\0';
	fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return;
	(void) sendto(fd, text, sizeof(text) - 1, MSG_NOSIGNAL | MSG_DONTWAIT, (struct sockaddr *) &address,
				  offsetof(struct sockaddr_un, sun_path) + strlen(path));
	close(fd);
}
