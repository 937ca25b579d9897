/*
 * host.c
 *		What the tried files ask of the rest of the host and of the server.
 */
#include "host.h"
#include "silence.h"

#include "node/border.h"
#include "settings/settings.h"
#include "utils/resowner.h"

ResourceOwner CurrentResourceOwner = NULL;

ResourceOwner
ResourceOwnerCreate(ResourceOwner parent, const char *name)
{
	return NULL;
}

PgrConfig pgr_config = {
	.configured = true,
	.valid = true,
	.n_nodes = 3,
	.nodes = {{"n1", "127.0.0.1", 5431, 6431}, {"n2", "127.0.0.1", 5432, 6432}, {"n3", "127.0.0.1", 5433, 6433}},
	.self = 0};
int pgr_election_timeout = 1000;
int pgr_priority = 100;
int pgr_crash_restart_grace = 5000;
int pgr_last_primary_wait = 300000;
int pgr_sync_mode = 0;
int pgr_sync_standbys = 0;
bool pgr_witness = false;
bool pgr_allow_collation_mismatch = false;

const char *
pgr_sync_wanted(void)
{
	return "";
}

const char *
pgr_collation_versions(void)
{
	return "libc 2.36, icu 153.120";
}

void (*host_files)(PgrStateFileVisit visit, void *argument) = NULL;

int64
pgr_settings_max_lag_bytes(void)
{
	return -1;
}

bool
pgr_state_directory_each(PgrStateFileVisit visit, void *argument, char *problem, size_t size)
{
	if (host_files != NULL)
		host_files(visit, argument);
	return true;
}

bool
pgr_is_node_name(const char *name)
{
	return name[0] >= 'a' && name[0] <= 'z';
}

bool
pgr_nodes_is_host(const char *host)
{
	return host[0] != '\0';
}

int
pgr_node_count(void)
{
	return pgr_config.n_nodes;
}

void
pgr_nodes_refresh(void)
{
}

void *
pgr_shared_lasting_part(size_t size)
{
	return calloc(1, size);
}
