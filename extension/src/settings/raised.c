/*
 * settings/raised.c
 *		Settings that pg_replica raises, where a reload finds them in the files.
 *
 * At a reload Postgres compares the value in a file with the one in force.  Where
 * they differ it says that the setting needs a restart, and that the file contains
 * errors.  So the value in the file is raised, too, as a start would.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/xlog.h"
#include "utils/guc.h"

#include "settings/raised.h"

typedef struct Number
{
	const char *name;
	int planned;
	int more;
	int in_force;
	GucIntCheckHook check;
} Number;

static Number numbers[6];
static int n_numbers = 0;

static bool
check_number(const Number *number, int *value, void **extra, GucSource source)
{
	if (source == PGC_S_FILE)
		*value = *value == number->planned ? number->in_force : *value + number->more;
	return number->check == NULL || number->check(value, extra, source);
}

/* Postgres does not say which setting it asks about. */
#define CHECK_NUMBER(i)                                               \
	static bool check_##i(int *value, void **extra, GucSource source) \
	{                                                                 \
		return check_number(&numbers[i], value, extra, source);       \
	}

CHECK_NUMBER(0)
CHECK_NUMBER(1)
CHECK_NUMBER(2)
CHECK_NUMBER(3)
CHECK_NUMBER(4)
CHECK_NUMBER(5)

static const GucIntCheckHook checks[lengthof(numbers)] = {check_0, check_1, check_2, check_3, check_4, check_5};

void
pgr_number_is_raised(const char *name, int planned, int more)
{
	struct config_int *setting = PgrSettingAs(int, pgr_find_setting(name));

	Assert(n_numbers < lengthof(numbers));
	numbers[n_numbers] = (Number){name, planned, more, *setting->variable, setting->check_hook};
	setting->check_hook = checks[n_numbers++];
}

int
pgr_raised_on_top(const char *name)
{
	for (int i = 0; i < n_numbers; i++)
		if (strcmp(numbers[i].name, name) == 0)
			return numbers[i].more;
	return 0;
}

/*
 * A standby outside of the cluster stops replaying when it has less than its
 * primary writes into WAL, since it may lack room for the primary's transactions.
 * The added amounts are for our own workers and for the nodes' connections, which
 * have none, or one at a time.  So the WAL and pg_control say what the operator
 * planned, and this server starts as a standby without pg_replica, too.
 *
 * A higher value that the data has demanded is reported as it is: transactions can use that room.
 */
void
pgr_raised_numbers_to_report(void)
{
	for (int i = 0; i < n_numbers; i++)
	{
		struct config_int *setting = PgrSettingAs(int, pgr_find_setting(numbers[i].name));

		if (numbers[i].in_force != numbers[i].planned + numbers[i].more)
			continue;
		if (strcmp(numbers[i].name, "max_wal_senders") == 0 || strcmp(numbers[i].name, "max_worker_processes") == 0)
			*setting->variable = numbers[i].planned;
	}
}

static bool
check_wal_level(int *value, void **extra, GucSource source)
{
	*value = Max(*value, WAL_LEVEL_REPLICA);
	return true;
}

void
pgr_wal_level_is_raised(void)
{
	struct config_enum *setting = PgrSettingAs(enum, pgr_find_setting("wal_level"));

	if (setting->check_hook == NULL)
		setting->check_hook = check_wal_level;
}
