/*
 * weak_memory.c
 *		The model behind weak_memory.h.
 *
 * A cell of shared memory keeps all values that were stored in it.  A view says
 * for each cell which of them is the oldest that a process may still load.  A
 * store carries the view that its process had at its last write barrier; a
 * process that loads the value gets that view at its next read barrier.  Full
 * barriers exchange views through one that all processes share.  These are the
 * fences of C11, of which Postgres makes its barriers on arm64.
 *
 * A load never sees a store that comes later in the run, although arm64 allows
 * that.  For owned bytes the model does not need it: there it reports every
 * two accesses that no barriers order.
 *
 * The search is depth first.  Each run repeats the choices of the one before,
 * except for the last that has another way left.
 */
#include <assert.h>
#include <stdint.h>
#include <string.h>
#include <ucontext.h>

#include "weak_memory.h"

#define CELLS 96
#define STORES 24
#define CHOICES 4096

typedef struct View
{
	uint8_t oldest[CELLS];
} View;

typedef struct Cell
{
	char *address;
	size_t size;
	int n_stores;
	uint64_t values[STORES];
	View views[STORES];
} Cell;

typedef struct Process
{
	ucontext_t context;
	View now, released, loaded;
	const char *looked_at;
	int looks;
	bool ended, sleeps, woken;
	char stack[128 * 1024];
} Process;

static _Alignas(64) char memory[2 * 1024 * 1024];
static size_t memory_used;
static const char *owned_from, *owned_to;

static const WeakStory *story;
static int ignored_barriers;
static struct
{
	int taken, ways;
} choices[CHOICES];
static int n_choices;

/* The state of one run. */
static Cell cells[CELLS];
static int n_cells;
static Process processes[WEAK_PROCESSES];
static Process *me;
static ucontext_t explorer;
static View common;
static Cell *storing;
static bool atomic;
static int next_choice, deviations;
static const char *violated;

/* One of so many ways, 0 being the ordinary one. */
static int
choose(int ways, bool others_deviate)
{
	if (ways == 1 || (others_deviate && deviations == story->deviations))
		return 0;
	if (next_choice == n_choices)
	{
		assert(n_choices < CHOICES);
		choices[n_choices].taken = 0;
		choices[n_choices++].ways = ways;
	}
	assert(choices[next_choice].ways == ways);
	deviations += others_deviate && choices[next_choice].taken != 0;
	return choices[next_choice++].taken;
}

static void
join(View *view, const View *other)
{
	for (int i = 0; i < n_cells; i++)
		if (view->oldest[i] < other->oldest[i])
			view->oldest[i] = other->oldest[i];
}

/* The compiler tells of a store before it is made, so its value is taken at the next call. */
static void
finish_store(void)
{
	Cell *cell = storing;

	if (cell == NULL)
		return;
	storing = NULL;
	assert(cell->n_stores < STORES);
	cell->values[cell->n_stores] = 0;
	memcpy(&cell->values[cell->n_stores], cell->address, cell->size);
	cell->views[cell->n_stores] = me->released;
	me->now.oldest[cell - cells] = cell->n_stores++;
}

static void
yield(void)
{
	finish_store();
	swapcontext(&me->context, &explorer);
}

static void
maybe_preempt(void)
{
	finish_store();
	if (me != NULL && !atomic && choose(2, true) == 1)
		yield();
}

static Cell *
cell_at(char *address, size_t size)
{
	Cell *cell = cells;

	while (cell < cells + n_cells && cell->address != address)
		cell++;
	if (cell == cells + n_cells)
	{
		assert(n_cells < CELLS);
		n_cells++;
		cell->address = address;
		cell->size = size;
		cell->n_stores = 1;
		cell->values[0] = 0;
		memcpy(&cell->values[0], address, size);
	}
	assert(cell->size == size);
	return cell;
}

static void
on_access(char *address, size_t size, bool stores)
{
	bool owned = address >= owned_from && address < owned_to;
	Cell *cell;
	uint8_t *oldest;
	int newest;

	if (me == NULL || address < memory || address >= memory + memory_used)
		return;
	finish_store();
	/* A process that spins on one cell learns nothing new from its third look on. */
	me->looks = address == me->looked_at ? me->looks + 1 : 1;
	me->looked_at = stores ? NULL : address;
	if (!owned && (stores || me->looks < 3))
		maybe_preempt();
	cell = cell_at(address, size);
	oldest = &me->now.oldest[cell - cells];
	newest = cell->n_stores - 1;
	weak_require(!owned || *oldest == newest, "barriers order all accesses to owned bytes");
	if (!stores)
	{
		*oldest = newest - (atomic || me->looks >= 3 ? 0 : choose(newest - *oldest + 1, true));
		memcpy(address, &cell->values[*oldest], size);
		join(&me->loaded, &cell->views[*oldest]);
	}
	/* A load of owned bytes counts as a store of the same value: the next owner must be ordered behind it, too. */
	if (stores || owned)
		storing = cell;
}

static void
fence(WeakBarrier kind)
{
	finish_store();
	if (kind != WEAK_WRITE)
		join(&me->now, &me->loaded);
	if (kind == WEAK_FULL)
	{
		join(&me->now, &common);
		common = me->now;
	}
	if (kind != WEAK_READ)
		me->released = me->now;
}

void
weak_barrier(WeakBarrier kind)
{
	if (me != NULL && (ignored_barriers & kind) == 0)
		fence(kind);
}

void
weak_atomic_begin(void)
{
	maybe_preempt();
	atomic = true;
	weak_barrier(WEAK_FULL);
}

void
weak_atomic_end(void)
{
	weak_barrier(WEAK_FULL);
	atomic = false;
}

void
weak_pause(void)
{
	fence(WEAK_FULL);
	yield();
}

void
weak_sleep(void)
{
	me->sleeps = !me->woken;
	if (me->sleeps)
		yield();
	me->woken = false;
	fence(WEAK_FULL);
}

void
weak_wake(int process)
{
	maybe_preempt();
	fence(WEAK_FULL);
	processes[process].woken = true;
	processes[process].sleeps = false;
}

int
weak_me(void)
{
	return (int) (me - processes);
}

void
weak_require(bool holds, const char *what)
{
	if (holds)
		return;
	violated = what;
	yield();
}

void *
weak_shared(size_t size)
{
	char *part = memory + memory_used;

	memory_used += (size + 63) / 64 * 64;
	assert(memory_used <= sizeof(memory));
	return part;
}

void
weak_owned(const void *from, const void *to)
{
	owned_from = from;
	owned_to = to;
}

static void
live(void)
{
	story->processes[weak_me()]();
	finish_store();
	me->ended = true;
}

static void
begin_run(void)
{
	for (int i = 0; i < n_cells; i++)
		memset(cells[i].address, 0, cells[i].size);
	memory_used = n_cells = next_choice = deviations = 0;
	owned_from = owned_to = violated = NULL;
	atomic = false;
	common = (View){0};
	story->begin();
	for (int i = 0; i < WEAK_PROCESSES; i++)
	{
		Process *process = &processes[i];

		process->now = process->released = process->loaded = common;
		process->sleeps = process->woken = false;
		process->looked_at = NULL;
		process->ended = story->processes[i] == NULL;
		getcontext(&process->context);
		process->context.uc_stack = (stack_t){.ss_sp = process->stack, .ss_size = sizeof(process->stack)};
		process->context.uc_link = &explorer;
		makecontext(&process->context, live, 0);
	}
}

static void
run(void)
{
	for (begin_run(); violated == NULL; swapcontext(&explorer, &me->context))
	{
		Process *others[WEAK_PROCESSES];
		int n = 0;
		bool some_sleep = false;

		for (Process *process = processes; process < processes + WEAK_PROCESSES; process++)
		{
			some_sleep |= process->sleeps;
			if (!process->ended && !process->sleeps && process != me)
				others[n++] = process;
		}
		if (n > 0)
			me = others[choose(n, false)];
		else if (me->ended || me->sleeps)
		{
			violated = some_sleep ? "whoever sleeps is woken" : NULL;
			break;
		}
	}
	me = NULL;
}

const char *
weak_explore(const WeakStory *told, int ignored, long *runs)
{
	story = told;
	ignored_barriers = ignored;
	n_choices = 0;
	memset(memory, 0, sizeof(memory));
	for (*runs = 1;; ++*runs)
	{
		run();
		while (n_choices > 0 && ++choices[n_choices - 1].taken == choices[n_choices - 1].ways)
			n_choices--;
		if (violated != NULL || n_choices == 0)
			return violated;
	}
}

/* The compiler calls these at each access to memory. */
#define ON_ACCESS(size)                    \
	void __tsan_read##size(void *address)  \
	{                                      \
		on_access(address, size, false);   \
	}                                      \
	void __tsan_write##size(void *address) \
	{                                      \
		on_access(address, size, true);    \
	}

ON_ACCESS(1)
ON_ACCESS(2)
ON_ACCESS(4)
ON_ACCESS(8)

void
__tsan_init(void)
{
}

/* A whole struct or array is stored at once, which the model can follow only outside of shared memory. */
void
__tsan_write_range(void *address, long size)
{
	assert((char *) address + size <= memory || (char *) address >= memory + sizeof(memory));
}
