package pgreplica.clustertests.settings;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.settings.SharedSettingsTest.ask;
import static pgreplica.clustertests.settings.SharedSettingsTest.autoConf;
import static pgreplica.clustertests.settings.SharedSettingsTest.awaitValue;
import static pgreplica.clustertests.settings.SharedSettingsTest.set;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.StandardCopyOption;
import java.util.Comparator;
import java.util.List;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.wire.SqlFailure;

/** set() answers by what the server has afterwards, whatever else has changed its files or its catalogs. */
@Tag("cluster")
@Tag("turn")
class InEffectTest {
    private static final String HBA = "pg_hba.conf";
    private static final String OWN = "host all own 192.0.2.1/32 reject";
    private static final String GUEST = "host b,a guest 192.0.2.0 255.255.255.0 md5";
    private static final String KEPT = "host all kept 2001:db8:0::/64 md5";

    @Test
    @Guards(P12)
    @Tag("essential")
    void aRuleIsRevokedAfterAToolHasSortedTheFile() throws IOException, SqlFailure {
        // The first one does what Ansible's postgresql_pg_hba does.
        List<UnaryOperator<Stream<String>>> tools = List.of(
                lines -> commentsFirst(lines).map(it -> it.replace(GUEST, "host\ta,b\tguest\t192.0.2.0/24\tmd5")),
                lines -> commentsFirst(lines).map(it -> it.replace("all own", "all \\\r\n own") + "\r"),
                Stream::sorted);
        try (var cluster = Cluster.of(1).start()) {
            var node = cluster.awaitPrimary();
            var original = OWN + "\n" + Files.readString(node.files().hba());
            for (var tool : tools) {
                Files.writeString(node.files().hba(), original);
                var own = users(node);
                set(node, HBA, GUEST + "\n" + KEPT);
                rewrite(node, tool);
                assertThat(set(node, HBA, KEPT)).singleElement().asString().contains(": in effect");
                assertThat(users(node)).containsOnlyOnce("kept", "own").doesNotContain("guest");

                rewrite(node, InEffectTest::commentsFirst);
                node.sql("select pg_replica.apply_setting('')"); // as the node does every minute
                assertThat(users(node)).containsOnlyOnce("kept");
                assertThat(remove(node, HBA)).endsWith(": in effect");
                assertThat(users(node)).containsExactlyInAnyOrderElementsOf(own);
                assertThat(node.files().hba()).content().doesNotContain("pg_replica.set()");
            }
        }
    }

    @Test
    @Guards({P11, P12})
    void movedRulesKeepTheirPlaceAndCannotLockOutTheNodes() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(1).start()) {
            var node = cluster.awaitPrimary();
            Files.write(node.files().hba(),
                    List.of("host replication,postgres replicator all scram-sha-256", OWN, "local all postgres trust"));
            set(node, HBA, KEPT);
            rewrite(node, Stream::sorted);
            set(node, HBA, KEPT);
            assertThat(users(node)).containsExactly("kept", "own", "replicator", "postgres");
            rewrite(node, Stream::sorted);
            set(node, HBA, "host all all 192.0.2.0/24 reject");
            assertThat(users(node)).containsExactly("replicator", "all", "own", "postgres");

            // Ansible sorts the nodes' rule last. The shared "reject" must stay ahead of a wider rule that admits.
            rewrite(node, lines -> Stream.concat(lines, Stream.of("host all wide 192.0.0.0/16 md5")).sorted());
            node.sql("select pg_replica.apply_setting('')");
            assertThat(users(node)).containsExactly("replicator", "all", "own", "wide", "postgres");
        }
    }

    @Test
    @Guards(P12)
    @Tag("essential")
    void rulesThatStayOrCannotMatchGiveAWarning() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(1).set("ssl", "off").set("pg_replica.conninfo_options", "sslmode=disable")
                .start()) {
            var node = cluster.awaitPrimary();
            // Without the marks, the rule may be the administrator's own by now.
            set(node, HBA, GUEST);
            rewrite(node, lines -> lines.filter(it -> !it.startsWith("#")));
            assertThat(remove(node, HBA)).contains("01000", "needs attention",
                    "remove line " + (Files.readAllLines(node.files().hba()).indexOf(GUEST) + 1));
            set(node, HBA, GUEST);
            assertThat(set(node, HBA, "")).singleElement().asString().contains("still applies");
            assertThat(remove(node, HBA)).contains("still applies");
            assertThat(users(node)).containsOnlyOnce("guest");

            rewrite(node, lines -> lines.map(it -> it.replace(GUEST, "mistake")));
            assertThat(remove(node, HBA)).contains("keeps its former rules");
            rewrite(node, lines -> lines.filter(it -> !it.equals("mistake")));
            assertThat(remove(node, HBA)).endsWith(": in effect");
            assertThat(set(node, HBA, "hostssl all guest all md5")).singleElement().asString().contains("ssl = on");
        }
    }

    @Test
    @Guards(P11)
    @Tag("essential")
    void valuesWhoseRowsAreLostStayAndAreNotReportedAsRemoved() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(1).start()) {
            var node = cluster.awaitPrimary();
            for (var loss : List.of("drop user mapping for public server pg_replica_settings",
                    "drop extension pg_replica; create extension pg_replica")) {
                set(node, "work_mem", "77MB");
                set(node, HBA, GUEST);
                node.sql(loss);
                node.sql("select pg_replica.apply_setting('')");
                assertThat(set(node, "jit", "off")).hasSize(loss.contains("mapping") ? 2 : 1);
                assertThat(users(node)).contains("guest");
                assertThat(remove(node, "work_mem")).contains("needs attention", "share a value and then NULL");
                assertThat(autoConf(node)).contains("77MB");
                set(node, "work_mem", "77MB");
                assertThat(remove(node, "work_mem")).endsWith(": in effect");
                awaitValue(List.of(node), "work_mem", "4MB");
            }
            assertThat(ask(node, "alter system reset all")).singleElement().asString().contains("written again");
        }
    }

    @Test
    @Guards(P11)
    void aValueThatClosesTheHealthPortOrEndsAllPromotionIsRefused() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(2).start()) {
            var node = cluster.awaitWhole().awaitPrimary();
            set(node, "jit", "off");
            var before = autoConf(node);
            for (var bad : """
                    pg_replica.http_listen|8008|Write *:8008
                    pg_replica.http_listen|192.0.2.1:8008|cannot listen
                    pg_replica.http_listen|*:%d|already in use
                    pg_replica.trace_file|/missing/trace|no trace can be written
                    pg_replica.priority|0|no node could be promoted
                    pg_replica.priority|0.0|no node could be promoted
                    fsync|no|no node could be promoted""".formatted(node.spec().port()).lines().toList()) {
                var parts = bad.split("\\|");
                assertThatThrownBy(() -> set(node, parts[0], parts[1]), bad).hasMessageContaining(parts[2]);
            }
            assertThat(autoConf(node)).isEqualTo(before);

            var other = cluster.others(node).getFirst();
            var priority = "call pg_replica.set('pg_replica.priority', %s, node => '%s')";
            ask(node, priority.formatted("'50'", other));
            set(node, "pg_replica.priority", "0");
            for (var last : List.of("'0'", "NULL"))
                assertThatThrownBy(() -> ask(node, priority.formatted(last, other)))
                        .hasMessageContaining("no node could");
            remove(node, "pg_replica.priority");
            awaitValue(List.of(node), "pg_replica.priority", "100");
        }
    }

    @Test
    @Guards(P11)
    @Tag("essential")
    void aCallInATransactionSaysWhatToDo() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(1).start()) {
            var node = cluster.awaitPrimary();
            var call = "call pg_replica.set('jit', 'off')";
            for (var form : List.of("begin; %s", "select; %s", "do $$ begin execute $x$%s$x$; end $$")) {
                assertThatThrownBy(() -> ask(node, form.formatted(call)))
                        .hasFieldOrPropertyWithValue("sqlState", "2D000").hasMessageContaining(
                                "Turn autocommit on");
            }
            assertThat(ask(node, "do $$ begin " + call + "; end $$")).singleElement().asString().endsWith("in effect");
            ask(node, "create procedure public.set() language sql as 'select'; call public.set()");
        }
    }

    @Test
    @Guards(P12)
    @Tag("essential")
    void noSharedRuleMovesAboveAStricterRuleOfTheNode() throws IOException, SqlFailure {
        var nodes = "host replication,postgres replicator all scram-sha-256";
        var wide = "host b all 192.0.0.0/16 md5";
        var shared = KEPT + "\n" + wide;
        // The first puts the own rule between the shared ones. After the second, a new block follows the nodes' rule.
        List<UnaryOperator<Stream<String>>> tools = List.of(Stream::sorted,
                lines -> Stream.concat(Stream.of(nodes), lines.filter(it -> !it.startsWith("#") && !it.equals(nodes))));
        try (var cluster = Cluster.of(1).start()) {
            var node = cluster.awaitPrimary();
            for (var own : List.of(OWN, "host all own samenet scram-sha-256")) {
                for (var tool : tools) {
                    rewrite(node, _ -> Stream.of(own, nodes, "local all postgres trust"));
                    set(node, HBA, shared);
                    rewrite(node, tool);
                    node.sql("select pg_replica.apply_setting('')");
                    assertThat(users(node)).containsSubsequence("own", "all").containsOnlyOnce("all");
                    var advice = "override line " + (Files.readAllLines(node.files().hba()).indexOf(own) + 1);
                    assertThat(problem(node, "shared settings")).contains(advice);
                    assertThatThrownBy(() -> set(node, HBA, wide)).hasMessageContaining(advice);
                    rewrite(node, lines -> lines.sorted(Comparator.comparing(it -> !it.equals(own))));
                    assertThat(set(node, HBA, shared)).singleElement().asString().endsWith("in effect");
                    assertThat(users(node)).startsWith("own");
                    remove(node, HBA);
                }
            }
            // A rule for other clients is no obstacle.
            rewrite(node, _ -> Stream.of("host all own 198.51.100.0/24 reject", "host all own ::1/128 reject", nodes,
                    "local all postgres trust"));
            set(node, HBA, shared);
            rewrite(node, Stream::sorted);
            assertThat(set(node, HBA, shared)).singleElement().asString().contains("in effect");
        }
    }

    @Test
    @Guards(P12)
    void anEditOfTheSharedRulesIsNotUndoneInSilence() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(1).start()) {
            var node = cluster.awaitPrimary();
            set(node, HBA, KEPT);
            set(node, HBA, GUEST);
            rewrite(node, InEffectTest::commentsFirst);
            node.sql("select pg_replica.apply_setting('')");
            assertThat(node.log()).doesNotContain("has undone");
            for (var edited : List.of("#" + GUEST, OWN + "\n" + GUEST)) {
                long mark = node.logMark();
                rewrite(node, lines -> lines.map(it -> it.replace(GUEST, edited)));
                node.sql("select pg_reload_conf()");
                node.awaitLog("has undone that change", mark, LIMIT);
                node.sql("select pg_replica.apply_setting('')");
                assertThat(problem(node, "shared rules")).contains("has undone that change");
                set(node, HBA, GUEST);
                assertThat(problem(node, "shared rules")).isEmpty();
            }
        }
    }

    @Test
    @Guards(P12)
    void aRevokedRuleIsReportedUntilItIsRemovedOrKept() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(1).start()) {
            var node = cluster.awaitPrimary();
            set(node, HBA, GUEST);
            rewrite(node, lines -> lines.filter(it -> !it.startsWith("#")));
            set(node, HBA, KEPT);
            assertThat(remove(node, HBA)).contains("still applies");
            assertThat(problem(node, "effect of set()")).contains("still applies", "# not shared");
            rewrite(node, lines -> lines.map(it -> it.replace(GUEST, GUEST + " # not shared")));
            node.sql("select pg_reload_conf()");
            Await.condition("check() is content", LIMIT,
                    () -> problem(node, "effect of set()").isEmpty(), node::describe);
            // A rule that had left the file is the node's own when it returns.
            rewrite(node, lines -> Stream.concat(lines, Stream.of(KEPT)));
            assertThat(remove(node, HBA)).endsWith(": in effect");
        }
    }

    @Test
    @Guards(P11)
    void anArchiveCommandNeedsArchiveMode() throws IOException, SqlFailure {
        try (var cluster = Cluster.of(1).set("archive_mode", "off").start()) {
            var node = cluster.awaitPrimary();
            assertThat(set(node, "archive_command", "")).singleElement().asString().endsWith("in effect");
            assertThat(set(node, "archive_command", "true")).singleElement().asString().contains("needs attention");
            set(node, "archive_mode", "on");
            assertThat(set(node, "archive_command", "true")).noneMatch(said -> said.contains("needs attention"));
            assertThat(problem(node, "effect of set()")).contains("archive_mode = on");
            node.stop();
            node.start();
            assertThat(set(cluster.awaitPrimary(), "archive_command", "true")).singleElement().asString()
                    .endsWith("in effect");
            assertThat(problem(node, "effect of set()")).isEmpty();
        }
    }

    private static String problem(Node node, String row) {
        return String.join("\n",
                node.sql("select problem from pg_replica.check() where not ok and setting = '" + row + "'").column(0));
    }

    private static Stream<String> commentsFirst(Stream<String> lines) {
        return lines.filter(it -> !it.isBlank()).sorted(Comparator.comparing(it -> !it.startsWith("#")));
    }

    /** Replaces the file in one step, because the node may read it at any time. */
    private static void rewrite(Node node, UnaryOperator<Stream<String>> tool) throws IOException {
        var file = node.files().hba();
        var copy = Files.copy(file, file.resolveSibling("rewritten"), StandardCopyOption.COPY_ATTRIBUTES);
        Files.write(copy, tool.apply(Files.readString(file).lines()).toList());
        Files.move(copy, file, StandardCopyOption.ATOMIC_MOVE);
    }

    private static List<String> users(Node node) {
        return node.sql("select user_name[1] from pg_hba_file_rules order by line_number").column(0);
    }

    private static String remove(Node node, String name) throws IOException, SqlFailure {
        return String.join("\n", ask(node, "call pg_replica.set('" + name + "', NULL)"));
    }
}
