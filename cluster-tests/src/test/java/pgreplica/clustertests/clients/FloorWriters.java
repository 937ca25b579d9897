package pgreplica.clustertests.clients;

import java.io.IOException;
import java.io.OutputStream;
import java.io.StringReader;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.List;
import java.util.concurrent.TimeUnit;

import org.postgresql.PGConnection;

/** The Java application of PlainDriverFloorTest, which describes it. */
final class FloorWriters {
    private static final String URL = System.getenv("CLUSTER_URL");
    private static final long PAUSE_MILLIS = 200;

    private FloorWriters() {}

    public static void main(String[] arguments) throws IOException {
        var names = List.of("java_kept", "java_login", "java_cancel");
        for (var name : names) Thread.ofPlatform().daemon().start(() -> write(name));
        Thread.ofPlatform().daemon().start(FloorWriters::load);
        System.out.println("writers " + String.join(" ", names));
        System.in.transferTo(OutputStream.nullOutputStream());
    }

    private static void write(String name) {
        while (pause()) {
            try (var connection = DriverManager.getConnection(URL); var statement = connection.createStatement()) {
                if (name.endsWith("cancel")) statement.setQueryTimeout(1);
                do {
                    statement.executeUpdate("insert into orders (client) values ('" + name + "')");
                } while (!name.endsWith("login") && pause());
            } catch (SQLException _) {
                // The application connects again.
            }
        }
    }

    private static void load() {
        var rows = new StringReader("0\n" + "%1000d\n".formatted(1).repeat(30_000));
        try (var connection = DriverManager.getConnection(URL)) {
            connection.unwrap(PGConnection.class).getCopyAPI().copyIn("copy slow from stdin", rows);
            System.out.println("copy succeeded");
        } catch (SQLException | IOException failure) {
            System.out.println("copy failed " + failure);
        }
    }

    private static boolean pause() {
        try {
            TimeUnit.MILLISECONDS.sleep(PAUSE_MILLIS);
            return true;
        } catch (InterruptedException _) {
            return false;
        }
    }
}
