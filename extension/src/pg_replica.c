/*
 * pg_replica.c
 *		Where the server loads the extension, and in which order its parts
 *		begin.
 */
#include "postgres.h"

#include "base/compat.h"

#include "fmgr.h"
#include "miscadmin.h"
#include "storage/ipc.h"

#include "assistant/assistant.h"
#include "assistant/probes/log_probe.h"
#include "assistant/probes/login_trial.h"
#include "assistant/slots/logical_slots.h"
#include "assistant/slots/wal_room.h"
#include "base/command_line.h"
#include "base/process.h"
#include "before_start.h"
#include "check/configuration.h"
#include "fence/fence.h"
#include "fence/sync_readers.h"
#include "http/http.h"
#include "node/promote.h"
#include "node/worker.h"
#include "peers/addresses.h"
#include "peers/auth.h"
#include "remote/other_cluster.h"
#include "receiver/dropped_database.h"
#include "receiver/failover_slots.h"
#include "receiver/gate.h"
#include "receiver/hold.h"
#include "receiver/incomplete_record.h"
#include "receiver/recovery_target.h"
#include "receiver/replay.h"
#include "receiver/stuck_replay.h"
#include "rejoin/order.h"
#include "rejoin/work.h"
#include "restart/restart.h"
#include "restart/trial.h"
#include "runtime/core.h"
#include "settings/certificate.h"
#include "sender/outsiders.h"
#include "settings/settings.h"
#include "shared_settings/own_files.h"
#include "shared_settings/shared_settings.h"
#include "sql/statement_hints.h"
#include "sql/unlogged.h"
#include "start_data.h"
#include "state/facts.h"
#include "state/findings.h"
#include "state/former_limits.h"
#include "state/mailbox.h"
#include "state/node_table.h"
#include "state/published_tables.h"
#include "state/shutdown_record.h"
#include "state/wake.h"
#include "wal/standby_signal.h"
#include "wal/timeline_history.h"
#include "warm/warm.h"

PG_MODULE_MAGIC;

extern PGDLLEXPORT void _PG_init(void);

static shmem_startup_hook_type previous_shmem_startup = NULL;

/*
 * "postgres -C name" takes the lock on the data directory and runs
 * _PG_init like a real start, but only prints a setting: one that follows
 * from the others, such as shared_memory_size_in_huge_pages.
 */
static bool
only_prints_a_setting(void)
{
	int count;
	char **words = pgr_command_line_strings("/proc/self/cmdline", 0, &count);
	PgrOptions options = {0};
	const char *value;
	char letter;

	if (words == NULL || count == 0)
		return false;
	options.words = words + 1;
	while ((letter = pgr_command_line_next_option(&options, &value)) != 0)
		if (letter == 'C')
			return true;
	return false;
}

/*
 * Runs at a start and after each crash, while the postmaster has no child.
 * A promotion that was asked for before a crash must not happen after it.
 */
static void
shmem_startup(void)
{
	if (previous_shmem_startup != NULL)
		previous_shmem_startup();
	if (IsUnderPostmaster)
		return;
	pgr_fence_reset();
	pgr_sync_reset();
	pgr_outsiders_init();
	pgr_promotion_withdraw();
	(void) pgr_history_remove_placeholders();
	on_shmem_exit(pgr_before_start_recovery, 0);
}

/* The argument is the timeline on which replay has just run out of shared memory, or 0. */
static void
force_settings(TimeLineID limit_reached_on)
{
	PgrNeed needs[PGR_NEEDS];
	int n_needs = pgr_settings_needed(needs) ? PGR_NEEDS : 0;

	if (limit_reached_on != 0 && n_needs > 0)
		pgr_former_limits_restore(needs, limit_reached_on);
	pgr_settings_force(needs, n_needs);
}

/*
 * In the postmaster, before shared memory and any other process exist.
 *
 * pg_upgrade and single-user mode (which pg_rewind runs) find the settings
 * defined and can be no standby, "postgres -C" finds what a start makes of them.
 */
void
_PG_init(void)
{
	/* The image's init scripts run before their server is a node, which may preload the library all the same. */
	if (strcmp(session_preload_libraries_string, "pg_replica") == 0)
		pgr_unlogged_init();
	/* LOAD, or the SQL functions: they find no shared memory and say so */
	if (!process_shared_preload_libraries_in_progress)
		return;

	pgr_shared_settings_init();
	pgr_settings_define();
	if (!IsPostmasterEnvironment || IsBinaryUpgrade)
		pgr_standby_signal_lift();
	if (!IsPostmasterEnvironment)
		pgr_single_user_begin();
	if (IsUnderPostmaster || !IsPostmasterEnvironment || IsBinaryUpgrade)
		return;

	pgr_trial_begin();
	pgr_start_data_look();
	pgr_configuration_load();
	if (!pgr_config.configured)
		return;
	if (only_prints_a_setting())
	{
		force_settings(0);
		return;
	}

	pgr_addresses_init();

	/* The workers of a copy would use the node's state directory, ports and commands. */
	pgr_process_wants_no_workers = pgr_config.original != NULL;
	pgr_collation_look();
	pgr_restart_init();
	pgr_order_init();
	force_settings(pg_atomic_read_u32(&pgr_restart->limit_reached_on));

	pgr_gate_init();
	pgr_wal_receiver_wrap();
	pgr_incomplete_record_init();
	pgr_replay_init();
	pgr_hold_init();
	pgr_dropped_database_init();
	pgr_stuck_replay_init();
	pgr_former_limits_init();
	pgr_shutdown_record_init();
	pgr_recovery_target_init();
	pgr_fence_init();
	pgr_unlogged_init(); /* hooks run in reverse order, and this one takes a lock that the fence must allow first */
	pgr_fence_statements_init();
	pgr_statement_hints_init();
	pgr_admission_init();

	pgr_findings_init();
	pgr_wake_init();
	pgr_mailbox_init();
	pgr_published_init();
	pgr_facts_init();
	pgr_own_files_init();
	pgr_worker_init();
	pgr_auth_init();
	pgr_other_init();
	pgr_nodes_init();
	pgr_assistant_init();
	pgr_logical_slots_init();
	pgr_login_trial_init();
	pgr_log_init();
	pgr_wal_room_init();
	pgr_sync_init();
	pgr_failover_slots_init();
	pgr_http_init();
	pgr_warm_init();
	pgr_core_prepare();

	previous_shmem_startup = shmem_startup_hook;
	shmem_startup_hook = shmem_startup;

	/* may fork, take long, and re-execute the server */
	pgr_before_start_run();
	pgr_certificate_use(pgr_state_dir);
	/* The former limits get one attempt: they may not fit into memory any more. */
	pg_atomic_write_u32(&pgr_restart->limit_reached_on, 0);
}
