/*
 * restart/next_login.c
 *		The settings with which this server will log in to the others after its next start.
 */
#include "postgres.h"
#include "base/compat.h"

#include "restart/next_login.h"
#include "settings/auto_conf.h"
#include "settings/settings.h"

static const struct
{
	const char *name;
	char **in_force;
} settings[] = {{"pg_replica.conninfo_options", &pgr_conninfo_options},
				{"pg_replica.replication_user", &pgr_replication_user},
				{"pg_replica.passfile", &pgr_passfile}};

StaticAssertDecl(lengthof(settings) == lengthof(((PgrNextLogin *) NULL)->values), "a value for each setting");

/* The command line wins over the files.  Files with a mistake say nothing: the trial of the start reports them. */
bool
pgr_next_login_read(PgrNextLogin *next)
{
	const ConfigVariable *lines = pgr_conf_files_read();
	bool readable = true;
	bool differs = false;

	for (const ConfigVariable *line = lines; line != NULL; line = line->next)
		readable = readable && line->name != NULL;
	for (int i = 0; i < lengthof(settings); i++)
	{
		struct config_generic *setting = pgr_find_setting(settings[i].name);
		const char *value = *settings[i].in_force;

		if (readable && setting->source <= PGC_S_FILE && (value = pgr_conf_value(lines, settings[i].name)) == NULL)
			value = PgrSettingAs(string, setting)->boot_val;
		next->values[i] = pstrdup(value);
		differs = differs || strcmp(value, *settings[i].in_force) != 0;
	}
	return differs;
}

void
pgr_next_login_swap(PgrNextLogin *next)
{
	for (int i = 0; i < lengthof(settings); i++)
	{
		char *value = *settings[i].in_force;

		*settings[i].in_force = next->values[i];
		next->values[i] = value;
	}
}
