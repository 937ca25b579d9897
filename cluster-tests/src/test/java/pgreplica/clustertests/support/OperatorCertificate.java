package pgreplica.clustertests.support;

import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;

import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;

/** The certificate that an operator makes by the commands of runbooks.md. */
public final class OperatorCertificate {
    public static final String HEADING = "Make a certificate for a plain server";
    private static final String HOME = "/var/lib/postgresql";

    private OperatorCertificate() {}

    /** Gives the running server the certificate node.crt in its home directory. */
    public static void turnSslOn(Cluster cluster, Node node) throws IOException {
        var home = node.files().home().toString();
        var blocks = Recipe.in("runbooks.md", HEADING);
        blocks.getFirst().with(HOME, home).followOn(cluster, node);
        var settings = blocks.getLast().with(HOME, home).steps().stream().map(Recipe.Step::command).toList();
        Files.write(node.files().config(), settings, StandardOpenOption.APPEND);
        node.sql("select pg_reload_conf()");
        Await.condition(node + " uses the key", LIMIT,
                () -> node.sql("show ssl_key_file").single().equals(home + "/node.key"), node::describe);
    }
}
