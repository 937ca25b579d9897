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

extern void pgr_assistant_tend_wal_questions(void);

#endif /* PGR_WAL_QUESTIONS_H */
