package pgreplica.harness.chaos;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.UnaryOperator;

import pgreplica.harness.Node;

/** An operator's mistakes in the files of a server. None of them asks for weaker commits. */
final class Edits {
    /** A change of one file, with words for the report. */
    record Edit(Path file, String words, UnaryOperator<String> change) {

        /** Returns what puts the file right again. */
        Runnable make() {
            var before = read(file);
            write(file, change.apply(before));
            return () -> write(file, before);
        }
    }

    private Edits() {}

    static List<Edit> all(Node node) {
        var files = node.files();
        var elsewhere = "pg_replica.state_dir = '" + files.state() + "_" + System.nanoTime() + "'";
        var alone = "pg_replica.nodes = '" + node.spec().listed() + "'";
        return List.of(
                added(node, "this is no setting"),
                added(node, "work_mem = 'much'"),
                added(node, "max_connections = 20"),
                added(node, "max_wal_senders = 0", "wal_level = minimal"),
                added(node, "hot_standby = off"),
                added(node, "fsync = off"),
                added(node, "synchronous_commit = off"),
                added(node, "synchronous_standby_names = ''"),
                added(node, "recovery_target = 'immediate'", "recovery_target_action = 'promote'"),
                added(node, "restart_after_crash = on"),
                added(node, "pg_replica.sync_mode = 'quorom'"),
                added(node, "pg_replica.sync_standbys = 7"),
                added(node, "pg_replica.priority = 0"),
                added(node, "pg_replica.witness = on"),
                added(node, "pg_replica.election_timeout = 200"),
                added(node, "pg_replica.election_timeout = 5000"),
                added(node, "pg_replica.replication_user = 'nobody'"),
                added(node, alone),
                added(node, elsewhere),
                added(node, alone, elsewhere),
                new Edit(files.config(), "misspells the name of pg_replica.sync_mode",
                        text -> text.replace("pg_replica.sync_mode", "pg_replica.syncmode")),
                new Edit(files.hba(), "adds a line that is none to pg_hba.conf", text -> text + "host all\n"),
                withoutReplication(node),
                new Edit(files.secret(), "writes another secret", _ -> "not the secret of this cluster\n"),
                new Edit(files.secret(), "empties the secret", _ -> ""),
                new Edit(files.passfile(), "writes a wrong password", _ -> "*:*:*:*:wrong\n"));
    }

    static Edit withoutReplication(Node node) {
        return new Edit(node.files().hba(), "shuts replication out",
                text -> text.replaceAll("host replication.*\n", ""));
    }

    static Edit withoutLibrary(Node node) {
        return added(node, "shared_preload_libraries = ''");
    }

    /** The servers share this machine, so paths and ports stay, as they would be the same on machines of their own. */
    static Edit ofAnother(Node node, Node other) {
        return added(node, "pg_replica.node_name = '" + other.name() + "'",
                "pg_replica.listen_addresses = '" + node.spec().host() + "'",
                "pg_replica.port = " + node.spec().raftPort());
    }

    static Edit added(Node node, String... lines) {
        return new Edit(node.files().config(), "adds " + String.join(", ", lines),
                text -> text + String.join("\n", lines) + "\n");
    }

    private static String read(Path file) {
        try {
            return Files.readString(file);
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    private static void write(Path file, String text) {
        try {
            Files.writeString(file, text);
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }
}
