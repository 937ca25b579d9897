/*
 * assistant/login_trial.c
 *		Logs in to another node as its standby would, in a child of the assistant.
 */
#include "postgres.h"

#include "assistant/assistant.h"
#include "base/process.h"
#include "base/text.h"
#include "remote/conninfo.h"
#include "remote/query.h"
#include "state/node_table.h"

/* A standby that streams admits this name, also with pg_replica.allow_other_replication off. */
#define APPLICATION "pg_replica_clone"

/* The request that the child inherits. */
static uint64 request = 0;
static char node[PGR_NAME_SIZE];
static bool port_only;

bool
pgr_login_trial_is_due(PgrChild *child)
{
	bool due;

	SpinLockAcquire(&pgr_assistant->mutex);
	/* A new request does not wait for the pause between two forks. */
	if (request != pgr_assistant->login.asked)
		child->forked_ms = 0;
	request = pgr_assistant->login.asked;
	due = request != pgr_assistant->login.answered;
	strlcpy(node, pgr_assistant->login_node, sizeof(node));
	port_only = pgr_assistant->login_port_only;
	SpinLockRelease(&pgr_assistant->mutex);
	return due;
}

/* A switchover must not wait for a trial of another node that does not answer. */
static bool
login_is_replaced(void)
{
	return request != *(volatile uint64 *) &pgr_assistant->login.asked;
}

void
pgr_login_trial_run(void)
{
	char conninfo[PGR_CONNINFO_SIZE];
	PgrQuery query = {.is_over = login_is_replaced, .problem = "has a connection string that is too long"};
	bool accepted;

	pgr_conninfo_forget_environment();
	accepted = pgr_conninfo(conninfo, sizeof(conninfo), pgr_node_number(node), NULL, APPLICATION) &&
			   strlcat(conninfo, " dbname=replication replication=true", sizeof(conninfo)) < sizeof(conninfo) &&
			   pgr_query_connect(&query, conninfo);
	pgr_query_close(&query);
	if (port_only && query.outcome != PGR_OUTCOME_NO_ANSWER)
		accepted = true;
	pgr_text_make_ascii(query.problem);
	/* 55000 comes from fence/admission.c after the authentication, and will not come from a primary. */
	pgr_assistant_answer(&pgr_assistant->login, request, accepted || strcmp(query.sqlstate, "55000") == 0,
						 query.problem);
	_exit(0);
}
