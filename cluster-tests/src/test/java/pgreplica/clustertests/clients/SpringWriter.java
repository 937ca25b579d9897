package pgreplica.clustertests.clients;

import java.sql.SQLException;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

import javax.sql.DataSource;

import com.zaxxer.hikari.HikariDataSource;

import pgreplica.jdbc.ResolvingDriver;

/** A bean that writes rows through the pool that Spring Boot has configured, and goes on after each error. */
public final class SpringWriter {
    public SpringWriter(DataSource pool) throws SQLException {
        if (!ResolvingDriver.class.getName().equals(pool.unwrap(HikariDataSource.class).getDriverClassName()))
            throw new IllegalStateException("the manual's line for the driver class has no effect");
        var _ = Executors.newSingleThreadScheduledExecutor().scheduleWithFixedDelay(() -> {
            try (var connection = pool.getConnection(); var statement = connection.createStatement()) {
                statement.executeUpdate("insert into orders values ('Spring Boot')");
            } catch (SQLException error) {
                System.out.println(error);
            }
        }, 0, 50, TimeUnit.MILLISECONDS);
    }
}
