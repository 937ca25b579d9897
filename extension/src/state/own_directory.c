/*
 * state/own_directory.c
 *		The state directory's note of the data directory that it belongs to.
 *
 * The identity file is bound to its directory's inode, because a copy may be older than what the node has
 * acknowledged (rule A9).  But a copy is the node's data, moved, if it has the control file of the last clean stop and
 * the node has not run since.  Every release raises the start number before it votes or receives WAL.
 *
 * A copy that is put back into the same directory has the right inode.  So the data has a generation, a number that
 * rises whenever an operator starts or stops the server, first in the data directory and then in the note.
 */
#include "postgres.h"

#include <sys/stat.h>

#include "access/xlog_internal.h"
#include "miscadmin.h"
#include "postmaster/postmaster.h"

#include "base/control_file.h"
#include "base/files.h"
#include "base/text.h"
#include "settings/settings.h"
#include "state/identity.h"
#include "state/own_directory.h"
#include "state/state_directory.h"

#define HEAD "pg_replica data directory 1\n"
#define NOT_STOPPED "no"
#define GENERATION_FILE "pg_replica.generation"

typedef struct Note
{
	char node[PGR_NAME_SIZE];
	int port;
	unsigned long long inode;
	unsigned int identity; /* checksum of the identity's content; 0: none */
	char stop[64];		   /* start number and checksum of the control file, or NOT_STOPPED */
	char path[MAXPGPATH];
	unsigned long long system; /* the system identifier */
	long long generation;
} Note;

static char *
read_state_file(const char *name)
{
	return pgr_file_read(pgr_sprintf("%s/%s", pgr_state_dir, name), 2 * MAXPGPATH, NULL);
}

/* 0 if the data has none yet, -1 if it cannot be read. */
static long long
read_generation(void)
{
	char *text = pgr_file_read(GENERATION_FILE, 32, NULL);
	long long generation = text != NULL ? atoll(text) : errno == ENOENT ? 0 : -1;

	free(text);
	return generation;
}

/* Release 1.3.0 neither writes nor reads what follows the path. */
static bool
read_note(Note *note)
{
	char *text = read_state_file(PGR_STORE_DATA_DIRECTORY);
	bool found;

	*note = (Note){0};
	found = text != NULL && sscanf(text,
								   HEAD "node %63s port %d inode %llu identity %x stopped %63s path %1023[^\n] "
										"system %llu generation %lld",
								   note->node, &note->port, &note->inode, &note->identity, note->stop, note->path,
								   &note->system, &note->generation) >= 6;
	free(text);
	return found;
}

static Note
describe_present(bool has_stopped)
{
	Note note = {.port = PostPortNumber, .stop = NOT_STOPPED, .generation = read_generation()};
	uint8 identity[PGR_IDENTITY_MAX];
	size_t length = pgr_identity_read_unbound(identity, sizeof(identity));
	char *start = has_stopped ? read_state_file(PGR_STORE_START_NUMBER) : NULL;
	ControlFileData control;
	bool has_control = pgr_control_read(XLOG_CONTROL_FILE, &control);
	struct stat status;

	strlcpy(note.node, pgr_node_name, sizeof(note.node));
	strlcpy(note.path, DataDir, sizeof(note.path));
	note.inode = stat(".", &status) == 0 ? status.st_ino : 0;
	note.identity = length > 0 ? pgr_text_checksum((char *) identity, length) : 0;
	note.system = has_control ? control.system_identifier : 0;
	if (start != NULL && has_control && (control.state == DB_SHUTDOWNED || control.state == DB_SHUTDOWNED_IN_RECOVERY))
		snprintf(note.stop, sizeof(note.stop), "%lld/%08x", atoll(start), control.crc);
	free(start);
	return note;
}

static bool
has_identity(void)
{
	uint8 identity[PGR_IDENTITY_MAX];

	return pgr_identity_read(identity, sizeof(identity)) > 0;
}

static bool
is_this_directory(const char *path)
{
	struct stat here, there;

	return stat(".", &here) == 0 && stat(path, &there) == 0 && here.st_dev == there.st_dev &&
		   here.st_ino == there.st_ino;
}

bool
pgr_own_directory_is_copy(void)
{
	Note note;

	return pgr_identity_is_foreign() && read_note(&note) && note.identity != 0;
}

/* A directory that is started on the node's port while the node is stopped is meant to take its place. */
static bool
is_in_use(const Note *note, bool has_job)
{
	/* A rewind or clone puts PG_VERSION aside for a while. */
	return (has_job || pgr_file_exists(pgr_sprintf("%s/PG_VERSION", note->path))) &&
		   (note->port != PostPortNumber || pgr_file_exists(pgr_sprintf("%s/postmaster.pid", note->path)));
}

PgrNotedPlace
pgr_own_directory_gather(PgrDataFacts *facts)
{
	static Note note;
	Note present = describe_present(true);
	bool found = read_note(&note);
	/* Data without a generation and with another identity may be a clone that an older release has made since the note.
	 */
	bool is_comparable = found && strcmp(present.node, note.node) == 0 && present.system == note.system &&
						 (present.generation > 0 || (present.generation == 0 && present.identity == note.identity));

	facts->identity = pgr_identity_state();
	facts->was_member = pgr_file_exists(pgr_sprintf("%s/instance", pgr_state_dir));
	facts->has_job = pgr_file_exists(pgr_sprintf("%s/" PGR_STORE_WORK, pgr_state_dir));
	facts->same_path = found && is_this_directory(note.path);
	facts->noted_path_in_use = found && !facts->same_path && is_in_use(&note, facts->has_job);
	facts->same_identity = found && note.identity != 0 && note.identity == present.identity;
	facts->same_inode = found && note.inode == present.inode;
	facts->same_stop = found && strcmp(note.stop, NOT_STOPPED) != 0 && strcmp(note.stop, present.stop) == 0;
	facts->earlier_generation = is_comparable && present.generation < note.generation;
	facts->present_generation = is_comparable && !facts->earlier_generation;
	return (PgrNotedPlace){note.node, note.path};
}

static void
write_generation(long long generation)
{
	char text[32];

	(void) pgr_file_write(GENERATION_FILE, text, snprintf(text, sizeof(text), "%lld\n", generation));
}

void
pgr_own_directory_next_generation(void)
{
	long long generation = read_generation();

	if (generation >= 0 && has_identity())
		write_generation(generation + 1);
}

static void
write_note(bool has_stopped)
{
	Note note = describe_present(has_stopped);
	char *before = read_state_file(PGR_STORE_DATA_DIRECTORY);
	char text[2 * MAXPGPATH];
	char problem[512];
	int length =
		snprintf(text, sizeof(text),
				 HEAD "node %s\nport %d\ninode %llu\nidentity %08x\nstopped %s\npath %s\n"
					  "system %llu\ngeneration %lld\n",
				 note.node, note.port, note.inode, note.identity, note.stop, note.path, note.system, note.generation);

	if (before == NULL || strcmp(before, text) != 0)
		(void) pgr_state_directory_replace(PGR_STORE_DATA_DIRECTORY, text, length, problem, sizeof(problem));
	free(before);
}

/*
 * Other data becomes the node's when a rewind or clone begins, or when the node worker gives it an identity.  It
 * continues the count of generations, so that copies of the former data are still known to be older.
 */
void
pgr_own_directory_note(bool has_stopped)
{
	bool has_job = pgr_file_exists(pgr_sprintf("%s/" PGR_STORE_WORK, pgr_state_dir));
	Note former;

	if (!has_job && !has_identity())
		return;
	if ((has_job || IsUnderPostmaster) && read_note(&former) && read_generation() < former.generation)
		write_generation(former.generation + 1);
	write_note(has_stopped);
}
