/*
 * settings/auto_conf.h
 *		postgresql.auto.conf, written as ALTER SYSTEM writes it.
 *
 * ALTER SYSTEM is for sessions, and refuses settings that the server does not
 * know yet.  This file is read last, and wins over all others.
 */
#ifndef PGR_AUTO_CONF_H
#define PGR_AUTO_CONF_H

#include "utils/guc.h"

typedef struct PgrNewSetting
{
	const char *name;
	const char *value; /* NULL: no line */
} PgrNewSetting;

/* The caller holds AutoFileLock from reading to writing.  Both raise errors. */
extern ConfigVariable *pgr_auto_conf_read(void);

/* Writes "present", with these settings in place of those of the same name, or behind the others. */
extern void pgr_auto_conf_write(const ConfigVariable *present, const PgrNewSetting *settings, int n);

/* What that would write, palloc'd. */
extern char *pgr_auto_conf_text(const ConfigVariable *present, const PgrNewSetting *settings, int n);

/* Takes the lock, reads and writes. */
extern void pgr_auto_conf_change(const PgrNewSetting *settings, int n);

/* The value of the last line with this name, or NULL. */
extern char *pgr_conf_value(const ConfigVariable *lines, const char *name);

/* All lines of all configuration files, as a reload reads them.  An entry without a name stands for an error. */
extern ConfigVariable *pgr_conf_files_read(void);

/*
 * Replaces a configuration file atomically and durably.  Keeps a symbolic link to it, and its mode without the bits
 * "withdrawn".  False, with errno set: it cannot be written.
 */
extern bool pgr_conf_file_replace(const char *file, const char *text, mode_t withdrawn);

#endif /* PGR_AUTO_CONF_H */
