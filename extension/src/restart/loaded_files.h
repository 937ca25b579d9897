/*
 * restart/loaded_files.h
 *		The program and libraries that this server has loaded, and needs to start again.
 */
#ifndef PGR_LOADED_FILES_H
#define PGR_LOADED_FILES_H

/* In any process: whether one of them is gone from disk, and its path. */
extern bool pgr_loaded_file_is_gone(char *path, size_t size);

#endif /* PGR_LOADED_FILES_H */
