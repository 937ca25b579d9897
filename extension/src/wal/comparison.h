/*
 * wal/comparison.h
 *		Whether this server has all the WAL of another one.
 */
#ifndef PGR_COMPARISON_H
#define PGR_COMPARISON_H

#define PGR_WAL_SUMMARY_SIZE 512
#define PGR_WAL_WORDS_SIZE PGR_WAL_SUMMARY_SIZE

/*
 * For the assistant: both read up to 80 MB, and never raise an error.
 *
 * The end of the WAL here in one line of printable text, which another server
 * compares.  False: "words" say why there is none, as what follows a name.
 */
extern bool pgr_wal_sum_up(bool keeps_data, char *words, size_t size);

/*
 * Whether all that was summed up is here; otherwise "words" say what is not.  For a summary that ends in "commits":
 * whether there is no commit here after its end.
 */
extern bool pgr_wal_has_all(const char *summary, char *words, size_t size);
extern bool pgr_wal_asks_for_commits(const char *summary);

#endif /* PGR_COMPARISON_H */
