/*
 * assistant/wal/wal_questions.h
 *		The core's questions about this server's WAL.
 */
#ifndef PGR_WAL_QUESTIONS_H
#define PGR_WAL_QUESTIONS_H

#include "assistant/assistant.h"

/* For the node worker; neither waits. */
extern void pgr_assistant_compare_wal(int64 question_id, const char *summary);
extern bool pgr_assistant_wal_answer(PgrWalQuestion *out);

/* A failover may wait for a question about commits.  The others are for a server that joins. */
extern void pgr_wal_questions_tend_commits(void);
extern void pgr_wal_questions_tend_summaries(void);

#endif /* PGR_WAL_QUESTIONS_H */
