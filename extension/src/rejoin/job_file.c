/*
 * rejoin/job_file.c
 *		The work job: what is to be done before the server may start, and
 *		how far it has come.
 */
#include "postgres.h"

#include "base/text.h"
#include "rejoin/work.h"
#include "settings/settings.h"
#include "state/state_directory.h"

#define FORMAT 1
#define JOB_FILE_SIZE (4096 + 2 * PGR_IDENTITY_MAX)

/* The rest of the line that begins with "name ", or false.  The first line of the file has no value. */
static bool
line_value(const char *text, const char *name, char *out, size_t size)
{
	char begin[32];
	int length = snprintf(begin, sizeof(begin), "\n%s ", name);
	const char *line = strstr(text, begin);

	if (line == NULL || strcspn(line + length, "\n") >= size)
		return false;
	strlcpy(out, line + length, strcspn(line + length, "\n") + 1);
	return true;
}

/* A file of release 1.0.0 lacks this line. */
static bool
parse_fork(const char *text, PgrJob *job)
{
	char line[64];
	unsigned int timeline, high, low;

	if (!line_value(text, "fork", line, sizeof(line)))
		return true;
	if (sscanf(line, "%u %X/%X", &timeline, &high, &low) != 3)
		return false;
	job->timeline = timeline;
	job->fork = ((uint64) high << 32) | low;
	return true;
}

static bool
parse(const char *text, PgrJob *job)
{
	char work[16], step[16], failures[16], method[16];
	char identity[2 * PGR_IDENTITY_MAX + 1];
	int length;

	memset(job, 0, sizeof(*job));
	if (pgr_text_format_of(text, "work") != FORMAT || strstr(text, "\nend\n") == NULL ||
		!line_value(text, "node", job->node, sizeof(job->node)) ||
		!line_value(text, "source", job->source, sizeof(job->source)) ||
		!line_value(text, "work", work, sizeof(work)) || !line_value(text, "step", step, sizeof(step)) ||
		!line_value(text, "failures", failures, sizeof(failures)))
		return false;
	job->work = atoi(work);
	job->step = atoi(step);
	job->failures = atoi(failures);
	(void) line_value(text, "why", job->why, sizeof(job->why));
	/* Files of earlier releases lack the next two lines. */
	(void) line_value(text, "standby", job->standby, sizeof(job->standby));
	if (line_value(text, "method", method, sizeof(method)))
		job->method = atoi(method);
	if (line_value(text, "identity", identity, sizeof(identity)))
	{
		length = pgr_text_from_hex(identity, strlen(identity), job->identity, sizeof(job->identity));
		if (length < 0)
			return false;
		job->identity_length = length;
	}
	return parse_fork(text, job) && (job->work == PGR_WORK_REWIND || job->work == PGR_WORK_CLONE) &&
		   job->step <= PGR_STEP_REWINDING;
}

bool
pgr_job_file_read(PgrJob *job, bool *found, char *problem, size_t size)
{
	int32 length;
	bool missing;
	char *text = (char *) pgr_state_directory_read(PGR_STORE_WORK, &length, &missing, problem, size);
	bool good;

	*found = text != NULL;
	if (text == NULL)
		return missing;
	good = length < JOB_FILE_SIZE && parse(text, job);
	if (pgr_text_format_of(text, "work") > FORMAT)
		snprintf(problem, size,
				 "the file \"%s/%s\" has format %d, this release of pg_replica reads %d: a newer release wrote it; "
				 "install that release again",
				 pgr_state_dir, PGR_STORE_WORK, pgr_text_format_of(text, "work"), FORMAT);
	else if (!good)
		snprintf(problem, size, "the file \"%s/%s\" is damaged", pgr_state_dir, PGR_STORE_WORK);
	free(text);
	return good;
}

bool
pgr_job_file_write(const PgrJob *job, char *problem, size_t size)
{
	char text[JOB_FILE_SIZE];
	char identity[2 * PGR_IDENTITY_MAX + 1];
	char why[PGR_WHY_SIZE];
	char fork[64] = "";
	char method[32] = "";
	char standby[PGR_NAME_SIZE + 16] = "";
	int length;

	strlcpy(why, job->why, sizeof(why));
	for (char *at = why; *at != '\0'; at++)
		if (*at == '\n' || *at == '\r')
			*at = ' ';
	(void) pgr_text_to_hex(job->identity, job->identity_length, identity);
	if (!XLogRecPtrIsInvalid(job->fork))
		snprintf(fork, sizeof(fork), "fork %u %X/%X\n", job->timeline, LSN_FORMAT_ARGS(job->fork));
	if (job->standby[0] != '\0')
		snprintf(standby, sizeof(standby), "standby %s\n", job->standby);
	if (job->method != PGR_METHOD_BESIDE)
		snprintf(method, sizeof(method), "method %d\n", job->method);
	length = snprintf(text, sizeof(text),
					  "pg_replica work %d\nnode %s\nwork %d\nstep %d\nsource %s\nfailures %u\n"
					  "identity %s\nwhy %s\n%s%s%send\n",
					  FORMAT, job->node, job->work, job->step, job->source, job->failures, identity, why, fork, standby,
					  method);
	return pgr_state_directory_replace(PGR_STORE_WORK, text, length, problem, size);
}

void
pgr_job_file_step(PgrJob *job, PgrStep step)
{
	char problem[512];

	job->step = step;
	if (!pgr_job_file_write(job, problem, sizeof(problem)))
		ereport(FATAL, (errmsg("pg_replica cannot go on with its work: %s", problem)));
}
