package pgreplica.clustertests.settings;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Quorums;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;
import pgreplica.harness.run.Exec;

/** A template puts the same syntax error into the files of all servers. PostgreSQL goes on with what it has. */
@Tag("cluster")
class MistakenFilesTest {
    private static final String SYNTAX_ERROR = "work_mem = 4MB'\n";

    @Test
    @Guards(P11)
    void aNewPrimaryPutsTheLastAcceptedFileBack() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var writer = cluster.startWriter().awaitRows(20);
            var accepted = new HashMap<Node, String>();
            for (var node : cluster.nodes()) {
                accepted.put(node, Files.readString(node.files().config()));
                reloadWithASyntaxError(node);
                awaitNextStart(node, "f");
            }

            former.kill();
            var next = cluster.awaitPrimaryOtherThan(former);
            writer.awaitRows(20).stop();
            assertThat(writer.acknowledgedButMissingFrom(next)).isEmpty();
            assertThat(next.files().config()).hasContent(accepted.get(next));
            assertThat(refused(next.files().config())).hasContent(accepted.get(next) + SYNTAX_ERROR);
            assertThat(next.log()).contains("has undone an edit of");
            for (var other : cluster.others(next)) {
                assertThat(other.files().config()).as("needs no reload").hasContent(accepted.get(other) + SYNTAX_ERROR);
            }
        }
    }

    /** Nobody has reloaded the edit, in which root replaces an included file by one with a misspelled setting. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void aPrimaryGoesOnAloneWithTheSettingsThatItHad() throws IOException {
        try (var cluster = Cluster.of(3).layout(Layout.WITNESS).create()) {
            var primary = cluster.nodes().getFirst();
            var included = Files.createDirectory(primary.files().home().resolve("conf.d"));
            var before = Files.writeString(included.resolve("before.conf"), "work_mem = 77MB\n");
            for (var path : List.of(included, before)) Files.setOwner(path, Files.getOwner(primary.files().config()));
            Files.writeString(primary.files().config(), "include_dir '" + included + "'\n", StandardOpenOption.APPEND);
            cluster.startAll();
            assertThat(cluster.awaitWhole().awaitPrimary()).isEqualTo(primary);
            var standby = cluster.others(primary).getFirst();
            primary.sql("create extension if not exists pg_replica");
            Quorums.awaitOneMind(cluster, 1, List.of(standby));
            Files.delete(before);
            var after = Files.writeString(included.resolve("after.conf"), "wrok_mem = 88MB\n");

            standby.kill();
            primary.sql("postgres", "create table written ()", Cluster.PRIMARY_LIMIT);
            assertThat(primary.sql("show work_mem").single()).isEqualTo("77MB");
            assertThat(refused(after)).hasContent("wrok_mem = 88MB");
            assertThat(refused(primary.files().config())).doesNotExist();
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void aStandbyThatMayNotChangeTheFileIsPromotedOnlyWhenItCanReload() throws IOException {
        try (var cluster = Quorums.of(3).start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var mended = cluster.others(former).getLast();
            for (var node : cluster.nodes()) {
                Files.writeString(node.files().config(), SYNTAX_ERROR, StandardOpenOption.APPEND);
                Exec.run(List.of("chmod", "a-w", node.files().config().toString()));
                node.sql("select pg_reload_conf()");
            }
            var named = "select count(*) from pg_replica.members()"
                    + " where takeover_obstacle like '%mistake in postgresql.conf, line%'";
            Await.condition("members() names the mistakes", Cluster.PRIMARY_LIMIT,
                    () -> former.sql(named).single().equals("2"), cluster::describe);
            assertThatThrownBy(() -> former.sql("select pg_replica.failover()")).hasMessageContaining("was refused");
            former.sql("create table written ()");

            former.kill();
            Files.delete(mended.files().config());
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

    private static Path refused(Path file) {
        return Path.of(file + ".refused");
    }

    private static void awaitNextStart(Node node, String ok) {
        Await.condition("the trial of the next start", Cluster.PRIMARY_LIMIT,
                () -> node.sql("select ok from pg_replica.check() where setting = 'next start'").single().equals(ok),
                node::describe);
    }

    private static void reloadWithASyntaxError(Node node) throws IOException {
        Files.writeString(node.files().config(), SYNTAX_ERROR, StandardOpenOption.APPEND);
        node.sql("select pg_reload_conf()");
    }
}
