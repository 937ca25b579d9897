/*
 * start_data.c
 *		Gathers the facts about the data at a start, and carries out the verdict of state/data_verdict.c.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "utils/memutils.h"

#include "base/files.h"
#include "check/subjects.h"
#include "rejoin/work.h"
#include "settings/auto_conf.h"
#include "settings/settings.h"
#include "start_data.h"
#include "state/own_directory.h"
#include "state/restored.h"
#include "wal/minimal_level.h"
#include "wal/standby_signal.h"

#define NODE_NAME "pg_replica.node_name"
#define STATE_DIR "pg_replica.state_dir"

/* The facts about a backup are kept from the first look, because pg_replica then overrides the recovery settings. */
static PgrDataFacts facts;
static bool is_renamed = false;

void
pgr_start_data_look(void)
{
	PgrNotedPlace noted = pgr_own_directory_gather(&facts);
	PgrDataVerdict verdict;

	facts.has_foreign_label = pgr_file_exists(BACKUP_LABEL_FILE) && !pgr_label_is_accepted(BACKUP_LABEL_FILE);
	pgr_restored_gather(&facts);
	verdict = pgr_data_verdict(&facts);
	pgr_config.restored = verdict.recovers;
	if (verdict.is_beside_node && (pgr_node_name[0] != '\0' || pgr_nodes[0] != '\0'))
		pgr_config.original = MemoryContextStrdup(TopMemoryContext, noted.path);
	is_renamed = verdict.takes_noted_name && strcmp(noted.node, pgr_node_name) != 0;
	if (is_renamed)
		SetConfigOption(NODE_NAME, noted.node, PGC_POSTMASTER, PGC_S_FILE);
}

/*
 * Such a server has written on a timeline of the cluster.  Nothing in its WAL tells that from what a former primary or
 * a standby has, so the cluster would rewind it, or let it follow with other data (P7, P8).
 */
static void
refuse_data_written_alone(void)
{
	ereport(FATAL,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("this server has run as a primary without pg_replica, and may have writes that its cluster lacks"),
			 errdetail("It was started without file \"%s\". Its data was not changed now.", STANDBY_SIGNAL_FILE),
			 errhint("To look at the data or to keep it, start the server without pg_replica again. To discard it, "
					 "put the data directory aside, run initdb, copy the *.conf files of the old data directory to "
					 "the new one, and start the server; it is cloned.")));
}

static void
bind_moved_data(void)
{
	uint8 identity[PGR_IDENTITY_MAX];
	char error[512];

	if (!pgr_identity_write(identity, pgr_identity_read_unbound(identity, sizeof(identity)), error, sizeof(error)))
		ereport(FATAL, (errmsg("pg_replica cannot go on with data that was moved: %s", error)));
	ereport(LOG, (errmsg("pg_replica goes on with this node's data, which was moved after a clean stop")));
}

bool
pgr_start_data_settle(bool by_operator)
{
	PgrDataVerdict verdict;

	/* The name may have changed, and the lock's last holder may have finished its work.  A copy beside a node stays
	 * one. */
	(void) pgr_own_directory_gather(&facts);
	facts.noted_path_in_use = pgr_config.original != NULL;
	facts.wal_was_reset = pgr_minimal_level_is_set();
	facts.ran_alone = by_operator && pgr_standby_signal_was_evaded();
	verdict = pgr_data_verdict(&facts);

	if (verdict.kind == PGR_DATA_WRITTEN_ALONE)
		refuse_data_written_alone();
	/* The first start after an installation by hand.  The other ways have looked already, and set no such line. */
	if (verdict.kind == PGR_DATA_NOBODYS && !facts.has_job && !facts.has_foreign_label &&
		!pgr_file_exists(STANDBY_SIGNAL_FILE) && pgr_conf_value(pgr_conf_files_read(), STATE_DIR) != NULL &&
		pgr_conf_value(pgr_auto_conf_read(), STATE_DIR) == NULL)
		pgr_check_refuse_unlogged();
	if (is_renamed)
		pgr_auto_conf_write(pgr_auto_conf_read(), &(PgrNewSetting){NODE_NAME, pgr_node_name}, 1);
	if (verdict.cancels_job)
		pgr_restored_drop_job();
	if (verdict.loses_identity && !pgr_identity_mark_copy(verdict.kind == PGR_DATA_STANDBY_COPY))
		ereport(FATAL, (errcode_for_file_access(), errmsg("could not write file \"%s\": %m", PGR_IDENTITY_FILE)));
	if (verdict.kind == PGR_DATA_MOVED)
		bind_moved_data();
	if (verdict.kind == PGR_DATA_RESET)
		pgr_identity_mark_reset();
	if (verdict.recovers)
		pgr_restored_prepare(verdict.kind == PGR_DATA_NEW_RESTORE);
	else
		pgr_restored_forget();
	if ((verdict.kind == PGR_DATA_COPY || (verdict.kind == PGR_DATA_STANDBY_COPY && !facts.has_foreign_label)) &&
		!verdict.recovers && !verdict.is_beside_node && pgr_own_directory_is_copy())
		ereport(LOG, (errmsg("pg_replica found a copy of this node's data, which may be older than the node's own"),
					  errdetail("It was not copied after the node's last clean stop, so it is left as it is%s.",
								verdict.kind == PGR_DATA_COPY ? "" : " unless a primary has all its WAL"),
					  errhint("pg_replica.reinit() replaces it by a clone. If all nodes have such data, call "
							  "pg_replica.adopt() where it is newest.")));
	return verdict.is_as_stopped;
}
