/*
 * assistant/probes/login_trial.c
 *		Logs in to another node as its standby would, in a child of the urgent assistant.
 *
 * The core asks for that before a switchover and now and then, and as the first half of a trial of the next start.
 */
#include "postgres.h"

#include "access/xlog.h"

#include "assistant/assistant.h"
#include "assistant/probes/login_trial.h"
#include "base/process.h"
#include "base/text.h"
#include "remote/conninfo.h"
#include "remote/query.h"
#include "restart/next_login.h"
#include "restart/restart.h"
#include "state/node_table.h"
#include "state/shared_memory.h"

/* A standby that streams admits this name, also with pg_replica.allow_other_replication off. */
#define APPLICATION "pg_replica_clone"

#define MAY_STREAM "SELECT 1 FROM pg_catalog.pg_roles WHERE rolname = session_user AND (rolreplication OR rolsuper)"

/* Under the assistant's mutex. */
static struct
{
	PgrTaskCell login;
	char primary[PGR_NAME_SIZE];
} *start = NULL;

/* The request that the child inherits. */
static uint64 request = 0;
static uint64 start_request = 0;
static char node[PGR_NAME_SIZE];
static bool port_only;
static bool after_restart;
static bool is_for_start;
static bool is_primary;

void
pgr_login_trial_init(void)
{
	start = pgr_shared_part(sizeof(*start));
}

void
pgr_login_trial_before_start(const char *primary)
{
	SpinLockAcquire(&pgr_assistant->mutex);
	strlcpy(start->primary, primary, sizeof(start->primary));
	start->login.asked++;
	SpinLockRelease(&pgr_assistant->mutex);
	pgr_assistant_wake();
}

bool
pgr_login_trial_is_due(PgrChild *child)
{
	PgrTaskCell of_start;
	bool due;

	is_primary = !RecoveryInProgress();
	SpinLockAcquire(&pgr_assistant->mutex);
	of_start = start->login;
	/* A new request does not wait for the pause between two forks. */
	if (request != pgr_assistant->login.asked || start_request != of_start.asked)
		child->forked_ms = 0;
	request = pgr_assistant->login.asked;
	start_request = of_start.asked;
	due = request != pgr_assistant->login.answered;
	is_for_start = !due && of_start.asked != of_start.answered;
	strlcpy(node, due ? pgr_assistant->login_node : start->primary, sizeof(node));
	port_only = pgr_assistant->login_port_only;
	after_restart = pgr_assistant->login_after_restart;
	SpinLockRelease(&pgr_assistant->mutex);
	return due || is_for_start;
}

void
pgr_login_trial_pass_on(void)
{
	PgrTaskCell of_start;

	SpinLockAcquire(&pgr_assistant->mutex);
	of_start = start->login;
	start->login.collected = start->login.answered;
	SpinLockRelease(&pgr_assistant->mutex);
	if (of_start.collected != of_start.answered)
		pgr_next_start_answer(of_start.ok ? "" : of_start.detail);
}

/* A switchover must not wait for a trial of another node that does not answer. */
static bool
login_is_replaced(void)
{
	return request != *(volatile uint64 *) &pgr_assistant->login.asked;
}

static bool
at_once(void)
{
	return true;
}

/* Returns the words that go before a problem if the settings differ from those in force. */
static const char *
use_next_settings(void)
{
	static PgrNextLogin next;

	if (!pgr_next_login_read(&next))
		return "";
	pgr_next_login_swap(&next);
	return "with the new conninfo_options, passfile or replication_user";
}

static bool
log_in(PgrQuery *query)
{
	char conninfo[PGR_CONNINFO_SIZE];
	bool accepted = pgr_conninfo(conninfo, sizeof(conninfo), pgr_node_number(node), NULL, APPLICATION) &&
					strlcat(conninfo, " dbname=replication replication=true", sizeof(conninfo)) < sizeof(conninfo) &&
					pgr_query_connect(query, conninfo);

	pgr_query_close(query);
	pgr_text_make_ascii(query->problem);
	/* 55000 comes from fence/admission.c after the authentication, and will not come from a primary. */
	return accepted || strcmp(query->sqlstate, "55000") == 0;
}

static void
take_role(char *const *values, void *may_stream)
{
	*(bool *) may_stream = true;
}

/* A server whose WAL senders are all in use refuses before it looks at the password.  A session shows the rest. */
static bool
may_stream_later(PgrQuery *query)
{
	char conninfo[PGR_CONNINFO_SIZE];
	bool may_stream = false;
	bool passed = pgr_conninfo(conninfo, sizeof(conninfo), pgr_node_number(node), PGR_DATABASE, APPLICATION) &&
				  pgr_query_connect(query, conninfo) && pgr_query_ask(query, MAY_STREAM, take_role, &may_stream);

	pgr_query_close(query);
	pgr_text_make_ascii(query->problem);
	if (passed && !may_stream)
		return pgr_fail(query->problem, sizeof(query->problem), "has a replication user that lacks REPLICATION");
	return passed;
}

/*
 * A standby must get into the primary again; its restart frees a WAL sender if all are in use.  The next primary may
 * admit this one only after its own restart, so a primary only lets libpq examine the options here.
 */
static void
log_in_for_start(PgrQuery *query)
{
	const char *how = use_next_settings();
	bool passed;

	if (is_primary)
		query->is_over = at_once;
	passed = pgr_witness || log_in(query) || (strcmp(query->sqlstate, "53300") == 0 && may_stream_later(query)) ||
			 (is_primary && query->outcome != PGR_OUTCOME_UNKNOWN);
	if (passed || !login_is_replaced())
		pgr_assistant_answer(&start->login, start_request, passed,
							 pgr_sprintf("it could not stream again%s%s: %s %s", how[0] != '\0' ? " " : "", how,
										 is_primary ? "the next primary" : node, query->problem));
}

/* A primary restarts before it follows another node.  But a failed health check must not wait for a mended file. */
static void
log_in_for_handover(PgrQuery *query)
{
	bool restarts = is_primary && after_restart && pg_atomic_read_u64(&pgr_assistant->health_failing_ms) == 0;
	const char *how = restarts ? use_next_settings() : "";
	bool passed = log_in(query) || (port_only && query->outcome != PGR_OUTCOME_NO_ANSWER);

	pgr_assistant_answer(&pgr_assistant->login, request, passed,
						 how[0] != '\0' ? pgr_sprintf("is asked %s, and %s", how, query->problem) : query->problem);
}

void
pgr_login_trial_run(void)
{
	PgrQuery query = {.is_over = login_is_replaced, .problem = "has a connection string that is too long"};

	pgr_conninfo_forget_environment();
	if (is_for_start)
		log_in_for_start(&query);
	else
		log_in_for_handover(&query);
	_exit(0);
}
