/*
 * restart/settings_for_restart.h
 *		A restart that no operator asked for goes on with the settings that the
 *		server has, whatever the files say for its next start.
 */
#ifndef PGR_SETTINGS_H
#define PGR_SETTINGS_H

#define PGR_SETTINGS_ERROR_SIZE 256

/* Settings that one restart can keep. */
#define PGR_KEPT_MAX 256

/*
 * In the postmaster, before it re-executes itself: "name=value" of each setting
 * that the files would change, and NULL behind the last.
 */
extern const char *const *pgr_settings_for_restart(void);

/* In _PG_init, before anything is forced: what the files and the command line say. */
extern void pgr_settings_note_planned(void);

/* Whether a start that an operator asks for would change this setting, as the last reload has found it. */
struct config_generic;
extern bool pgr_waits_for_restart(const struct config_generic *setting);

/* Whether this argument names the file with which a restart replaces an unreadable one. */
extern bool pgr_settings_is_ours(const char *argument);

/*
 * In the assistant, after a reload: from the moment that the usual file can be
 * read again, it is.
 */
extern void pgr_settings_reloaded(void);

/*
 * The usual file, and what is wrong with it, or "" since it was mended; false
 * if the server was started with it.
 */
extern bool pgr_settings_replaced(char *file, size_t file_size, char *error, size_t error_size);

#endif /* PGR_SETTINGS_H */
