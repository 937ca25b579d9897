/*
 * assistant/settings/own_settings.c
 *		Tells the other nodes those settings of this server in which they should agree.
 *
 * The assistant has them as the configuration gives them; a session may have
 * its own.
 */
#include "postgres.h"
#include "base/compat.h"

#include "libpq/libpq.h"
#include "postmaster/postmaster.h"

#include "assistant/assistant.h"
#include "assistant/settings/own_settings.h"
#include "settings/compared.h"
#include "state/facts.h"
#include "state/published_tables.h"

void
pgr_settings_tell(void)
{
	StringInfoData facts;

	initStringInfo(&facts);
	for (int i = 0; i < pgr_n_compared; i++)
	{
		struct config_generic *setting = pgr_find_setting(pgr_compared[i].setting);
		char *value = pgr_compared_value(&pgr_compared[i]);

		/* A reload changes log_connections only for new sessions.  This process is to have their value. */
		if (setting != NULL && setting->context == PGC_SU_BACKEND)
			setting->context = PGC_SIGHUP;
		if (value != NULL)
			pgr_fact_add(&facts, pgr_compared[i].setting, value);
	}
	pgr_facts_publish(PGR_PUBLISHED_SETTINGS, &facts);
	/* For check(), and for the session probe, which reads no configuration file. */
	pg_atomic_write_u32(&pgr_assistant->reloads_passphrase,
						EnableSSL && ssl_passphrase_command_supports_reload && ssl_passphrase_command[0] != '\0');
}
