/*
 * restart/reload_aside.h
 *		What a reload would change, found out in a process that is given up.
 */
#ifndef PGR_RELOAD_ASIDE_H
#define PGR_RELOAD_ASIDE_H

/* What can be changed by a reload, as it was before one. */
typedef struct PgrBefore
{
	int n;
	struct
	{
		const char *name;
		char *value;
	} * settings;
} PgrBefore;

/* In a process that is given up afterwards: reloads the files, and logs nothing. */
extern void pgr_reload_aside(PgrBefore *before);

/* Then: calls "changed" with the former value of each setting that is another one now. */
extern void pgr_reload_changes(const PgrBefore *before, void (*changed)(const char *name, const char *former));

/* In _PG_init: a reload changes what the last restart has kept on the command line, if it can. */
extern void pgr_kept_settings_follow_reloads(void);

/*
 * In the postmaster, once all libraries are loaded: pg_settings tells which settings
 * wait for a restart, as after a reload, which this server has not had yet.
 */
extern void pgr_reload_note_pending(void);

#endif /* PGR_RELOAD_ASIDE_H */
