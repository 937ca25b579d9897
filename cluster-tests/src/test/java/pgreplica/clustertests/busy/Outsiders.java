package pgreplica.clustertests.busy;

import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.LongSupplier;
import pgreplica.clustertests.differential.Side;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.PlainReplication;
import pgreplica.harness.run.Exec;

/** What stands around the database: the archive, an external standby, a logical reader, and a publisher. */
final class Outsiders implements AutoCloseable {
    private static final int BACKLOG = 2000;
    private static final String WAL_AT_REST = "200 MB";
    private static final int SEGMENTS_PER_FILE_ID = 256;

    private final Servers servers;
    private final Logbook logbook;
    private final Node primary;
    private final Cluster others = Cluster.of(2).plain().defaultSegments().set("wal_level", "logical")
            .set("max_wal_size", "32MB").set("min_wal_size", "32MB").create();
    /** It has the name of the plain primary, so no list of synchronous standbys names it. */
    private final Node standby = others.nodes().getFirst();
    private final Node publisher = others.nodes().getLast();
    private final Path changes = standby.files().home().resolve("changes");
    private final Path readerLog = changes.resolveSibling("reader.log");
    private Process reader;
    private long standbyLogMark;
    private long published;

    Outsiders(Servers servers, Logbook logbook) {
        this.servers = servers;
        this.logbook = logbook;
        primary = servers.primary();
    }

    void attach() throws IOException {
        primary.sql("select pg_create_physical_replication_slot('outside', true)");
        standby.reconfigure(Map.of("primary_slot_name", "outside"));
        PlainReplication.clone(primary, standby);
        // That question calls the extension, which this server lacks.
        standbyLogMark = standby.awaitStreaming(LIMIT).logMark();

        primary.sql("app", "select pg_create_logical_replication_slot('reader', 'test_decoding')");
        reader = Exec.builder(Side.client(primary, "pg_recvlogical", "-d", "app", "-S", "reader", "--start",
                "--no-loop", "-s", "1", "-F", "1", "-f", changes.toString()), Map.of()).redirectErrorStream(true)
                .redirectOutput(readerLog.toFile()).start();

        publisher.start().awaitAccepting(LIMIT);
        publisher.sql("create table feed (id int primary key); create publication feed for table feed");
        primary.sql("create table feed (id int primary key)");
        primary.sql("create subscription feed connection 'host=" + publisher.files().socket() + " port="
                + publisher.spec().port() + " user=postgres dbname=postgres' publication feed");
        Await.condition("the subscription has copied its table", LIMIT,
                () -> primary.sql("select srsubstate from pg_subscription_rel").single().matches("[sr]"),
                primary::describe);
    }

    /** The publisher commits small transactions as fast as it can. */
    void publish() {
        logbook.attempt("a subscription's " + BACKLOG + " small transactions", () -> {
            published += BACKLOG;
            publisher.sql("""
                    do $$ begin for i in %d..%d loop
                        set local synchronous_commit = off; insert into feed values (i); commit;
                    end loop; end $$""".formatted(published - BACKLOG + 1, published));
            awaitCount("the subscriber", published, () -> count(primary, "postgres", "feed"));
        });
    }

    /** Everybody gets the WAL that has been written by now, and so no slot keeps it any longer. */
    void catchUp() {
        logbook.attempt("the standbys catch up", () -> servers.awaitReplay(servers.standbys()));
        if (standbyHasSlot())
            logbook.attempt("the external standby catches up", () -> servers.awaitReplay(List.of(standby)));
        logbook.attempt("the archive catches up", () -> {
            var last = primary.sql("select pg_walfile_name(pg_switch_wal())").single();
            Await.condition("the archive has " + last, LIMIT, () -> Files.exists(servers.archive().resolve(last)),
                    primary::describe);
        });
        logbook.check("the release of WAL", () -> {
            var released = "select bool_and(restart_lsn >= '" + primary.sql("select pg_current_wal_lsn()").single()
                    + "') from pg_replication_slots";
            // A logical slot moves on only behind a list of the running transactions, which a checkpoint writes.
            Await.condition("all slots have moved on", LIMIT, () -> {
                primary.sql("checkpoint");
                return !primary.sql(released).single().equals("f");
            }, primary::describe);
            servers.standbys().forEach(this::awaitReleaseOn);
        });
    }

    /** A standby learns later that the slots and the archive have moved on. The next burst needs its room. */
    private void awaitReleaseOn(Node node) {
        Await.condition(node + " has released its WAL", LIMIT, () -> {
            primary.sql("checkpoint");
            node.sql("checkpoint");
            return node.sql("select sum(size) < pg_size_bytes('" + WAL_AT_REST + "') from pg_ls_waldir()").single()
                    .equals("t");
        }, node::describe);
    }

    /** The monitor reports a lost slot. To wait for that standby would only cost time. */
    private boolean standbyHasSlot() {
        return !primary.sql("select from pg_replication_slots where slot_name = 'outside' and restart_lsn is not null")
                .values().isEmpty();
    }

    /** When nobody writes any more, everybody has each order once, and the archive has each segment. */
    void compare(long orders) throws IOException {
        var copies = new ArrayList<>(servers.standbys());
        if (standbyHasSlot()) copies.add(standby);
        for (var node : copies) {
            logbook.check("the count of orders",
                    () -> awaitCount(node.name(), orders, () -> count(node, "app", "orders")));
        }
        logbook.check("the logical reader", () -> awaitCount("the reader", orders, this::ordersOfReader));
        try (var files = Files.list(servers.archive())) {
            var segments = files.map(file -> file.getFileName().toString()).filter(name -> name.length() == 24)
                    .mapToLong(name -> Long.parseLong(name.substring(8, 16), 16) * SEGMENTS_PER_FILE_ID
                            + Long.parseLong(name.substring(16), 16))
                    .distinct().summaryStatistics();
            long missing = segments.getMax() - segments.getMin() + 1 - segments.getCount();
            if (missing != 0) logbook.harm("the archive has a gap", missing + " segments");
        }
        logbook.readLog("the external standby", standby.logSince(standbyLogMark));
        logbook.readLog("the publisher", publisher.log());
    }

    private static long count(Node node, String database, String table) {
        return Long.parseLong(node.sql(database, "select count(*) from " + table).single());
    }

    private long ordersOfReader() {
        try (var lines = Files.lines(changes)) {
            if (!reader.isAlive()) throw new IOException(Files.readString(readerLog));
            return lines.filter(line -> line.startsWith("table public.orders: INSERT")).count();
        } catch (IOException failure) {
            throw new HarnessException("the reader has ended: " + failure.getMessage());
        }
    }

    private void awaitCount(String who, long expected, LongSupplier count) {
        Await.condition(who + " has " + expected + " rows", LIMIT, () -> count.getAsLong() >= expected,
                primary::describe);
        if (count.getAsLong() > expected) logbook.harm("rows that nobody was told of", who + ": " + count.getAsLong());
    }

    @Override
    public void close() {
        if (reader != null) reader.destroyForcibly();
        others.close();
    }
}
