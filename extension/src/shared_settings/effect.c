/*
 * shared_settings/effect.c
 *		Looks at the server after the shared settings were applied, for the answer of set() and for check().
 */
#include "postgres.h"

#include <signal.h>

#include "access/xlog.h"
#include "miscadmin.h"

#include "base/own_session.h"
#include "restart/restart.h"
#include "settings/auto_conf.h"
#include "settings/hba_file.h"
#include "shared_settings/effect.h"
#include "state/facts.h"
#include "state/findings.h"
#include "state/published_tables.h"

/* The answer for a change that was made, and does not have its full effect. */
#define NEEDS_ATTENTION "needs attention"

#define NOT_ARCHIVING "no WAL is archived until you set archive_mode = on and call pg_replica.restart()"
#define EDIT_UNDONE "shared rules were changed in pg_hba.conf, and pg_replica has undone that change"

#define INVALID_LINE                                                                \
	"SELECT 'the server keeps its former rules, because line ' || min(line_number)" \
	" || ' is invalid; see pg_hba_file_rules' FROM pg_hba_file_rules WHERE type IS NULL"

/* NULL: the name is not shared.  Empty: it is, and the files have its value. */
static char *
refusal_of(const char *name)
{
	return pgr_fact_find(pgr_facts_published(PGR_PUBLISHED_SHARED), name);
}

static bool
lacks_archive_mode(const char *name)
{
	bool archives = strcmp(name, "archive_command") == 0 || strcmp(name, "archive_library") == 0;
	char *value = archives && refusal_of(name) != NULL ? pgr_conf_value(pgr_auto_conf_read(), name) : NULL;

	return value != NULL && value[0] != '\0' && !XLogArchivingActive();
}

static bool
has_set_archive_mode(void)
{
	char *value = pgr_conf_value(pgr_auto_conf_read(), "archive_mode");

	return value != NULL && (strcmp(value, "on") == 0 || strcmp(value, "always") == 0);
}

static void
answer_for_rules(bool is_shared, const char **answer)
{
	char *text = pgr_hba_read();
	const char *obstacle = pgr_session_value(INVALID_LINE, NULL);

	/* Without a row, a block is left only if it names another table. */
	if (!is_shared && *pgr_hba_block(text) != '\0')
	{
		answer[0] = "refused";
		answer[1] = "its rules were shared before the extension was created again; set '' to remove them";
		return;
	}
	pgr_finding_set(PGR_FINDING_EDIT, "");
	/* Another program may have given the file its present text, without a reload. */
	(void) kill(PostmasterPid, SIGHUP);
	if (obstacle == NULL)
		obstacle = pgr_hba_obstacle(text);
	answer[0] = obstacle != NULL ? NEEDS_ATTENTION : "in effect";
	if (obstacle != NULL)
		answer[1] = obstacle;
	else if (pgr_hba_rejects_after_block(text))
		answer[1] =
			"the shared rules come before this node's own \"reject\" rules; move those above them if they must win";
}

void
pgr_effect_answer(const char *name, const char **answer)
{
	char *refusal = refusal_of(name);

	if (refusal != NULL && refusal[0] != '\0')
	{
		answer[0] = "refused";
		answer[1] = refusal;
	}
	else if (strcmp(name, HBA) == 0)
		answer_for_rules(refusal != NULL, answer);
	else if (refusal == NULL && pgr_conf_value(pgr_auto_conf_read(), name) != NULL)
	{
		answer[0] = NEEDS_ATTENTION;
		answer[1] = "postgresql.auto.conf keeps a value from ALTER SYSTEM, or one that was shared before the extension "
					"was created again; to remove it, share a value and then NULL";
	}
	else if (lacks_archive_mode(name) && !has_set_archive_mode())
	{
		answer[0] = NEEDS_ATTENTION;
		answer[1] = NOT_ARCHIVING;
	}
	else
	{
		/* Reading the view marks the settings that need a restart, in this process. */
		(void) pgr_session_value("SELECT count(*) FROM pg_file_settings", NULL);
		answer[0] = pgr_next_start_state_of(name);
	}
}

void
pgr_effect_publish(void)
{
	char *text = pgr_hba_read();
	const char *obstacle;

	/* Where a tool has removed the marks, revoking the last rules changes no file, and so was not recorded. */
	if (refusal_of(HBA) == NULL && *pgr_hba_block(text) == '\0')
		(void) pgr_hba_record_block(text);
	obstacle = pgr_hba_obstacle(text);
	if (obstacle == NULL)
		obstacle = lacks_archive_mode("archive_command") || lacks_archive_mode("archive_library") ? NOT_ARCHIVING : "";
	pgr_finding_set(PGR_FINDING_EFFECT, obstacle);
}

void
pgr_effect_warn_of_undone_edit(void)
{
	pgr_finding_set(PGR_FINDING_EDIT, EDIT_UNDONE);
	ereport(WARNING, (errmsg(EDIT_UNDONE), errhint("Change them with pg_replica.set() on the primary."),
					  errhidestmt(true), errhidecontext(true)));
}
