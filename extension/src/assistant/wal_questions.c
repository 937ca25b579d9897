/*
 * assistant/wal_questions.c
 *		What the core wants to know of the WAL here and of another server's.
 */
#include "postgres.h"
#include "base/compat.h"

#include "miscadmin.h"
#include "storage/latch.h"

#include "assistant/assistant.h"
#include "state/wake.h"
#include "wal/comparison.h"

void
pgr_assistant_compare_wal(int64 question_id, const char *summary)
{
	PgrAssistantShared *shared = pgr_assistant;
	PgrWalQuestion *question = &shared->wal_questions[(uint64) question_id % PGR_WAL_QUESTIONS];

	SpinLockAcquire(&shared->mutex);
	question->question_id = question_id;
	question->asked = true;
	question->answered = false;
	strlcpy(question->text, summary, sizeof(question->text));
	SpinLockRelease(&shared->mutex);
	pgr_assistant_wake();
}

bool
pgr_assistant_wal_answer(PgrWalQuestion *out)
{
	PgrAssistantShared *shared = pgr_assistant;
	bool found = false;

	SpinLockAcquire(&shared->mutex);
	for (int i = 0; i < PGR_WAL_QUESTIONS && !found; i++)
	{
		found = shared->wal_questions[i].answered;
		if (!found)
			continue;
		*out = shared->wal_questions[i];
		shared->wal_questions[i].answered = false;
	}
	SpinLockRelease(&shared->mutex);
	return found;
}

/* One at each turn: what a failover waits for is looked at in between. */
void
pgr_assistant_tend_wal_questions(void)
{
	PgrAssistantShared *shared = pgr_assistant;
	static PgrWalQuestion question;
	PgrWalQuestion *slot = NULL;

	SpinLockAcquire(&shared->mutex);
	for (int i = 0; i < PGR_WAL_QUESTIONS && slot == NULL; i++)
		if (shared->wal_questions[i].asked)
			slot = &shared->wal_questions[i];
	if (slot != NULL)
	{
		slot->asked = false;
		question = *slot;
	}
	SpinLockRelease(&shared->mutex);
	if (slot == NULL)
		return;
	question.yes = question.text[0] == '\0' ? pgr_wal_sum_up(question.words, sizeof(question.words))
											: pgr_wal_has_all(question.text, question.words, sizeof(question.words));
	SpinLockAcquire(&shared->mutex);
	if (slot->question_id == question.question_id && !slot->asked)
	{
		slot->yes = question.yes;
		strlcpy(slot->words, question.words, sizeof(slot->words));
		slot->answered = true;
	}
	SpinLockRelease(&shared->mutex);
	pgr_worker_wake();
	/* the next one follows at once */
	SetLatch(MyLatch);
}
