/*
 * assistant/settings/refused_files.h
 *		Configuration files that have a mistake with which a reload changes nothing.
 */
#ifndef PGR_REFUSED_FILES_H
#define PGR_REFUSED_FILES_H

extern void pgr_refused_files_begin(void);
extern void pgr_refused_files_look(void);
extern void pgr_refused_files_tend(void);

#endif /* PGR_REFUSED_FILES_H */
