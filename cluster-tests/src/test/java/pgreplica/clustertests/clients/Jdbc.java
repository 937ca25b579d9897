package pgreplica.clustertests.clients;

import static pgreplica.harness.Await.LIMIT;

import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** Connections of pgjdbc to a cluster, with the library of clients/java or without. */
final class Jdbc {
    static final String PLAIN = "targetServerType=primary&hostRecheckSeconds=1&connectTimeout=2";
    static final String FOLLOWING = PLAIN + "&socketFactory=pgreplica.jdbc.FollowPrimary";
    static final String WITH_TLS = FOLLOWING + "&sslmode=require";

    private Jdbc() {}

    static String at(Node node) {
        return node.spec().host() + ":" + node.spec().port();
    }

    static String list(List<Node> nodes) {
        return nodes.stream().map(Jdbc::at).collect(Collectors.joining(","));
    }

    static Connection connect(Cluster cluster, String parameters) {
        return connect(cluster, list(cluster.nodes()), parameters);
    }

    /** Retries as an application does: for a second, the driver remembers the former role of each node. */
    static Connection connect(Cluster cluster, String hosts, String parameters) {
        var failure = new StringBuilder();
        return Await.value("pgjdbc connects", LIMIT, () -> {
            try {
                return Optional.of(DriverManager.getConnection("jdbc:postgresql://" + hosts + "/app?" + parameters,
                        "app", cluster.blueprint().passwords().application()));
            } catch (SQLException notYet) {
                failure.replace(0, failure.length(), notYet + "\n");
                return Optional.empty();
            }
        }, () -> failure + cluster.describe());
    }

    static String query(Connection connection, String sql) throws SQLException {
        try (var statement = connection.createStatement(); var row = statement.executeQuery(sql)) {
            return row.next() ? row.getString(1) : "";
        }
    }

    /** 32 MB are more than the sockets buffer. */
    static boolean sendLargeStatement(Connection connection) throws SQLException {
        try (var statement = connection.prepareStatement("select length(?)")) {
            statement.setBytes(1, new byte[32 << 20]);
            return statement.execute();
        }
    }

    /** Lets the nodes offer TLS to clients. */
    static void offerTls(Cluster cluster) {
        var pem = cluster.blueprint().home().resolve("server.pem");
        Exec.run(List.of("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=nodes", "-keyout",
                pem.toString(), "-out", pem.toString()));
        Account.forServers().own(pem);
        for (var node : cluster.awaitWhole().nodes()) {
            Map.of("ssl", "on", "ssl_cert_file", pem, "ssl_key_file", pem)
                    .forEach((name, value) -> node.sql("alter system set " + name + " = '" + value + "'"));
            node.sql("select pg_reload_conf()");
            Await.condition("TLS is on", LIMIT, () -> node.sql("show ssl").single().equals("on"), node::describe);
        }
    }
}
