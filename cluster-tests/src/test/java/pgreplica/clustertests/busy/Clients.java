package pgreplica.clustertests.busy;

import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Supplier;
import pgreplica.harness.Node;
import pgreplica.harness.wire.Rows;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;
import pgreplica.harness.wire.Target;

/** The sessions that work all the time: small commits on the primary, reports on each standby, and a monitor. */
final class Clients implements AutoCloseable {
    static final String TABLES = """
            create table orders (id bigint generated always as identity primary key, item int);
            create table stock (item int primary key, sold int not null default 0);
            create table customers (id int primary key, name text);
            insert into stock select generate_series(0, 1999);
            insert into customers select i, md5(i::text) from generate_series(1, 20000) i""";

    /** With five nodes this keeps dozens of commits on their way at each moment. */
    private static final int SHOPS = 50;
    private static final Duration BETWEEN_ORDERS = Duration.ofMillis(150);

    /** The updates of the stock conflict with it, so replay has to wait for each report. */
    private static final String REPORT = "select (select sum(sold) from stock), (select count(*) from customers),"
            + " pg_sleep(1)";

    private final Logbook logbook;
    private final ScheduledExecutorService schedule = Executors.newScheduledThreadPool(SHOPS + 10);
    private final List<Client> clients = new ArrayList<>();
    private final AtomicLong ordered = new AtomicLong();
    private final AtomicLong acknowledged = new AtomicLong();

    Clients(Servers servers, Logbook logbook) {
        this.logbook = logbook;
        var primary = servers.primary();
        for (int i = 0; i < SHOPS; i++) {
            repeat("a small commit", primary.application(), BETWEEN_ORDERS, this::order,
                    _ -> acknowledged.incrementAndGet());
        }
        for (var standby : servers.standbys())
            repeat("a report on a standby", standby.application(), Duration.ofSeconds(1), () -> REPORT, _ -> {});
        for (var node : servers.all()) monitor(node, node.equals(primary));
    }

    private String order() {
        long item = ordered.incrementAndGet() % 2000;
        return "update stock set sold = sold + 1 where item = " + item + "; insert into orders (item) values (" + item
                + ")";
    }

    /** A crash, a clone and a change of the primary each end the monitor's session. */
    private void monitor(Node node, boolean isPrimary) {
        var question = "select slot_name from pg_replication_slots where wal_status <> 'lost' and not temporary";
        var expected = node.sql(question).column(0);
        repeat("the monitor's session on " + (isPrimary ? "the primary" : "another server"), node.superuser("postgres"),
                Duration.ofMillis(250), () -> question,
                slots -> expected.stream().filter(slot -> !slots.column(0).contains(slot)).forEach(
                        slot -> logbook.harm((isPrimary ? "the primary" : "a standby") + " loses the slot " + slot,
                                "on " + node)));
    }

    private void repeat(String kind, Target target, Duration pause, Supplier<String> sql, Consumer<Rows> taker) {
        var client = new Client(target);
        clients.add(client);
        client.turns = schedule.scheduleWithFixedDelay(() -> {
            if (client.session == null && !logbook.check("the login for " + kind, client::connect)) return;
            if (!logbook.attempt(kind, () -> taker.accept(client.session.query(sql.get(), LIMIT)))) client.disconnect();
        }, pause.toMillis() * clients.size() / SHOPS, pause.toMillis(), TimeUnit.MILLISECONDS);
    }

    long acknowledgedOrders() {
        return acknowledged.get();
    }

    /** Each statement that has begun may end. */
    @Override
    public void close() {
        schedule.close();
        for (var client : clients) {
            client.disconnect();
            if (client.turns.state() == Future.State.FAILED) throw new AssertionError(client.turns.exceptionNow());
        }
    }

    private static final class Client {
        private final Target target;
        private volatile Session session;
        private Future<?> turns;

        Client(Target target) {
            this.target = target;
        }

        void connect() throws IOException, SqlFailure {
            session = Session.open(target, LIMIT);
        }

        void disconnect() {
            if (session != null) session.close();
            session = null;
        }
    }
}
