/*
 * state/facts.h
 *		The facts that this server tells the others, so that the nodes can be compared.
 *
 * Lines of a name, a tab and a value.  Any node may ask for them, as the setting
 * pg_replica.facts.
 */
#ifndef PGR_FACTS_H
#define PGR_FACTS_H

#include "lib/stringinfo.h"

/* How a node asks another one for its facts. */
#define PGR_FACTS_QUERY "SELECT pg_catalog.current_setting('pg_replica.facts', true)"

/*
 * Begins the name of a fact about an extension.  The published fact lists its libraries; the fact for
 * other nodes gives the version of its files.
 */
#define PGR_FACT_EXTENSION "extension "

/* Begins the name of a fact about a node that was taken out with remove_node(), for join(). */
#define PGR_FACT_REMOVED "removed "

/* Begins the name of a fact about each node of the cluster, for join(). */
#define PGR_FACT_NODE "node "

extern void pgr_fact_add(StringInfo to, const char *name, const char *value);

/* Palloc'd; NULL: there is no such line. */
extern char *pgr_fact_find(const char *facts, const char *name);

/* One of PGR_PUBLISHED_SETTINGS and those after it; the text is palloc'd, and empty if there is none. */
extern void pgr_facts_publish(int page, const StringInfoData *facts);
extern char *pgr_facts_published(int page);

/* All of this server. */
extern char *pgr_facts_here(void);

/* Whether the replication user has logged in, and is the current user too. */
extern bool pgr_facts_may_be_shown(void);

/* In _PG_init. */
extern void pgr_facts_init(void);

#endif /* PGR_FACTS_H */
