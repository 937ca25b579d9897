package pgreplica.harness;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/**
 * With -Dpgreplica.production=true, each cluster of {@link ClusterBuilder#start} has what real sites use together, to
 * find features that exclude each other. A test's own settings win. Checksums are on anyway.
 */
final class ProductionSetup {
    static final boolean IS_WANTED = Boolean.getBoolean("pgreplica.production");

    private ProductionSetup() {}

    static Map<String, String> settings(Path home) {
        return Map.of("wal_level", "logical", "hot_standby_feedback", "on", "archive_mode", "on",
                "archive_command", "cp %p " + home + "/production/%f",
                "ssl_cert_file", home + "/production/certificate", "ssl_key_file", home + "/production/key");
    }

    /** Makes the archive and the certificate, and moves the founder's database "app" into a tablespace. */
    static void beforeStart(Cluster cluster) {
        var directory = cluster.blueprint().home().resolve("production");
        Exec.run(List.of("mkdir", directory.toString()));
        Exec.run(List.of("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=nodes", "-keyout",
                directory + "/key", "-out", directory + "/certificate"));
        Account.forServers().own(directory);
        // A second site on this machine would copy a single server's tablespace to the same path.
        if (cluster.nodes().size() == 1) return;
        var founder = cluster.nodes().getFirst();
        for (var node : cluster.nodes()) inHome(node.files(), "mkdir tablespace");
        Exec.run(
                founder.command("postgres", "--single", "-D", founder.files().data().toString(), "-c",
                        "shared_preload_libraries=", "-c", "exit_on_error=on", "postgres"),
                Map.of(),
                "create tablespace production owner app location '" + founder.files().home()
                        + "/tablespace'\nalter database app set tablespace production\n");
        for (var node : cluster.nodes())
            inHome(node.files(), "ls '" + founder.files().data() + "/pg_tblspc' >tablespace.oid");
        cluster.others(founder).forEach(node -> placeTablespace(node.files()));
    }

    /** Links a fresh data directory to the node's own, emptied location for that tablespace, if it has one. */
    static void placeTablespace(NodeFiles files) {
        if (Files.exists(files.home().resolve("tablespace.oid")))
            inHome(files, "rm -rf tablespace/*; ln -s \"$PWD/tablespace\" '" + files.data()
                    + "'/pg_tblspc/$(cat tablespace.oid)");
    }

    static void afterStart(Cluster cluster) {
        cluster.awaitPrimary().sql("postgres", "call pg_replica.set('log_temp_files', '1GB')", Cluster.WHOLE_LIMIT);
    }

    private static void inHome(NodeFiles files, String script) {
        Exec.run(Account.forServers().command(List.of("sh", "-ec", "cd \"$0\"; " + script, files.home().toString())));
    }
}
