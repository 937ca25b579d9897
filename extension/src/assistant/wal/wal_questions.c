/*
 * assistant/wal/wal_questions.c
 *		Answers the core's questions about this server's WAL, and compares it with another server's.
 */
#include "postgres.h"
#include "base/compat.h"

#include "miscadmin.h"
#include "storage/latch.h"

#include "assistant/assistant.h"
#include "assistant/wal/wal_questions.h"
#include "state/consent.h"
#include "state/wake.h"
#include "wal/comparison.h"

void
pgr_assistant_compare_wal(int64 question_id, const char *summary)
{
	PgrWalQuestion *question = &pgr_assistant->wal_questions[(uint64) question_id % PGR_WAL_QUESTIONS];

	SpinLockAcquire(&pgr_assistant->mutex);
	question->question_id = question_id;
	question->asked = true;
	question->answered = false;
	strlcpy(question->text, summary, sizeof(question->text));
	SpinLockRelease(&pgr_assistant->mutex);
	pgr_assistant_wake();
}

bool
pgr_assistant_wal_answer(PgrWalQuestion *out)
{
	bool found = false;

	SpinLockAcquire(&pgr_assistant->mutex);
	for (int i = 0; i < PGR_WAL_QUESTIONS && !found; i++)
	{
		found = pgr_assistant->wal_questions[i].answered;
		if (!found)
			continue;
		*out = pgr_assistant->wal_questions[i];
		pgr_assistant->wal_questions[i].answered = false;
	}
	SpinLockRelease(&pgr_assistant->mutex);
	return found;
}

/* Answers one question at each turn, so that the other tasks run in between. */
static void
answer_one(bool about_commits)
{
	static PgrWalQuestion question;
	PgrWalQuestion *slot = NULL;

	SpinLockAcquire(&pgr_assistant->mutex);
	for (int i = 0; i < PGR_WAL_QUESTIONS && slot == NULL; i++)
		if (pgr_assistant->wal_questions[i].asked &&
			pgr_wal_asks_for_commits(pgr_assistant->wal_questions[i].text) == about_commits)
			slot = &pgr_assistant->wal_questions[i];
	if (slot != NULL)
	{
		slot->asked = false;
		question = *slot;
	}
	SpinLockRelease(&pgr_assistant->mutex);
	if (slot == NULL)
		return;
	question.yes = question.text[0] == '\0'
					   ? pgr_wal_sum_up(pgr_consent_keeps_data(), question.words, sizeof(question.words))
					   : pgr_wal_has_all(question.text, question.words, sizeof(question.words));
	SpinLockAcquire(&pgr_assistant->mutex);
	/* If reading takes longer than an election timeout, the question was repeated meanwhile.  This answers both. */
	if (slot->question_id == question.question_id && strcmp(slot->text, question.text) == 0)
	{
		slot->asked = false;
		slot->yes = question.yes;
		strlcpy(slot->words, question.words, sizeof(slot->words));
		slot->answered = true;
	}
	SpinLockRelease(&pgr_assistant->mutex);
	pgr_worker_wake();
	/* the next one follows at once */
	SetLatch(MyLatch);
}

void
pgr_wal_questions_tend_commits(void)
{
	answer_one(true);
}

void
pgr_wal_questions_tend_summaries(void)
{
	answer_one(false);
}
