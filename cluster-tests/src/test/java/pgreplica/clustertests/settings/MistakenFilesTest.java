package pgreplica.clustertests.settings;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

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
    private static final String STANDS_IN = "reloads with the last good settings";

    @Test
    @Guards(P11)
    void aNewPrimaryGetsPastTheMistake() throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var writer = cluster.startWriter().awaitRows(20);
            var edited = new HashMap<Node, String>();
            for (var node : cluster.nodes()) {
                reloadWithASyntaxError(node);
                edited.put(node, filesOf(node));
                awaitNextStart(node, "f");
            }

            former.kill();
            var next = cluster.awaitPrimaryOtherThan(former);
            writer.awaitRows(20).stop();
            assertThat(writer.acknowledgedButMissingFrom(next)).isEmpty();
            assertThat(next.log()).contains(STANDS_IN);
            for (var other : cluster.others(next)) assertThat(other.log()).doesNotContain(STANDS_IN);
            awaitFiles(next, edited.get(next));
            awaitNextStart(next, "f");
        }
    }

    /** Nobody has reloaded these edits: an included file is renamed, and root adds one that only root may read. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void aPrimaryGoesOnAloneWithTheSettingsThatItHad() throws IOException {
        try (var cluster = Cluster.of(3).layout(Layout.WITNESS).create()) {
            var primary = cluster.nodes().getFirst();
            var config = primary.files().config();
            var included = Files.createDirectory(config.resolveSibling("conf.d"));
            var memory = Files.writeString(config.resolveSibling("memory.conf"),
                    "work_mem = 77MB\napp.note = 'it''s\\n1 \\\\'\n");
            Files.writeString(config, "include 'memory.conf'\ninclude_dir 'conf.d'\n", StandardOpenOption.APPEND);
            cluster.startAll();
            assertThat(cluster.awaitWhole().awaitPrimary()).isEqualTo(primary);
            var standby = cluster.others(primary).getFirst();
            primary.sql("create extension if not exists pg_replica");
            Quorums.awaitOneMind(cluster, 1, List.of(standby));
            Files.move(memory, config.resolveSibling("postgresql.conf.new"));
            Files.createFile(included.resolve("secret.conf"), PosixFilePermissions.asFileAttribute(Set.of()));
            var edited = filesOf(primary);

            standby.kill();
            primary.sql("postgres", "create table written ()", Cluster.PRIMARY_LIMIT);
            assertThat(primary.sql("show work_mem").single()).isEqualTo("77MB");
            assertThat(primary.sql("show app.note").single()).isEqualTo("it's\n1 \\");
            awaitFiles(primary, edited);

            standby.start();
            Quorums.awaitOneMind(cluster, 1, List.of(standby));
            awaitFiles(primary, edited);
        }
    }

    /** The files are as a crash in that second leaves them. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void theOperatorsFileComesBackAfterACrash() throws IOException {
        try (var cluster = Cluster.of(1).start()) {
            var node = cluster.awaitPrimary();
            node.kill();
            var config = node.files().config();
            var accepted = Files.readString(config);
            Files.writeString(config, SYNTAX_ERROR, StandardOpenOption.APPEND);
            var edited = filesOf(node);
            Files.move(config, Path.of(config + ".pg_replica-aside"));
            Files.writeString(config, "# pg_replica reloads with this stand-in. Your file has the ending "
                    + ".pg_replica-aside, and comes back.\n" + accepted);
            node.start();
            cluster.awaitPrimary().sql("create table written ()");
            awaitFiles(node, edited);
        }
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void aStandbyWithAReadOnlyDirectoryIsPromotedOnlyWhenItCanReload() throws IOException {
        try (var cluster = Quorums.of(3).start()) {
            var former = cluster.awaitWhole().awaitPrimary();
            var mended = cluster.others(former).getLast();
            for (var node : cluster.nodes()) {
                Files.writeString(node.files().config(), SYNTAX_ERROR, StandardOpenOption.APPEND);
                Exec.run(List.of("chmod", "a-w", node.files().config().getParent().toString()));
                node.sql("select pg_reload_conf()");
            }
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

    /** The name, inode, owner, mode and time of each file beside postgresql.conf; empty if one is just going. */
    private static String filesOf(Node node) {
        var listing = Exec.attempt(List.of("find", node.files().config().getParent().toString(), "-type", "f",
                "-printf", "%p %i %u %m %T@\\n"));
        return listing.ok() ? listing.output().lines().sorted().collect(Collectors.joining("\n")) : "";
    }

    private static void awaitFiles(Node node, String files) {
        assertThat(files).contains("postgresql.conf");
        Await.condition("the operator's files are as they were", Cluster.PRIMARY_LIMIT,
                () -> filesOf(node).equals(files), () -> files + "\nare now\n" + filesOf(node));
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
