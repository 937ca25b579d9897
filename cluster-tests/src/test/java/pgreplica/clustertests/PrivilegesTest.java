package pgreplica.clustertests;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static pgreplica.clustertests.Guarantee.P12;

import java.io.IOException;
import java.time.Duration;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.wire.Rows;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;
import pgreplica.harness.wire.Target;

/** Which roles may call the functions that read, and which those that act. */
@Tag("cluster")
class PrivilegesTest {
    private static final Duration LIMIT = Duration.ofSeconds(30);
    private static final List<String> READING = List.of("status()", "members()", "history()", "rules()", "check()",
            "url()");
    private static final List<String> ACTING = List.of("failover()", "switchover('n1')", "pause()", "resume()",
            "reinit('n1')", "remove_node('n1')", "add_node('n1')", "force_new_cluster()", "restart()",
            "follow_cluster()", "discard_and_follow('')", "promote_cluster()", "adopt()");

    @Test
    @Guards(P12)
    @Timeout(120)
    void monitorsReadAndNobodyActsWhoWasNotGrantedIt() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(1).start()) {
            cluster.prepareLedger();
            var node = cluster.awaitPrimary();
            node.sql("create role watching login in role pg_monitor");
            node.sql("create role acting login; grant execute on function pg_replica.failover to acting");
            asInstalled(node);
            for (var function : READING) {
                assertThat(ask(node, "watching", function).values()).as(function + " for a monitor").isNotEmpty();
            }
            for (var function : ACTING) refused(node, "watching", function);
            assertThatThrownBy(() -> ask(node, "acting", "failover()"))
                    .hasMessageContaining("no standby can take over");
        }
    }

    /** Checks that a fresh extension refuses every function to an ordinary role. */
    static void asInstalled(Node node) {
        for (var function : READING) refused(node, "app", function);
        for (var function : ACTING) refused(node, "app", function);
    }

    private static void refused(Node node, String role, String function) {
        var refusal = catchThrowableOfType(SqlFailure.class, () -> ask(node, role, function));
        assertThat(refusal).as(function + " for " + role).isNotNull();
        assertThat(refusal.sqlState()).isEqualTo("42501");
    }

    private static Rows ask(Node node, String role, String function) throws IOException, SqlFailure {
        var target = new Target(node.files().socket().toString(), node.spec().port(), "postgres", role, "");
        try (var session = Session.open(target, LIMIT)) {
            return session.query("select * from pg_replica." + function, LIMIT);
        }
    }
}
