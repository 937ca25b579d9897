/*
 * volume IMAGE FILE: a block device like a cloud volume, with a bounded queue and a limited rate.
 *
 * It shows IMAGE at the empty FILE through FUSE, puts a loop device of its own over that, and prints the device's name.
 * Each line of input sets the limits: bytes and requests a second.  Requests are served in order, and a flush costs
 * nothing.  After the end of its input it removes the device, as soon as nobody uses that any more.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <linux/loop.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define MOST_BYTES (1 << 20)
#define UNLIMITED 1e12
/* Time that was not used can be spent in a burst. */
#define BURST_SECONDS 0.1
/* Other programs take the first free loop device, and would inherit the settings of its queue. */
#define FIRST_DEVICE 1000

static _Atomic double bytes_per_second = UNLIMITED, requests_per_second = UNLIMITED;
static int image, fuse;
static union
{
	struct fuse_in_header head;
	char bytes[MOST_BYTES + 8192];
} request;

static void
require(bool holds, const char *what)
{
	if (holds)
		return;
	perror(what);
	exit(1);
}

static void
reply(int error, void *body, size_t size)
{
	struct fuse_out_header head = {sizeof(head) + size, -error, request.head.unique};

	(void) !writev(fuse, (struct iovec[]){{&head, sizeof(head)}, {body, size}}, 2);
}

static void
await_turn(double bytes)
{
	static double free_at;
	struct timespec time;
	double now, by_size = bytes / bytes_per_second, by_count = 1 / requests_per_second;

	clock_gettime(CLOCK_MONOTONIC, &time);
	now = time.tv_sec + time.tv_nsec / 1e9;
	if (free_at < now - BURST_SECONDS)
		free_at = now - BURST_SECONDS;
	free_at += by_size > by_count ? by_size : by_count;
	if (free_at > now + 0.002)
		usleep((free_at - now) * 1e6);
}

static void
answer(void)
{
	static char data[MOST_BYTES];
	/* A read begins with the same fields. */
	struct fuse_write_in *io = (void *) (&request.head + 1);
	struct fuse_init_out init = {7, 31, .flags = FUSE_BIG_WRITES | FUSE_MAX_PAGES, .max_write = MOST_BYTES,
								 .max_pages = MOST_BYTES / 4096};
	struct fuse_attr_out attributes = {86400, .attr = {.ino = 1, .mode = 0100600, .nlink = 1}};
	ssize_t done;

	switch (request.head.opcode)
	{
		case FUSE_INIT:
			reply(0, &init, sizeof(init));
			break;
		case FUSE_GETATTR:
			attributes.attr.size = lseek(image, 0, SEEK_END);
			reply(0, &attributes, sizeof(attributes));
			break;
		case FUSE_OPEN:
			reply(0, &(struct fuse_open_out){.open_flags = FOPEN_DIRECT_IO}, sizeof(struct fuse_open_out));
			break;
		case FUSE_READ:
			await_turn(io->size);
			done = pread(image, data, io->size, io->offset);
			reply(done < 0 ? EIO : 0, data, done < 0 ? 0 : done);
			break;
		case FUSE_WRITE:
			await_turn(io->size);
			done = pwrite(image, io + 1, io->size, io->offset);
			reply(done < 0 ? EIO : 0, &(struct fuse_write_out){done}, done < 0 ? 0 : sizeof(struct fuse_write_out));
			break;
		case FUSE_FORGET:
			break;
		default:
			reply(ENOSYS, NULL, 0);
	}
}

static void *
serve(void *unused)
{
	/* The kernel must not make this thread wait for the very pages that it is to write. */
	(void) prctl(PR_SET_IO_FLUSHER, 1, 0, 0, 0);
	for (;;)
		if (read(fuse, &request, sizeof(request)) > 0)
			answer();
		else if (errno == ENODEV)
			return NULL;
}

static void
set_queue(int number, const char *setting, const char *value)
{
	char path[80];
	FILE *file;

	snprintf(path, sizeof(path), "/sys/block/loop%d/queue/%s", number, setting);
	file = fopen(path, "w");
	require(file != NULL && fputs(value, file) >= 0 && fclose(file) == 0, path);
}

int
main(int argc, char **argv)
{
	struct loop_config config = {.info.lo_flags = LO_FLAGS_AUTOCLEAR};
	int control = open("/dev/loop-control", O_RDWR), number = FIRST_DEVICE, device, file;
	double bytes, requests;
	char text[80];
	pthread_t server;

	/* Ctrl-C must not take the device away under its file system. */
	(void) setsid();
	require(argc == 3 && control >= 0, "/dev/loop-control");
	require((image = open(argv[1], O_RDWR)) >= 0, argv[1]);
	require((fuse = open("/dev/fuse", O_RDWR)) >= 0, "/dev/fuse");
	snprintf(text, sizeof(text), "fd=%d,rootmode=100000,user_id=0,group_id=0", fuse);
	require(mount("volume", argv[2], "fuse", 0, text) == 0, argv[2]);
	require(pthread_create(&server, NULL, serve, NULL) == 0, "thread");
	config.fd = file = open(argv[2], O_RDWR);
	/* To remove the file also unmounts it in mount namespaces that were made meanwhile. */
	require(umount2(argv[2], MNT_DETACH) == 0 && unlink(argv[2]) == 0 && file >= 0, argv[2]);

	while (ioctl(control, LOOP_CTL_ADD, number) < 0)
	{
		require(errno == EEXIST, "a new loop device");
		number++;
	}
	snprintf(text, sizeof(text), "/dev/loop%d", number);
	require((device = open(text, O_RDWR)) >= 0 && ioctl(device, LOOP_CONFIGURE, &config) == 0, text);
	close(file);
	set_queue(number, "max_sectors_kb", "256");
	set_queue(number, "nr_requests", "64");
	set_queue(number, "write_cache", "write through");
	puts(text);
	fflush(stdout);

	while (scanf("%lf %lf", &bytes, &requests) == 2)
	{
		bytes_per_second = bytes;
		requests_per_second = requests;
	}
	bytes_per_second = requests_per_second = UNLIMITED;
	close(device);
	pthread_join(server, NULL);
	while (ioctl(control, LOOP_CTL_REMOVE, number) < 0 && errno == EBUSY)
		usleep(10000);
	return 0;
}
