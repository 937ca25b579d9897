package pgreplica.harness.bench;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.Random;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;

/**
 * An application that mostly reads. Its table has a row in each page, and a scattered half of them is hot. Ten clients
 * make 100 transactions a second, of which every fifth writes a row, and the others read 25.
 */
final class Shop implements AutoCloseable {
    private static final int CLIENTS = 10;
    private static final long PAUSE_NANOS = 100_000_000;
    private static final Duration LIMIT = Duration.ofSeconds(30);
    private static final String HOT = "hashint8(id) % 2 = 0";

    record Done(Node node, long atNanos, double millis, boolean wrote) {}

    private final Cluster cluster;
    final List<String> hot;
    final List<String> cold;
    private final Queue<Done> done = new ConcurrentLinkedQueue<>();
    private final List<Thread> clients = new ArrayList<>();
    private volatile Node primary;
    private volatile boolean open = true;

    /** The table is in a tablespace. */
    Shop(Cluster cluster, long hotMegabytes) {
        this.cluster = cluster;
        primary = cluster.awaitWhole().awaitPrimary();
        for (var sql : List.of("create tablespace goods location ''",
                "create table goods with (fillfactor = 10) tablespace goods as select id::bigint, repeat('x', 500)"
                        + " from generate_series(1, " + hotMegabytes * 256 + ") id",
                "create index on goods (id); create table orders (n int); grant all on goods, orders to public",
                "alter database app set enable_seqscan = off; alter database app set enable_bitmapscan = off",
                "vacuum (freeze, analyze) goods", "checkpoint"))
            primary.sql("app", sql, Duration.ofMinutes(30));
        hot = primary.sql("app", "select id from goods where " + HOT).column(0);
        cold = primary.sql("app", "select id from goods where not " + HOT).column(0);
    }

    void open() {
        for (int i = 0; i < CLIENTS; i++) {
            int number = i;
            clients.add(Thread.ofPlatform().daemon().start(() -> work(number)));
        }
    }

    /** Twice, so that the pages count as used. */
    static void readAll(Node node, List<String> rows) {
        for (int i = 0; i < 2; i++)
            node.sql("app", "select max(repeat) from goods where id = any ('{" + String.join(",", rows) + "}')", LIMIT);
    }

    List<Done> between(long fromNanos, long toNanos) {
        return done.stream().filter(it -> it.atNanos() >= fromNanos && it.atNanos() < toNanos).toList();
    }

    private void work(int number) {
        var random = new Random(number);
        long turn = System.nanoTime() + number * PAUSE_NANOS / CLIENTS;
        while (open) {
            var node = primary;
            try (var session = Session.open(node.application(), LIMIT)) {
                for (int i = number; open && session.acceptsWrites(); i++) {
                    LockSupport.parkNanos(turn - System.nanoTime());
                    long began = System.nanoTime();
                    session.query(i % 5 == 0 ? "insert into orders values (1)" : read(random, hot), LIMIT);
                    done.add(new Done(node, System.nanoTime(), (System.nanoTime() - began) / 1e6, i % 5 == 0));
                    // What could not be sent in time is given up, so the clients never catch up in a burst.
                    turn = Math.max(turn + PAUSE_NANOS, System.nanoTime());
                }
            } catch (IOException | SqlFailure _) {
                turn = System.nanoTime();
            }
            LockSupport.parkNanos(PAUSE_NANOS / 2);
            tryNext(node);
        }
    }

    private synchronized void tryNext(Node failed) {
        var nodes = cluster.voters();
        if (primary == failed) primary = nodes.get((nodes.indexOf(failed) + 1) % nodes.size());
    }

    static String read(Random random, List<String> rows) {
        return LongStream.range(0, 25).mapToObj(_ -> rows.get(random.nextInt(rows.size())))
                .collect(Collectors.joining(",", "select max(repeat) from goods where id = any ('{", "}')"));
    }

    @Override
    public void close() {
        open = false;
        clients.forEach(LockSupport::unpark);
    }
}
