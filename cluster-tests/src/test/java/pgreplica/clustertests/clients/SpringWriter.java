package pgreplica.clustertests.clients;

import java.sql.SQLException;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

import javax.sql.DataSource;

/** A bean that writes rows through the pool that Spring Boot has configured, and goes on after each error. */
public final class SpringWriter {
    public SpringWriter(DataSource pool) {
        var _ = Executors.newSingleThreadScheduledExecutor().scheduleWithFixedDelay(() -> {
            try (var connection = pool.getConnection(); var statement = connection.createStatement()) {
                statement.executeUpdate("insert into orders values ('Spring Boot')");
            } catch (SQLException error) {
                System.out.println(error);
            }
        }, 0, 50, TimeUnit.MILLISECONDS);
    }
}
