package pgreplica.clustertests.warm;

import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import pgreplica.harness.Await;
import pgreplica.harness.Node;

/** Tables that need a vacuum, and the file in which a node has their counters. */
public final class Debts {
    private Debts() {}

    /** Returns the number of a new table with 3000 live and 2000 dead rows. */
    public static int owe(Node primary, String database, String table) {
        primary.sql(database, "create table " + table + " as select generate_series(1, 5000) i");
        primary.sql(database, "delete from " + table + " where i <= 2000; select pg_stat_force_next_flush()");
        return Integer.parseInt(primary.sql(database, "select '" + table + "'::regclass::oid").single());
    }

    public static Path list(Node node) {
        return node.files().data().resolve("pg_stat_tmp/pg_replica.counters");
    }

    public static void awaitListed(Node node, int table, long deadRows) {
        Await.condition(node + " has the counters", LIMIT, () -> {
            try {
                var list = ByteBuffer.wrap(Files.readAllBytes(list(node))).order(ByteOrder.nativeOrder());
                for (int at = 16; at < list.limit(); at += 40) {
                    if (list.getInt(at + 4) == table) return list.getLong(at + 16) == deadRows;
                }
                return false;
            } catch (IOException _) {
                return false;
            }
        }, node::describe);
    }
}
