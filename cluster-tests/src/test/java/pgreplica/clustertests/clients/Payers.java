package pgreplica.clustertests.clients;

import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.io.StringReader;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

import com.zaxxer.hikari.HikariConfig;
import com.zaxxer.hikari.HikariDataSource;
import jakarta.persistence.Entity;
import jakarta.persistence.Id;
import jakarta.persistence.Table;
import org.postgresql.core.BaseConnection;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.orm.jpa.JpaTransactionManager;
import org.springframework.orm.jpa.LocalContainerEntityManagerFactoryBean;
import org.springframework.orm.jpa.SharedEntityManagerCreator;
import org.springframework.orm.jpa.persistenceunit.PersistenceManagedTypes;
import org.springframework.orm.jpa.vendor.HibernateJpaVendorAdapter;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.TransactionTemplate;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.run.Exec;

/**
 * Applications with the lines of docs/commit-outcome.md. Each inserts one row after the other into "payments", in a
 * transaction of its own, and notes how that ended. The ID of a row is the payer's name, a hyphen, and a number.
 */
final class Payers implements AutoCloseable {
    static final String PAGE = "commit-outcome.md";
    static final String COMMITTED = "committed";
    /** The manual's loop for psycopg repeats a payment until it is committed. The libraries repeat nothing. */
    static final String LOOP = "psycopg";
    static final List<String> WITH_LIBRARIES = List.of("HikariCP", "Spring", "Hibernate", "Knex", "Kysely", "Drizzle",
            "Prisma");

    /** For each ID either COMMITTED, or the SQLSTATE and the message of the error. */
    final Map<String, String> outcomes = new ConcurrentHashMap<>();
    private final Cluster cluster;
    private final Queue<String> otherOutput = new ConcurrentLinkedQueue<>();
    private final Queue<BaseConnection> borrowed = new ConcurrentLinkedQueue<>();
    private final List<HikariDataSource> pools = new ArrayList<>();
    private final List<Process> programs = new ArrayList<>();
    private final ExecutorService threads = Executors.newCachedThreadPool(Thread.ofPlatform().daemon().factory());

    private interface Payer {
        void pay(String id) throws SQLException;
    }

    @Entity
    @Table(name = "payments")
    static class Payment {
        @Id
        String id;
    }

    Payers(Cluster cluster) {
        this.cluster = cluster;
    }

    void start() throws IOException {
        run("node", System.getProperty("pgreplica.node") + "/test/payers.js");
        var printed = PrintedClients.blocks(PAGE, "psycopg");
        run(System.getProperty("pgreplica.drivers"), "python3", "-uc", """
                import itertools, os, random, time, psycopg
                URL = os.environ["CLUSTER_URL"]
                %s
                for number in itertools.count(1):
                    payment = f"psycopg-{number}"
                %s
                    print(payment, "committed")
                    time.sleep(0.1)""".formatted(printed.getFirst(), printed.get(1).indent(4)));
        repeat("HikariCP", plainJdbc(pool()));
        repeat("Spring", springJdbc(pool()));
        repeat("Hibernate", hibernate(pool()));
    }

    private static Payer plainJdbc(HikariDataSource pool) {
        return id -> {
            try (var connection = pool.getConnection()) {
                connection.setAutoCommit(false);
                try (var insert = connection.prepareStatement("insert into payments values (?)")) {
                    insert.setString(1, id);
                    insert.executeUpdate();
                    connection.commit();
                } finally {
                    connection.setAutoCommit(true);
                }
            }
        };
    }

    /** Its isolation level gives Spring and the pool more to reset after a commit. */
    private static Payer springJdbc(HikariDataSource pool) {
        var transactions = new TransactionTemplate(new JdbcTransactionManager(pool));
        transactions.setIsolationLevel(TransactionDefinition.ISOLATION_REPEATABLE_READ);
        var jdbc = new JdbcTemplate(pool);
        return id -> transactions.executeWithoutResult(_ -> jdbc.update("insert into payments values (?)", id));
    }

    private static Payer hibernate(HikariDataSource pool) {
        var factory = new LocalContainerEntityManagerFactoryBean();
        factory.setDataSource(pool);
        factory.setJpaVendorAdapter(new HibernateJpaVendorAdapter());
        factory.setManagedTypes(PersistenceManagedTypes.of(Payment.class.getName()));
        factory.afterPropertiesSet();
        var transactions = new TransactionTemplate(new JpaTransactionManager(factory.getObject()));
        var entities = SharedEntityManagerCreator.createSharedEntityManager(factory.getObject());
        return id -> transactions.executeWithoutResult(_ -> {
            var payment = new Payment();
            payment.id = id;
            entities.persist(payment);
        });
    }

    private HikariDataSource pool() throws IOException {
        var printed = new Properties();
        printed.load(new StringReader(PrintedClients.blocks(PAGE, "Java").getFirst()));
        var config = new HikariConfig(printed);
        config.setJdbcUrl("jdbc:postgresql://" + Jdbc.list(cluster.nodes()) + "/app?" + Jdbc.FOLLOWING
                + "&resolveTimeout=600");
        config.setUsername("app");
        config.setPassword(cluster.blueprint().passwords().application());
        config.setMaximumPoolSize(2);
        pools.add(new HikariDataSource(config) {
            @Override
            public Connection getConnection() throws SQLException {
                var connection = super.getConnection();
                borrowed.add(connection.unwrap(BaseConnection.class));
                return connection;
            }
        });
        return pools.getLast();
    }

    private void repeat(String name, Payer payer) {
        var _ = threads.submit(() -> {
            for (int number = 1;; number++) {
                var outcome = COMMITTED;
                try {
                    payer.pay(name + "-" + number);
                } catch (SQLException | RuntimeException error) {
                    outcome = stateOf(error) + " " + error;
                }
                outcomes.put(name + "-" + number, outcome);
                TimeUnit.MILLISECONDS.sleep(outcome.equals(COMMITTED) ? 10 : 100);
            }
        });
    }

    static String stateOf(Throwable error) {
        if (error instanceof SQLException sql) return sql.getSQLState();
        return error == null ? null : stateOf(error.getCause());
    }

    /** The program ends by itself if this JVM is killed. */
    private void run(String... program) throws IOException {
        var command = new ArrayList<>(List.of("timeout", "--kill-after=1", "" + PrintedClients.SECONDS));
        command.addAll(List.of(program));
        var process = Exec.builder(command, Map.of("CLUSTER_URL", cluster.uri())).redirectErrorStream(true).start();
        programs.add(process);
        threads.execute(() -> process.inputReader().lines().forEach(line -> {
            if (line.matches("\\w+-\\d+ .*")) outcomes.put(line.split(" ", 2)[0], line.split(" ", 2)[1]);
            else otherOutput.add(line);
        }));
    }

    /** Closes the sockets of all payers with a library, and tells the server nothing. */
    void breakConnections() throws IOException {
        for (BaseConnection connection; (connection = borrowed.poll()) != null;) connection.getQueryExecutor().abort();
        programs.getFirst().getOutputStream().write('\n');
        programs.getFirst().getOutputStream().flush();
        Await.condition("Node.js has broken its connections", LIMIT, () -> otherOutput.remove("broken"),
                this::describe);
    }

    String describe() {
        var errors = outcomes.entrySet().stream().filter(outcome -> !outcome.getValue().equals(COMMITTED))
                .map(Object::toString).sorted().limit(40).toList();
        return String.join("\n", otherOutput) + "\n" + String.join("\n", errors);
    }

    @Override
    public void close() {
        programs.forEach(Process::destroy);
        programs.forEach(program -> program.onExit().join());
        threads.shutdownNow();
        pools.forEach(HikariDataSource::close);
    }
}
