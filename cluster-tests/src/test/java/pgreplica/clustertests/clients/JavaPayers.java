package pgreplica.clustertests.clients;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.StringReader;
import java.net.URI;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;

import javax.sql.DataSource;

import com.zaxxer.hikari.HikariDataSource;
import jakarta.persistence.Entity;
import jakarta.persistence.EntityManagerFactory;
import jakarta.persistence.Id;
import jakarta.persistence.Table;
import org.apache.commons.dbcp2.BasicDataSource;
import org.hibernate.SessionFactory;
import org.postgresql.core.BaseConnection;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.orm.jpa.JpaTransactionManager;
import org.springframework.orm.jpa.LocalContainerEntityManagerFactoryBean;
import org.springframework.orm.jpa.SharedEntityManagerCreator;
import org.springframework.orm.jpa.persistenceunit.PersistenceManagedTypes;
import org.springframework.orm.jpa.vendor.HibernateJpaVendorAdapter;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionManager;
import org.springframework.transaction.annotation.AnnotationTransactionAttributeSource;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.interceptor.TransactionInterceptor;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/**
 * The {@link PayingProgram} for clients/java: each way to commit, with each pool. Its argument is the manual's line.
 */
public final class JavaPayers {
    private static final String INSERT = "insert into payments values (?)";
    private static final int PATIENCE_SECONDS = 600;
    /** What Spring has told the listeners of this thread's payment. */
    private static final ThreadLocal<Integer> TOLD = new ThreadLocal<>();

    private static final Map<String, Function<DataSource, Payer>> WAYS = Map.of(
            "commit", pool -> jdbc(pool, Connection::commit),
            "setAutoCommit", pool -> jdbc(pool, connection -> connection.setAutoCommit(true)),
            "Transactional", JavaPayers::annotated,
            "TransactionTemplate", JavaPayers::template,
            "TransactionManager", JavaPayers::copyByHand,
            "JpaTransactionManager", JavaPayers::springJpa,
            "EntityTransaction", JavaPayers::jpaByHand,
            "inTransaction", JavaPayers::hibernate);

    private interface Payer {
        void pay(String id) throws SQLException, IOException;
    }

    private interface Commit {
        void on(Connection connection) throws SQLException;
    }

    @Entity
    @Table(name = "payments")
    static class Payment {
        @Id
        String id;

        static Payment of(String id) {
            var payment = new Payment();
            payment.id = id;
            return payment;
        }
    }

    private final String driver;
    private final String url;

    private JavaPayers(String printed) throws IOException {
        var settings = new Properties();
        settings.load(new StringReader(printed));
        boolean plain = System.getenv("PLAIN") != null;
        driver = plain ? org.postgresql.Driver.class.getName() : settings.getProperty("driverClassName");
        var parts = URI.create(System.getenv("CLUSTER_URL")).getRawAuthority().split("[:@]", 3);
        url = "jdbc:postgresql://" + parts[2] + "/app?user=" + parts[0] + "&password=" + parts[1] + "&"
                + (plain ? Jdbc.PLAIN : Jdbc.FOLLOWING + "&resolveTimeout=" + PATIENCE_SECONDS);
    }

    public static void main(String[] arguments) throws IOException {
        var program = new JavaPayers(arguments[0]);
        Map<String, Supplier<DataSource>> pools = Map.of("HikariCP", program::hikari, "Tomcat", program::tomcat, "DBCP",
                program::dbcp);
        var payers = new TreeMap<String, Payer>();
        pools.forEach((name, pool) -> WAYS.forEach((way, on) -> payers.put(name + "." + way, on.apply(pool.get()))));
        System.out.println("payers " + String.join(" ", payers.keySet()));
        new BufferedReader(new InputStreamReader(System.in, UTF_8)).lines().map(line -> line.split(" ", 2))
                .forEach(words -> Thread.ofPlatform()
                        .start(() -> System.out.println(words[1] + " " + outcome(payers.get(words[0]), words[1]))));
        System.exit(0);
    }

    private static String outcome(Payer payer, String id) {
        TOLD.set(TransactionSynchronization.STATUS_UNKNOWN);
        try {
            payer.pay(id);
            return TOLD.get() == TransactionSynchronization.STATUS_ROLLED_BACK ? "wrong listener" : "committed";
        } catch (SQLException | IOException | RuntimeException error) {
            var state = Payers.stateOf(error);
            if (TOLD.get() == TransactionSynchronization.STATUS_ROLLED_BACK && !"40001".equals(state))
                state = "rolled-back";
            return state + " " + error.toString().replace('\n', ' ');
        }
    }

    private DataSource hikari() {
        var pool = new HikariDataSource();
        pool.setDriverClassName(driver);
        pool.setJdbcUrl(url);
        pool.setMaximumPoolSize(2);
        pool.setConnectionTimeout(PATIENCE_SECONDS * 1000L);
        return pool;
    }

    /** By default this pool never tests a connection, and so keeps a dead one with any driver. */
    private DataSource tomcat() {
        var pool = new org.apache.tomcat.jdbc.pool.DataSource();
        pool.setDriverClassName(driver);
        pool.setUrl(url);
        pool.setInitialSize(0);
        pool.setMinIdle(0);
        pool.setMaxIdle(2);
        pool.setMaxActive(2);
        pool.setTestOnBorrow(true);
        pool.setValidationInterval(0);
        return pool;
    }

    private DataSource dbcp() {
        var pool = new BasicDataSource();
        pool.setDriverClassName(driver);
        pool.setUrl(url);
        pool.setMaxTotal(2);
        return pool;
    }

    private static Payer jdbc(DataSource pool, Commit commit) {
        return id -> {
            try (var connection = pool.getConnection()) {
                connection.setAutoCommit(false);
                try (var insert = connection.prepareStatement(INSERT)) {
                    insert.setString(1, id);
                    insert.executeUpdate();
                    commit.on(connection);
                } finally {
                    connection.setAutoCommit(true);
                }
            }
        };
    }

    private static void listen() {
        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            @Override
            public void afterCompletion(int status) {
                TOLD.set(status);
            }
        });
    }

    private static Payer annotated(DataSource pool) {
        var jdbc = new JdbcTemplate(pool);
        var proxies = new ProxyFactory(new Consumer<String>() {
            @Override
            @Transactional
            public void accept(String id) {
                listen();
                jdbc.update(INSERT, id);
            }
        });
        proxies.addAdvice(new TransactionInterceptor((TransactionManager) new JdbcTransactionManager(pool),
                new AnnotationTransactionAttributeSource()));
        @SuppressWarnings("unchecked") // The proxy has the interface of its target.
        var service = (Consumer<String>) proxies.getProxy();
        return service::accept;
    }

    /** Its isolation level gives Spring and the pool more to reset after a commit. */
    private static Payer template(DataSource pool) {
        var transactions = new TransactionTemplate(new JdbcTransactionManager(pool));
        transactions.setIsolationLevel(TransactionDefinition.ISOLATION_REPEATABLE_READ);
        var jdbc = new JdbcTemplate(pool);
        return id -> transactions.executeWithoutResult(_ -> {
            listen();
            jdbc.update(INSERT, id);
        });
    }

    /** The pool sees no error of a COPY, because that goes to the driver's own interface. */
    private static Payer copyByHand(DataSource pool) {
        var manager = new JdbcTransactionManager(pool);
        return id -> {
            var transaction = manager.getTransaction(null);
            try {
                listen();
                var own = DataSourceUtils.getConnection(pool).unwrap(BaseConnection.class);
                // If the BEGIN that a COPY sends is lost, pgjdbc leaves its connection open, and no pool ever drops it.
                Jdbc.query(own, "select 1");
                own.getCopyAPI().copyIn("copy payments from stdin", new StringReader(id + "\n"));
            } catch (SQLException | IOException | RuntimeException error) {
                manager.rollback(transaction);
                throw error;
            }
            manager.commit(transaction);
        };
    }

    private static EntityManagerFactory entities(DataSource pool) {
        var factory = new LocalContainerEntityManagerFactoryBean();
        factory.setDataSource(pool);
        factory.setJpaVendorAdapter(new HibernateJpaVendorAdapter());
        factory.setManagedTypes(PersistenceManagedTypes.of(Payment.class.getName()));
        factory.afterPropertiesSet();
        return factory.getObject();
    }

    /** It has no listener: after any failed commit, this manager reports a rollback, with any driver. */
    private static Payer springJpa(DataSource pool) {
        var factory = entities(pool);
        var transactions = new TransactionTemplate(new JpaTransactionManager(factory));
        var entities = SharedEntityManagerCreator.createSharedEntityManager(factory);
        return id -> transactions.executeWithoutResult(_ -> entities.persist(Payment.of(id)));
    }

    private static Payer jpaByHand(DataSource pool) {
        var factory = entities(pool);
        return id -> {
            try (var entities = factory.createEntityManager()) {
                var transaction = entities.getTransaction();
                try {
                    transaction.begin();
                    entities.persist(Payment.of(id));
                    transaction.commit();
                } catch (RuntimeException error) {
                    if (transaction.isActive()) transaction.rollback();
                    throw error;
                }
            }
        };
    }

    private static Payer hibernate(DataSource pool) {
        var sessions = entities(pool).unwrap(SessionFactory.class);
        return id -> sessions.inTransaction(session -> session.persist(Payment.of(id)));
    }
}
