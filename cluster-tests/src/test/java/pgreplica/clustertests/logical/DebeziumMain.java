package pgreplica.clustertests.logical;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;

import io.debezium.engine.DebeziumEngine;
import io.debezium.engine.format.Json;

/** Runs Debezium's embedded engine with a file of properties, and prints each change. */
final class DebeziumMain {
    private DebeziumMain() {}

    public static void main(String[] arguments) throws IOException {
        var properties = new Properties();
        try (var file = Files.newBufferedReader(Path.of(arguments[0]))) {
            properties.load(file);
        }
        try (var engine = DebeziumEngine.create(Json.class).using(properties)
                .notifying(change -> System.out.println(change.value())).build()) {
            engine.run();
        }
    }
}
