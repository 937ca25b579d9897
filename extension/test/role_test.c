/*
 * role_test.c
 *		The last pg_replica.role_change_command that ran to its end was told the role that the server has.
 *
 * A plain program: it has role_command.c inside, and plays the fence of a primary and the shell.  See run.sh
 * beside it.
 */
#include "../src/assistant/commands/role_command.c"

#include "check.h"

#define CHECK(condition) CHECK_OR_SAY(condition, "%s", "")

static bool fence_is_open = true;
static bool drains = false;
static bool command_ends = false;
static char completed[16];

/* Stand-ins for the rest of the host and for the server. */
PgrAssistantShared *pgr_assistant = &(PgrAssistantShared){0};
long pgr_assistant_pause_ms;
bool pgr_announce_handover = true;
char *pgr_role_change_command = "true";
bool proc_exit_inprogress = false;
char *pgr_node_name = "n1";
MemoryContext CurrentMemoryContext;

bool
pgr_shell_begin(PgrShell *shell, const char *text, bool as_client)
{
	*shell = (PgrShell){.pid = 1};
	return true;
}
void
pgr_shell_kill(PgrShell *shell)
{
	shell->killed = shell->killed || shell->pid != 0;
}
bool
pgr_shell_has_ended(PgrShell *shell, int *status)
{
	if (shell->pid == 0 || !(shell->killed || command_ends))
		return false;
	if (!shell->killed)
		strlcpy(completed, getenv("PGREPLICA_ROLE"), sizeof(completed));
	*status = shell->killed ? SIGKILL : 0;
	shell->pid = 0;
	return true;
}
void
pgr_shell_failure(int status, char *out, size_t size)
{
	abort();
}
bool
pgr_fence_is_open(void)
{
	return fence_is_open;
}
bool
pgr_drain_is_set(void)
{
	return drains;
}
bool
RecoveryInProgress(void)
{
	return false;
}
TimeLineID
GetWALInsertionTimeLine(void)
{
	return 1;
}
bool
pgr_table_find(const char *name, PgrTable *table)
{
	return false;
}
void
pgr_fence_reason(char *out, size_t size)
{
	out[0] = '\0';
}
void
before_shmem_exit(pg_on_exit_callback function, Datum argument)
{
}
MemoryContext
AllocSetContextCreateInternal(MemoryContext parent, const char *name, Size least, Size first, Size most)
{
	return NULL;
}
void
MemoryContextDelete(MemoryContext context)
{
}

/* A command begins, and the state changes for one turn of the assistant while it runs.  Then commands may end. */
static void
change_for_one_turn(bool *state)
{
	command_ends = false;
	pgr_role_tend();
	*state = !*state;
	pgr_role_tend();
	CHECK(command.shell.killed);
	*state = !*state;
	command_ends = true;
	pgr_role_tend();
	pgr_role_tend();
	CHECK(command.shell.pid == 0);
}

int
main(void)
{
	/* A handover is announced and given up. */
	change_for_one_turn(&drains);
	CHECK(strcmp(completed, "primary") == 0);

	/* The lease is renewed late during a handover. */
	drains = true;
	change_for_one_turn(&fence_is_open);
	CHECK(strcmp(completed, "handover") == 0);
	CHECK(pgr_role_lets_drain());
	return verdict("role_test");
}
