package pgreplica.clustertests.clients;

import java.io.IOException;
import java.nio.file.Path;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Collectors;

import pgreplica.harness.Cluster;

/** The programs of {@link CommitsInDoubtTest} and their payments. A further library adds a row to programs(). */
final class Payers implements AutoCloseable {
    static final String PAGE = "commit-outcome.md";
    static final String COMMITTED = "committed";
    static final String NOT_COMMITTED = "40001";
    static final String UNKNOWN = "08007";

    /**
     * A program as {@link PayingProgram} describes it. One that resolves commits is also run with the plain driver. The
     * row is left out unless the system property that it needs is set.
     */
    private record Row(String name, boolean resolves, String needs, String... command) {}

    private static List<Row> programs() throws IOException {
        var node = System.getProperty("pgreplica.node");
        var drivers = System.getProperty("pgreplica.drivers");
        return List.of(
                new Row("Java", true, "java.home", System.getProperty("java.home") + "/bin/java", "-XX:+UseSerialGC",
                        "-XX:TieredStopAtLevel=1", "-cp", System.getProperty("java.class.path"),
                        JavaPayers.class.getName(), PrintedClients.blocks(PAGE, "Java").getFirst()),
                new Row("Node.js", true, "pgreplica.node", "node", node + "/test/payers.js"),
                new Row("Python", true, "pgreplica.python", System.getProperty("pgreplica.python"), "-B",
                        Path.of("../clients/python/tests/payers.py").toAbsolutePath().toString()),
                new Row("Go", true, "pgreplica.go", System.getProperty("pgreplica.go") + "/payers"),
                new Row("loop", false, "pgreplica.drivers", drivers, "python3", "-uc", loopOfTheManual()));
    }

    private static String loopOfTheManual() throws IOException {
        var printed = PrintedClients.blocks(PAGE, "psycopg");
        return """
                import os, random, sys, threading, time, psycopg
                URL = os.environ["CLUSTER_URL"]
                %s
                def pay(payment):
                    try:
                %s
                        sys.stdout.write(f"{payment} committed\\n")
                    except psycopg.Error as error:
                        sys.stdout.write(f"{payment} {error.sqlstate} {error!r}\\n")
                print("payers psycopg")
                for line in sys.stdin:
                    threading.Thread(target=pay, args=line.split()[1:], daemon=True).start()"""
                .formatted(printed.getFirst(), printed.get(1).indent(8));
    }

    /** One way to commit in one program. The control is null unless it resolves commits. */
    record Payer(String label, String name, PayingProgram program, Payer control) {
        @Override
        public String toString() {
            return label + ":" + name;
        }
    }

    /** One transaction, which inserts its ID. */
    static final class Payment {
        final Payer payer;
        final String id;
        /** COMMITTED, or the SQLSTATE and the message of the error. It is null until the payment ends. */
        volatile String outcome;
        /** The payment that was begun as soon as this one had ended. */
        volatile Payment next;
        /** So many more payments follow, each at once after the one before. */
        volatile int followers;

        private Payment(Payer payer, String id, int followers) {
            this.payer = payer;
            this.id = id;
            this.followers = followers;
        }

        boolean endedWith(String word) {
            return outcome != null && (outcome + " ").startsWith(word + " ");
        }

        @Override
        public String toString() {
            return id + " " + outcome;
        }
    }

    final List<Payer> resolving = new ArrayList<>();
    /** The controls, and the programs that resolve no commit. */
    final List<Payer> others = new ArrayList<>();
    final List<Payment> payments = new CopyOnWriteArrayList<>();
    private final Map<String, Payment> open = new ConcurrentHashMap<>();
    private final List<PayingProgram> running = new ArrayList<>();
    private final Cluster cluster;

    Payers(Cluster cluster) {
        this.cluster = cluster;
    }

    /** The plain drivers connect to HAProxy, since some take only one host. -Dpgreplica.payers=A,B picks rows. */
    void start(int proxyPort) throws IOException {
        record Started(String name, PayingProgram program, PayingProgram plain) {}
        // All payers log in at once, and share the nodes' processors.
        var direct = cluster.uri().replaceFirst("connect_timeout.*", "connect_timeout=6");
        var proxied = direct.replaceFirst("@[^/]*", "@127.0.0.1:" + proxyPort);
        var picked = System.getProperty("pgreplica.payers");
        var started = new ArrayList<Started>();
        for (var row : programs()) {
            if (System.getProperty(row.needs) == null) continue;
            if (picked != null && !List.of(picked.split(",")).contains(row.name)) continue;
            started.add(new Started(row.name, run(row, row.name, Map.of("CLUSTER_URL", direct)),
                    row.resolves ? run(row, "plain-" + row.name, Map.of("CLUSTER_URL", proxied, "PLAIN", "1")) : null));
        }
        for (var each : started) {
            if (each.plain != null) each.plain.awaitPayers();
            for (var name : each.program.awaitPayers()) {
                var control = each.plain == null ? null : new Payer("plain-" + each.name, name, each.plain, null);
                var payer = new Payer(each.name, name, each.program, control);
                if (control != null) resolving.add(payer);
                others.add(control == null ? payer : control);
            }
        }
    }

    private PayingProgram run(Row row, String label, Map<String, String> environment) throws IOException {
        var log = cluster.blueprint().home().resolve(label + ".log");
        running.add(new PayingProgram(List.of(row.command), environment, log, this::ended));
        return running.getLast();
    }

    List<Payer> all() {
        var all = new ArrayList<>(resolving);
        all.addAll(others);
        return all;
    }

    synchronized Payment pay(Payer payer, int followers) {
        var payment = new Payment(payer, payments.size() + ":" + payer, followers);
        payments.add(payment);
        open.put(payment.id, payment);
        payer.program.pay(payer.name, payment.id);
        return payment;
    }

    private void ended(String id, String outcome) {
        var payment = open.get(id);
        if (payment == null) return;
        if (payment.followers > 0) payment.next = pay(payment.payer, payment.followers - 1);
        payment.outcome = outcome;
        open.remove(id);
    }

    boolean areIdle() {
        return open.isEmpty();
    }

    static String stateOf(Throwable error) {
        if (error instanceof SQLException sql) return sql.getSQLState();
        return error == null ? null : stateOf(error.getCause());
    }

    String describe() {
        var errors = payments.reversed().stream().filter(each -> each.outcome != null && !each.endedWith(COMMITTED))
                .limit(20).map(Payment::toString).collect(Collectors.joining("\n"));
        return "under way: " + open.keySet() + "\nthe last errors:\n" + errors + "\n"
                + running.stream().map(PayingProgram::describe).collect(Collectors.joining("\n"));
    }

    @Override
    public void close() {
        running.forEach(PayingProgram::close);
    }
}
