/*
 * state/facts.h
 *		What this server tells the others of itself, so that they can be compared.
 *
 * Lines of a name, a tab and a value.  Any node may ask for them, as the setting
 * pg_replica.facts.
 */
#ifndef PGR_FACTS_H
#define PGR_FACTS_H

#include "lib/stringinfo.h"

/*
 * Begins the name of a fact about an extension.  What is published has the
 * libraries that it needs; what is told says of which version its files are.
 */
#define PGR_FACT_EXTENSION "extension "

/* Begins the name of a fact about a node that was taken out with remove_node(), for join(). */
#define PGR_FACT_REMOVED "removed "

extern void pgr_fact_add(StringInfo to, const char *name, const char *value);

/* Palloc'd; NULL: there is no such line. */
extern char *pgr_fact_find(const char *facts, const char *name);

/* One of PGR_PUBLISHED_SETTINGS and those after it; the text is palloc'd, and empty if there is none. */
extern void pgr_facts_publish(int page, const StringInfoData *facts);
extern char *pgr_facts_published(int page);

/* All of this server. */
extern char *pgr_facts_here(void);

/* In _PG_init. */
extern void pgr_facts_init(void);

#endif /* PGR_FACTS_H */
