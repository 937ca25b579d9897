package pgreplica.clustertests.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.wire.Rows;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;
import pgreplica.harness.wire.Target;

/** Which roles may call the functions that read, and which those that act. */
@Tag("cluster")
public class PrivilegesTest {
    private static final List<String> READING = List.of("status()", "members()", "history()", "rules()", "check()",
            "url()", "connection_string()");
    private static final List<String> ACTING = List.of("failover()", "switchover('n1')", "pause()", "resume()",
            "reinit('n1')", "remove_node('n1')", "add_node('n1')", "force_new_cluster()", "restart()",
            "follow_cluster()", "discard_and_follow('')", "promote_cluster()", "adopt()", "reinit('n1', true)");

    @Test
    @Guards(P12)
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
            node.sql("grant execute on function pg_replica.reinit(text) to acting");
            assertThatThrownBy(() -> ask(node, "acting", "reinit('n1')")).hasMessageContaining("it is the primary");
            refused(node, "acting", "reinit('n1', true)");
        }
    }

    /** The update to 1.3.0 adds no column to a function that a view uses. That to 1.5.0 makes up for it. */
    @Test
    @Guards(P12)
    void anUpdateKeepsGrantsAndViews() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            primary.sql("create database updated");
            try {
                for (var view : List.of("", "; create view nodes as select * from pg_replica.members()")) {
                    primary.sql("updated", "drop extension if exists pg_replica");
                    primary.sql("updated", "create extension pg_replica version '1.2.0'" + view);
                    primary.sql("updated", "alter extension pg_replica update");
                    assertThat(primary.sql("updated", "select has_function_privilege('pg_monitor',"
                            + " 'pg_replica.members()', 'execute') || ' ' || (to_jsonb(m) ? 'replay_lag_bytes')"
                            + " from pg_replica.members() m limit 1").single()).isEqualTo("true true");
                }
                assertThat(primary.sql("updated", "table nodes").values()).hasSize(3);
            } finally {
                primary.sql("drop database updated with (force)");
            }
        });
    }

    /** Checks that a fresh extension refuses every function to an ordinary role. */
    public static void asInstalled(Node node) {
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
