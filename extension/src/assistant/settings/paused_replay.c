/*
 * assistant/settings/paused_replay.c
 *		Replay that its primary's settings have stopped.
 */
#include "postgres.h"
#include "base/compat.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "utils/guc.h"

#include "assistant/assistant.h"
#include "assistant/settings/paused_replay.h"
#include "restart/restart.h"
#include "settings/settings.h"

/* The setting of which this server has too little for its data, or NULL. */
static const char *
find_need(PgrNeed *need)
{
	PgrNeed needs[PGR_NEEDS];

	if (!pgr_settings_needed(needs))
		return NULL;
	for (int i = 0; i < PGR_NEEDS; i++)
	{
		const char *value = GetConfigOption(needs[i].setting, false, false);

		*need = needs[i];
		if (atoi(value) < need->least)
			return value;
	}
	return NULL;
}

/*
 * A standby with less room than its primary pauses, until somebody restarts it
 * with more.  It cannot be promoted meanwhile, nor follow another primary.  Every
 * start gives it what its data needs by then (settings/settings.c), and the core
 * decides when it is this node's turn (Attempt.java).
 */
void
pgr_replay_resume(void)
{
	PgrAssistantShared *shared = pgr_assistant;
	PgrNeed need;
	const char *value = NULL;
	char why[sizeof(shared->replay_needs)] = "";

	if (RecoveryInProgress() && GetRecoveryPauseState() == RECOVERY_PAUSED && !pgr_restart_is_under_way())
		value = find_need(&need);
	if (value != NULL)
		snprintf(why, sizeof(why), "its primary has %s = %d, and with %s here replay has stopped", need.setting,
				 need.least, value);
	SpinLockAcquire(&shared->mutex);
	strlcpy(shared->replay_needs, why, sizeof(why));
	SpinLockRelease(&shared->mutex);
}
