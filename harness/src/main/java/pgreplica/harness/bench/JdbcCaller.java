package pgreplica.harness.bench;

import java.lang.management.ManagementFactory;
import java.sql.Connection;
import java.sql.Driver;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Properties;
import java.util.stream.LongStream;

/** The Java application of {@link LibraryCalls}, which describes it. */
final class JdbcCaller {
    private JdbcCaller() {}

    static void main() throws ReflectiveOperationException, SQLException {
        var name = System.getenv("PLAIN") != null ? "org.postgresql.Driver" : "pgreplica.jdbc.ResolvingDriver";
        var driver = Class.forName(name).asSubclass(Driver.class).getConstructor().newInstance();
        var url = System.getenv("CLUSTER_URL");
        var login = new Properties();
        login.setProperty("user", System.getenv("PGUSER"));
        login.setProperty("password", System.getenv("PGPASSWORD"));
        var connections = new ArrayList<Connection>();
        while (connections.size() < Integer.parseInt(System.getenv("CONNECTIONS"))) {
            connections.add(driver.connect(url, login));
            connections.getLast().setAutoCommit(false);
        }
        for (var line = IO.readln(); line != null; line = IO.readln()) {
            for (int i = Integer.parseInt(line.split(" ", -1)[1]); i > 0; i--) {
                if (line.startsWith("login")) driver.connect(url, login).close();
                else commit(connections.get(i % connections.size()));
            }
            // Without the compiler and the garbage collector, whose work comes in bursts.
            var threads = ManagementFactory.getThreadMXBean();
            IO.println(LongStream.of(threads.getAllThreadIds()).map(threads::getThreadCpuTime).sum());
        }
    }

    private static void commit(Connection connection) throws SQLException {
        try (var statement = connection.createStatement()) {
            statement.execute("INSERT INTO calls VALUES (1)");
        }
        connection.commit();
    }
}
