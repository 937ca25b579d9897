package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static pgreplica.clustertests.clients.Jdbc.query;
import static pgreplica.clustertests.support.Guarantee.P17;
import static pgreplica.harness.Await.LIMIT;

import java.io.StringReader;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;

import javax.sql.DataSource;

import com.zaxxer.hikari.HikariDataSource;
import org.apache.commons.dbcp2.BasicDataSource;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.postgresql.PGConnection;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

import pgreplica.clustertests.clients.LossySockets.LossySocket;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Await;
import pgreplica.harness.Node;
import pgreplica.jdbc.ResolvingDriver;

/** What commit() of the driver in clients/java does when a socket loses the request or its answer. */
@Tag("cluster")
class ResolvingDriverTest {
    private static Node primary;
    private static String url;
    private static final Properties login = new Properties();

    private Connection connection;
    private LossySocket socket;

    @BeforeAll
    static void createDatabase() throws Exception {
        SharedCluster.use(cluster -> {
            primary = cluster.awaitPrimary();
            url = "jdbc:postgresql://" + Jdbc.at(primary) + "/%s?socketFactory=" + LossySockets.class.getName();
            login.setProperty("user", "app");
            login.setProperty("password", cluster.blueprint().passwords().application());
        });
        primary.sql("create database resolving");
        primary.sql("resolving", "create extension pg_replica; "
                + "create table paid (id text unique deferrable initially deferred); grant all on paid to app; "
                + "create role resolving_payer role app; grant all on paid to resolving_payer; "
                + "create function pay(text) returns int language sql as 'insert into paid values ($1) returning 1'");
    }

    @AfterAll
    static void dropDatabase() {
        primary.sql("drop database resolving with (force)");
        primary.sql("drop role resolving_payer");
    }

    @AfterEach
    void close() throws Exception {
        LossySockets.refuse = false;
        if (connection != null) connection.close();
    }

    private void begin(String database, String parameters) throws SQLException {
        connection = new ResolvingDriver().connect(url.formatted(database) + parameters, login);
        socket = LossySockets.newest;
        connection.setAutoCommit(false);
    }

    private void pay(String id) throws SQLException {
        query(connection, "insert into paid values ('" + id + "') returning id");
    }

    private static int rows(String id) {
        return primary.sql("resolving", "select from paid where id = '" + id + "'").values().size();
    }

    private Throwable commitFails(String state) {
        var failure = catchThrowableOfType(SQLException.class, connection::commit);
        assertThat(Payers.stateOf(failure)).as("%s", failure).isEqualTo(state);
        return failure;
    }

    @Test
    @Guards(P17)
    void aLostAnswerIsASuccessAndTidyingUpDoesNotSpoilIt() throws Exception {
        begin("resolving", "");
        connection.setTransactionIsolation(Connection.TRANSACTION_SERIALIZABLE);
        pay("answer");
        socket.losesAnswer = true;
        connection.unwrap(Connection.class).commit();
        assertThat(rows("answer")).isOne();

        assertThat(connection.getAutoCommit() || connection.isReadOnly()).isFalse();
        assertThat(connection.getTransactionIsolation()).isEqualTo(Connection.TRANSACTION_SERIALIZABLE);
        connection.rollback();
        connection.setAutoCommit(true);
        connection.setTransactionIsolation(Connection.TRANSACTION_READ_COMMITTED);
        connection.clearWarnings();
        assertThat(connection.getAutoCommit()).isTrue();
        assertThat(connection.isClosed() && !connection.isValid(1)).as("no other connection is swapped in").isTrue();
        assertThatThrownBy(connection::createStatement).hasMessageContaining("closed");
        commitFails("08003");
    }

    @Test
    @Guards(P17)
    void aLossJustAfterACommitDoesNotSpoilItEither() throws Exception {
        begin("resolving", "");
        pay("before the loss");
        connection.commit();
        socket.losesAnswer = true;
        connection.setTransactionIsolation(Connection.TRANSACTION_SERIALIZABLE);
        connection.setAutoCommit(true);
        assertThat(connection.isClosed()).isTrue();
        connection.close();
        assertThatThrownBy(connection::rollback).hasMessageContaining("closed");

        // FollowPrimary closes the idle sockets to a former primary, too.
        begin("resolving", "");
        pay("before the socket is closed");
        connection.commit();
        socket.close();
        connection.rollback();
        connection.setAutoCommit(true);
        connection.clearWarnings();
    }

    @Test
    @Guards(P17)
    void turningAutocommitOnDoesNotHideALostTransaction() throws Exception {
        begin("resolving", "");
        pay("hidden");
        socket.close();
        assertThatThrownBy(() -> connection.setAutoCommit(true)).hasMessageContaining("was not committed");
    }

    @Test
    @Guards(P17)
    void turningAutocommitOnIsACommitAndCopyIsAWrite() throws Exception {
        begin("resolving", "");
        connection.unwrap(PGConnection.class).getCopyAPI().copyIn("copy paid from stdin", new StringReader("copy\n"));
        socket.losesAnswer = true;
        connection.setAutoCommit(true);
        assertThat(rows("copy")).isOne();
    }

    @Test
    @Guards(P17)
    void aLargeObjectIsAWrite() throws Exception {
        begin("resolving", "");
        long object = connection.unwrap(PGConnection.class).getLargeObjectAPI().createLO();
        socket.losesAnswer = true;
        connection.commit();
        assertThat(primary.sql("resolving", "select oid from pg_largeobject_metadata").single()).isEqualTo("" + object);
    }

    @Test
    @Guards(P17)
    void aCommitThatNeverArrivesFailsWith40001() throws Exception {
        begin("resolving", "");
        pay("request");
        socket.close();
        commitFails("40001");
        assertThat(rows("request")).isZero();
        connection.rollback();
        connection.setAutoCommit(true);
        connection.clearWarnings();
    }

    @Test
    @Guards(P17)
    void aSessionThatTheServerHasEndedGives40001() throws Exception {
        begin("resolving", "");
        pay("ended");
        primary.sql("select pg_terminate_backend(" + connection.unwrap(PGConnection.class).getBackendPID() + ", "
                + LIMIT.toMillis() + ")");
        commitFails("40001");
    }

    @Test
    @Guards(P17)
    void nobodyIsAskedIfThereIsNothingToCommit() throws Exception {
        for (boolean failed : new boolean[] {false, true}) {
            LossySockets.refuse = false;
            begin("resolving", "");
            query(connection, "select 1");
            if (failed) assertThatThrownBy(() -> query(connection, "select 1 / 0")).hasMessageContaining("by zero");
            LossySockets.refuse = true;
            socket.losesAnswer = true;
            commitFails("40001");
        }
    }

    private void loseTheAnswerTo(String sql) throws SQLException {
        socket.losesAnswer = true;
        try (var statement = connection.createStatement()) {
            assertThatThrownBy(() -> statement.execute(sql)).hasMessageContaining("I/O error");
        }
    }

    @Test
    @Guards(P17)
    void aLostStatementThatWritesAndCommitsGivesNo40001() throws Exception {
        begin("resolving", "");
        query(connection, "select 1");
        loseTheAnswerTo("insert into paid values ('both'); commit");
        commitFails("08003");

        begin("resolving", "");
        assertThatThrownBy(() -> query(connection, "select 1 / 0")).hasMessageContaining("by zero");
        loseTheAnswerTo("rollback; insert into paid values ('after an error'); commit");
        assertThat(catchThrowableOfType(SQLException.class, () -> connection.setAutoCommit(true)).getSQLState())
                .isEqualTo("08003");
        Await.condition("both have committed", LIMIT, () -> rows("both") + rows("after an error") == 2, () -> "");
    }

    @Test
    @Guards(P17)
    void aCommitAfterALostStatementIsNoSuccess() throws Exception {
        begin("resolving", "");
        pay("chained");
        loseTheAnswerTo("commit and chain; insert into paid values ('after the chain')");
        commitFails("08003");

        begin("resolving", "");
        pay("denied");
        loseTheAnswerTo("select 1");
        commitFails("40001");
    }

    @Test
    @Guards(P17)
    void aUserNeedNotReadPgProc() throws Exception {
        primary.sql("resolving", "revoke select on pg_proc from public");
        try {
            begin("resolving", "");
            pay("hardened");
            socket.losesAnswer = true;
            connection.commit();
        } finally {
            primary.sql("resolving", "grant select on pg_proc to public");
        }
    }

    /** The commit waits for another transaction with the same key, so its session is still open at the question. */
    @Test
    @Guards(P17)
    void aSessionWithSetRoleIsEndedToo() throws Exception {
        begin("resolving", "");
        pay("role");
        try (var _ = connection) {
            begin("resolving", "&resolveTimeout=5&options=-c%20role=resolving_payer");
            pay("role");
            connection.setNetworkTimeout(Runnable::run, 200);
            commitFails("40001");
        }
    }

    @Test
    @Guards(P17)
    void aHeldCursorThatWritesInTheCommitIsAWrite() throws Exception {
        begin("resolving", "");
        try (var statement = connection.createStatement()) {
            statement.execute("declare held cursor with hold for select pay('held')");
        }
        socket.losesAnswer = true;
        connection.commit();
        assertThat(rows("held")).isOne();
    }

    @Test
    @Guards(P17)
    void theNextUserOfALostConnectionGetsTheDriversErrors() throws Exception {
        begin("resolving", "");
        pay("next user");
        socket.losesAnswer = true;
        connection.setAutoCommit(true);
        assertThatThrownBy(connection.unwrap(PGConnection.class)::getCopyAPI).hasMessageContaining("closed");
        assertThatThrownBy(() -> connection.setAutoCommit(false)).hasMessageContaining("closed");
        assertThatThrownBy(connection::rollback).hasMessageContaining("closed");
        assertThatThrownBy(connection::clearWarnings).hasMessageContaining("closed");
    }

    /** It opens a connection only when one is needed, so that the newest socket is the one in use. */
    private static HikariDataSource hikari(String database, int size) {
        var pool = new HikariDataSource();
        pool.setDriverClassName(ResolvingDriver.class.getName());
        pool.setJdbcUrl(url.formatted(database));
        pool.setDataSourceProperties(login);
        pool.setMinimumIdle(0);
        pool.setMaximumPoolSize(size);
        return pool;
    }

    /** HikariCP reads its system property when it starts. */
    private static HikariDataSource hikariWith(String option) throws SQLException {
        var property = option.substring("-D".length()).split("=", 2);
        var pool = hikari("resolving", 2);
        System.setProperty(property[0], property[1]);
        try {
            pool.getConnection().close();
        } finally {
            System.clearProperty(property[0]);
        }
        return pool;
    }

    /** However slow the test is, this pool lends a connection without testing it. */
    private static HikariDataSource hikariInAHurry() throws SQLException {
        return hikariWith("-Dcom.zaxxer.hikari.aliveBypassWindowMs=3600000");
    }

    private static BasicDataSource dbcpWithoutTheExtension() {
        var pool = new BasicDataSource();
        pool.setDriverClassName(ResolvingDriver.class.getName());
        pool.setUrl(url.formatted("template1"));
        login.forEach((name, value) -> pool.addConnectionProperty((String) name, (String) value));
        return pool;
    }

    private static void pay(DataSource pool, String id) throws SQLException {
        try (var lent = pool.getConnection()) {
            lent.setAutoCommit(false);
            query(lent, "select pay('" + id + "')");
            lent.commit();
        }
    }

    /** The application catches the 40001 before it closes the connection. */
    private static void loseACommit(Connection lent) throws Exception {
        lent.setAutoCommit(false);
        query(lent, "select pay('lost')");
        LossySockets.newest.close();
        assertThat(catchThrowableOfType(SQLException.class, lent::commit).getSQLState()).isEqualTo("40001");
        lent.clearWarnings();
        lent.rollback();
    }

    /** An error of close() would make a loop around this block pay twice. */
    @Test
    @Guards(P17)
    void closingDoesNotSpoilARetryInsideOfTheBlock() throws Exception {
        try (var pool = hikariInAHurry(); var lent = pool.getConnection()) {
            loseACommit(lent);
            pay(pool, "nested");
        }
        assertThat(rows("nested")).isOne();
    }

    @Test
    @Guards(P17)
    void hikariLendsTheLostConnectionOnceMoreAndThatGives40001() throws Exception {
        try (var pool = hikariInAHurry()) {
            try (var lent = pool.getConnection()) {
                loseACommit(lent);
            }
            try (var lent = pool.getConnection()) {
                assertThat(catchThrowableOfType(SQLException.class, () -> lent.setAutoCommit(false)).getSQLState())
                        .isEqualTo("40001");
            }
            pay(pool, "third attempt");
        }
    }

    @Test
    @Guards(P17)
    void withThePrintedOptionARetryAtOnceCommits() throws Exception {
        var testEach = PrintedClients.blocks(PrintedClients.JAVA_README, "Dead connections in a pool").getFirst();
        try (var pool = hikariWith(testEach)) {
            try (var lent = pool.getConnection()) {
                loseACommit(lent);
            }
            pay(pool, "second attempt");
        }
    }

    @Test
    @Guards(P17)
    void underSpringHikariDropsTheLostConnectionAtOnce() throws Exception {
        try (var pool = hikariInAHurry()) {
            var transactions = new TransactionTemplate(new JdbcTransactionManager(pool));
            assertThatThrownBy(() -> transactions.executeWithoutResult(_ -> {
                new JdbcTemplate(pool).execute("select pay('spring')");
                assertThatCode(LossySockets.newest::close).doesNotThrowAnyException();
            })).hasMessageContaining("was not committed");
            pay(pool, "spring");

            transactions.executeWithoutResult(_ -> {
                new JdbcTemplate(pool).execute("select pay('spring without an answer')");
                LossySockets.newest.losesAnswer = true;
            });
            pay(pool, "after spring");
        }
    }

    /** The listener runs inside of Spring's handling of the failed commit, and is the application all the same. */
    @Test
    @Guards(P17)
    void onlySpringsOwnRollbackRaises08007Again() throws Exception {
        var told = new ArrayList<Integer>();
        try (var pool = dbcpWithoutTheExtension()) {
            var transactions = new TransactionTemplate(new JdbcTransactionManager(pool));
            assertThatThrownBy(() -> transactions.executeWithoutResult(_ -> {
                new JdbcTemplate(pool).execute("notify paid");
                var lent = DataSourceUtils.getConnection(pool);
                TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
                    @Override
                    public void afterCompletion(int status) {
                        assertThatCode(lent::rollback).doesNotThrowAnyException();
                        told.add(status);
                    }
                });
                LossySockets.newest.losesAnswer = true;
            })).extracting(Payers::stateOf).isEqualTo("08007");
        }
        assertThat(told).isEqualTo(List.of(TransactionSynchronization.STATUS_UNKNOWN));
    }

    @Test
    @Guards(P17)
    void anErrorOfCommitItselfIsPassedOn() throws Exception {
        begin("resolving", "");
        pay("twice");
        pay("twice");
        commitFails("23505");
        assertThat(query(connection, "select 1")).isEqualTo("1");
    }

    @Test
    @Guards(P17)
    void withoutATokenTheOutcomeIsUnknown() throws Exception {
        begin("resolving", "");
        query(connection, "select set_config('pg_replica.report_commit_token', 'off', false)");
        pay("no token");
        socket.losesAnswer = true;
        assertThat(commitFails("08007")).hasMessageContaining("no commit token");
        connection.rollback();
        connection.clearWarnings();
    }

    @Test
    @Guards(P17)
    void withoutAPrimaryTheOutcomeIsUnknownAndTheErrorHasTheToken() throws Exception {
        begin("resolving", "&resolveTimeout=1");
        pay("late");
        LossySockets.refuse = true;
        socket.losesAnswer = true;
        var token = commitFails("08007").getMessage().replaceAll("(?s).*commit token ([^)]+).*", "$1");
        assertThat(primary.sql("resolving", "select pg_replica.was_committed('" + token + "')").single())
                .isEqualTo("t");
        assertThatThrownBy(() -> begin("resolving", "&resolveTimeout=1s")).hasMessageContaining("resolveTimeout must");
    }

    /** The manual warns of this. */
    @Test
    @Guards(P17)
    void springReportsItsRollbackInPlaceOf08007() {
        try (var pool = hikari("template1", 1)) {
            var transactions = new TransactionTemplate(new JdbcTransactionManager(pool));
            assertThatThrownBy(() -> transactions.executeWithoutResult(_ -> {
                new JdbcTemplate(pool).execute("notify paid");
                LossySockets.newest.losesAnswer = true;
            })).hasMessageContaining("JDBC rollback failed");
        }
    }

    @Test
    @Guards(P17)
    void aDatabaseWithoutTheExtensionIsToldWhatToDoAtOnce() throws Exception {
        begin("template1", "&resolveTimeout=3600");
        query(connection, "select pg_notify('paid', '')");
        socket.losesAnswer = true;
        assertThat(commitFails("08007")).hasMessageContaining("CREATE EXTENSION");
    }
}
