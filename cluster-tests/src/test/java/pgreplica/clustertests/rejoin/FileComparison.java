package pgreplica.clustertests.rejoin;

import static pgreplica.harness.Await.LIMIT;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiConsumer;

import pgreplica.harness.Await;
import pgreplica.harness.Fidelity;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/**
 * Whether a standby is the same as its primary: rows, indexes, every block of every relation, the status of each
 * transaction. extension/test/retract/comparison.c says what may differ in a page.
 */
final class FileComparison {
    static final List<String> DATABASES = List.of("postgres", "template1", "app");

    /** The numbers of the resource managers are those of access/rmgrlist.h. */
    private static final String FILES = """
            with here as (select oid, dattablespace from pg_database where datname = current_database()),
              managers (method, number) as (values ('heap', 10), ('btree', 11), ('hash', 12), ('gin', 13), ('gist', 14),
                (null, 15), ('spgist', 16), ('brin', 17)),
              found as (
                select c.oid::regclass || fork.suffix as file, differences_of_file('DIRECTORY',
                  pg_relation_filepath(c.oid) || fork.suffix, coalesce(nullif(c.reltablespace, 0), here.dattablespace),
                  case when c.relisshared then 0 else here.oid end, pg_relation_filenode(c.oid), fork.number,
                  managers.number) as differences
                from here, pg_class c left join pg_am a on a.oid = c.relam
                  join managers on managers.method is not distinct from a.amname,
                  (values (0, ''), (2, '_vm')) as fork (number, suffix)
                where pg_relation_filenode(c.oid) is not null and c.relpersistence = 'p'
                  and (fork.number = 0 or c.relkind in ('r', 't', 'm')))
            select file || ': ' || differences from found where differences <> ''""";

    private static final String TRANSACTIONS = """
            select differences_of_transactions('DIRECTORY', oldest_xid::text::bigint,
                split_part(next_xid, ':', 2)::bigint, oldest_multi_xid::text::bigint, next_multixact_id::text::bigint)
            from pg_control_checkpoint()""";

    private static final String INDEXES = """
            select count(CHECK) from pg_class c join pg_am a on a.oid = c.relam
            where a.amname = 'btree' and c.relkind = 'i' and c.relpersistence = 'p'""";

    private static final String TABLES = """
            select c.relname || ' ' || v.blkno || ' ' || v.msg
            from pg_class c, lateral verify_heapam(c.oid, check_toast => true) v
            where c.relkind in ('r', 't', 'm') and c.relpersistence = 'p'""";

    private static final String TIMESTAMPS = """
            select string_agg(coalesce(pg_xact_commit_timestamp(x::text::xid)::text, '-'), ',' order by x)
            from generate_series(FIRST, LAST) x""";

    private static final String ORIGINS = "select external_id, remote_lsn from pg_replication_origin_status order by 1";

    /** Some are not in pg_class, but in a map of their own. */
    private static final String PATHS = "select oid, pg_relation_filepath(oid) from pg_class order by 1";

    private FileComparison() {}

    /** Makes the functions that compare, and those that check, before there is a standby. */
    static void prepare(Node primary, Path library) {
        for (var database : DATABASES) {
            primary.sql(database, "create extension amcheck");
            for (var function : List.of("differences_of_file(text, text, oid, oid, oid, int, int)",
                    "differences_of_transactions(text, bigint, bigint, bigint, bigint)")) {
                primary.sql(database, "create function " + function + " returns text as '" + library + "' language c");
            }
        }
    }

    /** Compares these databases and the shared files of the two servers. Stops the standby. */
    static List<String> differences(Node primary, Node standby, List<String> databases,
            BiConsumer<Node, String> awaitReplayed) {
        // The checkpoint tells the standby which transactions run, and lets it write out its pages when it stops.
        primary.sql("postgres", "checkpoint", LIMIT);
        awaitReplayed.accept(standby, primary.sql("select pg_current_wal_flush_lsn()").single());
        var found = new ArrayList<>(Fidelity.differences(primary, standby));
        found.addAll(damages(standby, databases, "bt_index_check(c.oid, true)"));
        compareTimestamps(primary, standby, found);
        if (!standby.sql("select count(*) from pg_replication_slots").single().equals("0")) found.add("it has slots");
        if (!primary.sql(ORIGINS).equals(standby.sql(ORIGINS))) found.add("other progress of subscriptions");
        if (!primary.sql(PATHS).equals(standby.sql(PATHS))) found.add("other files of relations");

        // The reads above have set hint bits.
        primary.sql("postgres", "checkpoint", LIMIT);
        awaitReplayed.accept(standby, primary.sql("select pg_current_wal_flush_lsn()").single());
        standby.stop();
        if (!settings(primary).equals(settings(standby))) found.add("other settings: " + settings(standby));
        if (!directories(primary).equals(directories(standby)))
            found.add("other directories or prepared transactions: " + directories(standby));
        var data = standby.files().data().toString();
        var files = FILES.replace("DIRECTORY", data);
        for (var database : databases) found.addAll(primary.sql(database, files, LIMIT).column(0));
        var transactions = primary.sql("postgres", TRANSACTIONS.replace("DIRECTORY", data), LIMIT).single();
        if (!transactions.isEmpty()) found.add(transactions);
        return found;
    }

    /** The primary's settings that pg_control holds for a standby. */
    private static List<String> settings(Node node) {
        return Exec.run(node.command("pg_controldata", "-D", node.files().data().toString())).lines()
                .filter(line -> line.contains(" setting:")).toList();
    }

    /** Directories of databases and tablespaces, whose names are numbers, and files of prepared transactions. */
    private static List<String> directories(Node node) {
        var data = node.files().data();
        return Exec.run(List.of("find", data + "/base", data + "/pg_tblspc", data + "/pg_twophase",
                "-ignore_readdir_race", "-type", "d", "-regex", ".*/[0-9]+", "-printf", "%P\\n", "-o", "-path",
                "*/pg_twophase/*", "-printf", "%P\\n")).lines().sorted().toList();
    }

    private static void compareTimestamps(Node primary, Node standby, List<String> found) {
        var range = primary.sql("select oldest_commit_ts_xid, newest_commit_ts_xid from pg_control_checkpoint()")
                .values().getFirst();
        if (range.get(0).equals("0")) return;
        var query = TIMESTAMPS.replace("FIRST", range.get(0)).replace("LAST", range.get(1));
        if (!primary.sql(query).equals(standby.sql(query))) found.add("other times of commits");
    }

    /** The damage that amcheck finds. */
    private static List<String> damages(Node node, List<String> databases, String indexCheck) {
        var found = new ArrayList<String>();
        for (var database : databases) {
            node.sql(database, INDEXES.replace("CHECK", indexCheck), LIMIT);
            found.addAll(node.sql(database, TABLES, LIMIT).column(0));
        }
        return found;
    }

    /** Checks the promoted server: its indexes lead to all rows, and old transactions can be forgotten. */
    static List<String> damagesAsPrimary(Node node, List<String> databases) {
        Await.condition(node + " accepts writes", LIMIT, node::isWritable, node::describe);
        var found = damages(node, databases, "bt_index_parent_check(c.oid, true, true)");
        node.sql("app", "vacuum (freeze)", LIMIT);
        return found;
    }
}
