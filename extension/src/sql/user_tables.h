/*
 * sql/user_tables.h
 *		Whether somebody has made a table on this server, in whichever database.
 */
#ifndef PGR_USER_TABLES_H
#define PGR_USER_TABLES_H

/* Also true where that cannot be told, and of a dropped table until the next checkpoint. */
extern bool pgr_user_tables_exist(void);

#endif /* PGR_USER_TABLES_H */
