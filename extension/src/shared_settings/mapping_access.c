/*
 * shared_settings/mapping_access.c
 *		Keeps the shared settings from members of pg_read_all_data.
 *
 * The settings are an option of a user mapping, and can hold passwords.  PostgreSQL applies no row security to a
 *catalog. So in the database that has this mapping, only roles that bypass row security may read the stored options.
 *The views pg_user_mappings and user_mapping_options, which pg_dump and psql use, read as their owner and hide them by
 *themselves.
 */
#include "postgres.h"

#include "base/compat.h"

#include "access/sysattr.h"
#include "access/transam.h"
#include "catalog/pg_user_mapping.h"
#include "executor/executor.h"
#include "foreign/foreign.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/lsyscache.h"

#include "base/hot.h"
#include "shared_settings/mapping_access.h"

static ExecutorCheckPerms_hook_type previous_check PGR_HOT_DATA = NULL;

static bool
reads_column(const PgrPermission *wanted, AttrNumber column)
{
	return bms_is_member(column - FirstLowInvalidHeapAttributeNumber, wanted->selectedCols);
}

/* information_schema._pg_user_mappings is no security barrier: a condition on it sees the rows that it leaves out. */
static bool
reads_options(const PgrPermission *wanted)
{
	const char *name;

	/* InvalidAttrNumber stands for the whole row. */
	if (wanted->relid == UserMappingRelationId)
		return reads_column(wanted, Anum_pg_user_mapping_umoptions) || reads_column(wanted, InvalidAttrNumber);
	name = get_rel_name(wanted->relid);
	return name != NULL && (strcmp(name, "pg_toast_" CppAsString2(UserMappingRelationId)) == 0 ||
							strcmp(name, "_pg_user_mappings") == 0);
}

/* PostgreSQL calls this for each query and COPY that its own checks allow. */
PGR_HOT static bool
check_permissions(PGR_CHECK_PERMS_ARGUMENTS)
{
	ListCell *cell;

	foreach (cell, permissions)
	{
		const PgrPermission *wanted = lfirst(cell);

		if (wanted->relid >= FirstNormalObjectId || (wanted->requiredPerms & ACL_SELECT) == 0 ||
			!reads_options(wanted) ||
			has_bypassrls_privilege(OidIsValid(wanted->checkAsUser) ? wanted->checkAsUser : GetUserId()) ||
			!OidIsValid(get_foreign_server_oid("pg_replica_settings", true)))
			continue;
		if (raises)
			ereport(ERROR, (errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
							errmsg("permission denied for the options of user mappings"),
							errdetail("In this database they include the values of pg_replica.set()."),
							errhint("Use the view pg_user_mappings, or a role with BYPASSRLS.")));
		return false;
	}
	return previous_check == NULL || previous_check(PGR_CHECK_PERMS_VALUES);
}

void
pgr_mapping_access_init(void)
{
	previous_check = ExecutorCheckPerms_hook;
	ExecutorCheckPerms_hook = check_permissions;
}
