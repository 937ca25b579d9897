package pgreplica.clustertests.settings;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.util.Locale;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;

/** A template puts the same syntax error into the files of all servers. PostgreSQL goes on with what it has. */
@Tag("cluster")
class MistakenFilesTest {
    @Test
    @Guards(P11)
    @Tag("turn")
    void inQuorumModeAStandbyIsPromotedOnlyWhenItCanReload() throws IOException {
        try (var cluster = Quorums.of(3).start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var mended = cluster.others(former).getLast();
            for (var node : cluster.nodes()) reloadWithASyntaxError(node);
            var named = "select count(*) from pg_replica.members()"
                    + " where takeover_obstacle like '%mistake in postgresql.conf, line%'";
            Await.condition("members() names the mistakes", Cluster.PRIMARY_LIMIT,
                    () -> former.sql(named).single().equals("2"), cluster::describe);
            assertThatThrownBy(() -> former.sql("select pg_replica.failover()")).hasMessageContaining("was refused");
            former.sql("create table written ()");

            former.kill();
            mended.reconfigure(Map.of());
            assertThat(cluster.awaitPrimaryOtherThan(former)).isEqualTo(mended);
            mended.sql("insert into written default values");
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void aPrimaryThatWouldNotComeBackHandsOverOnlyWhenItIsMended() throws Exception {
        SharedCluster.use(cluster -> {
            var former = cluster.awaitPrimary();
            var asked = cluster.others(former).getFirst();
            reloadWithASyntaxError(former);
            awaitNextStart(former, "f");
            assertThatThrownBy(() -> asked.sql("select pg_replica.failover()"))
                    .hasMessageContaining(former + " would not come back as a standby: syntax error");

            former.reconfigure(Map.of());
            awaitNextStart(former, "t");
            // Spelled as its host may be.
            asked.sql("select pg_replica.switchover('" + asked.name().toUpperCase(Locale.ROOT) + "')");
            assertThat(cluster.awaitPrimaryOtherThan(former)).isEqualTo(asked);
        });
    }

    private static void awaitNextStart(Node node, String ok) {
        Await.condition("the trial of the next start", Cluster.PRIMARY_LIMIT,
                () -> node.sql("select ok from pg_replica.check() where setting = 'next start'").single().equals(ok),
                node::describe);
    }

    private static void reloadWithASyntaxError(Node node) throws IOException {
        Files.writeString(node.files().config(), "work_mem = 4MB'\n", StandardOpenOption.APPEND);
        node.sql("select pg_reload_conf()");
    }
}
