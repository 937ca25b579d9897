package pgreplica.clustertests.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P12;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Recipe;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.harness.Await;
import pgreplica.harness.Node;
import pgreplica.harness.run.Ports;
import pgreplica.harness.wire.Rows;
import pgreplica.harness.wire.Session;
import pgreplica.harness.wire.SqlFailure;
import pgreplica.harness.wire.Target;

/** The tables of settings.md, monitoring.md, security.md and virtual-address.md, compared with a running cluster. */
@Tag("cluster")
class ReferenceTest {
    private static final Map<String, String> CONTEXTS = Map.of("restart", "postmaster", "reload", "sighup", "at",
            "superuser", "in", "user");
    private static final Map<String, Integer> UNITS = Map.of("ms", 1, "s", 1000, "min", 60_000, "minutes", 60_000,
            "hour", 3_600_000, "MB", 1);

    @Test
    @Guards(P11)
    void settingsHaveTheirDefaultsAndTakeEffectAsPrinted() throws Exception {
        var page = page("settings.md");
        var rows = Pattern.compile("(?m)^\\| `(pg_replica\\.\\w+)` \\| ([^|]+) \\| (\\w+)[^|]* \\| ").matcher(page)
                .results().toList();
        assertThat(rows).hasSizeGreaterThan(25);
        SharedCluster.use(cluster -> {
            var node = cluster.awaitPrimary();
            for (var row : rows) {
                assertThat(node.sql("select boot_val, context from pg_settings where name = '" + row.group(1) + "'")
                        .values()).as(row.group(1))
                        .containsExactly(List.of(asInPgSettings(row.group(2)), CONTEXTS.get(row.group(3))));
            }
            var ranges = Pattern.compile("(?m)^\\| `(pg_replica\\.\\w+)` .* From (.+) to (.+) \\|$").matcher(page)
                    .results()
                    .toList();
            assertThat(ranges).hasSizeGreaterThan(4).allSatisfy(row -> assertThat(
                    node.sql("select min_val, max_val from pg_settings where name = '" + row.group(1) + "'").values())
                    .as(row.group(1))
                    .containsExactly(List.of(asInPgSettings(row.group(2)), asInPgSettings(row.group(3)))));
            for (var name : List.of("max_wal_senders", "max_replication_slots", "max_worker_processes")) {
                int added = Integer.parseInt(found("(?m)^\\|[^|]*`" + name + "`[^|]*\\| your value plus (\\d+)", page)
                        .getFirst());
                assertThat(node.sql("select setting::int - coalesce((select f.setting from pg_file_settings f "
                        + "where f.name = s.name order by seqno desc limit 1), boot_val)::int "
                        + "from pg_settings s where name = '" + name + "'").single()).as(name)
                        .isEqualTo(String.valueOf(added));
            }
        });
    }

    private static String asInPgSettings(String printed) {
        if (printed.startsWith("none")) return "";
        if (printed.startsWith("as in")) return "0";
        var words = printed.replace("`", "").split(" ");
        if (words.length == 1 || !UNITS.containsKey(words[1])) return words[0];
        return String.valueOf(Integer.parseInt(words[0]) * UNITS.get(words[1]));
    }

    @Test
    @Guards(P11)
    void theHttpPortHasThePathsAndMetricsThatArePrinted() throws Exception {
        var page = page("monitoring.md");
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            var address = "127.0.0.1:" + Ports.reserve(1, cluster.blueprint().home()).getFirst();
            reload(primary, Map.of("pg_replica.http_listen", address));
            Await.condition("the port has the findings of check()", LIMIT,
                    () -> body(address, "/metrics").contains("pg_replica_problems"), primary::describe);
            var cells = String.join(" ", found("(?m)^\\| (`[^|]+) \\|", page));
            assertThat(found("`(/[\\w-]*)`", cells)).hasSizeGreaterThan(20)
                    .allSatisfy(path -> assertThat(open(address, path).getResponseCode()).as(path).isIn(200, 503));
            assertThat(open(address, "/standby-leader").getResponseCode()).isEqualTo(404);
            assertThat(open(address, "/replica?tag_zone=a").getResponseCode()).isEqualTo(400);
            assertThat(found("(?m)^# TYPE pg_replica(\\w+)", body(address, "/metrics")))
                    .containsExactlyInAnyOrderElementsOf(found("`(?:pg_replica)?(_\\w+)`", cells));
            reload(primary, Map.of());
        });
    }

    @Test
    @Guards(P12)
    void rolesSeeAndDoWhatIsPrinted() throws Exception {
        var queries = Recipe.blocksIn("monitoring.md", "What to watch");
        SharedCluster.use(cluster -> {
            var node = cluster.awaitPrimary();
            node.sql("create role reference_monitor login in role pg_monitor; create role reference_user login");
            for (var query : queries) {
                Await.condition("no rows of " + query, LIMIT,
                        () -> ask(node, "reference_monitor", String.join(" ", query)).values().isEmpty(),
                        () -> node.sql(String.join(" ", query)).values().toString());
            }
            for (var name : List.of("role_change_command", "health_check_command", "clone_command", "conninfo_options",
                    "other_cluster", "secret_file", "passfile", "state_dir")) {
                assertThat(ask(node, "reference_monitor", "show pg_replica." + name).values()).hasSize(1);
                assertThatThrownBy(() -> ask(node, "reference_user", "show pg_replica." + name))
                        .hasMessageContaining("pg_read_all_settings");
            }
            ask(node, "reference_user",
                    "call pg_replica.wait_for('" + ask(node, "reference_user", "select pg_replica.last_commit()")
                            .single() + "')");
            node.sql("grant execute on function pg_replica.found, pg_replica.join to reference_user");
            for (var call : List.of("found('n1')", "join('n1', 'secret')")) {
                assertThatThrownBy(() -> ask(node, "reference_user", "select pg_replica." + call))
                        .hasMessageContaining("must be superuser");
            }
            node.sql("drop owned by reference_user; drop role reference_user, reference_monitor");
        });
    }

    @Test
    @Guards(P11)
    void theRoleChangeCommandGetsItsVariablesAndIsLoggedByAReload() throws Exception {
        SharedCluster.use(cluster -> {
            var node = cluster.awaitPrimary();
            var told = node.files().socket().resolve("told");
            var command = "echo $PGREPLICA_ROLE $PGREPLICA_NODE $PGREPLICA_TIMELINE $(" + node.program("psql") + " -U "
                    + node.superuser("postgres").user() + " -XAtc 'show pg_replica.node_name' postgres) >" + told
                    + ".new && mv " + told + ".new " + told;
            long mark = node.logMark();
            reload(node, Map.of("pg_replica.role_change_command", command));
            Await.condition("the command has run", LIMIT, () -> Files.exists(told), node::describe);
            assertThat(told).hasContent("primary " + node + " "
                    + node.sql("select timeline from pg_replica.status()").single() + " " + node);
            assertThat(node.logSince(mark).lines().filter(line -> line.contains(told.toString()))).singleElement()
                    .asString().contains("parameter \"pg_replica.role_change_command\" changed to");
            reload(node, Map.of());
            Files.delete(told);
        });
    }

    @Test
    @Guards(P11)
    void checkReportsPausedReplayTooFewSlotsAndWrongSettings() throws Exception {
        SharedCluster.use(cluster -> {
            var node = cluster.others(cluster.awaitPrimary()).getFirst();
            assertThat(node.sql("select value from pg_replica.check() where setting = 'built for' and ok").single())
                    .startsWith("PostgreSQL ");
            node.sql("select pg_wal_replay_pause()");
            awaitReported(node, "replay", true);
            node.sql("select pg_wal_replay_resume()");
            awaitReported(node, "replay", false);

            node.sql("select pg_create_physical_replication_slot('reference_' || i) from generate_series(1, "
                    + "current_setting('max_replication_slots')::int - (select count(*) from pg_replication_slots)) i");
            awaitReported(node, "replication slots", true);
            node.sql("select pg_drop_replication_slot(slot_name) from pg_replication_slots "
                    + "where slot_name like 'reference%'");
            awaitReported(node, "replication slots", false);

            Files.setPosixFilePermissions(node.files().secret(), PosixFilePermissions.fromString("rw-r--r--"));
            awaitReported(node, "pg_replica.secret_file", true);
            Files.setPosixFilePermissions(node.files().secret(), PosixFilePermissions.fromString("rw-r-----"));
            awaitReported(node, "pg_replica.secret_file", false);
            Files.setPosixFilePermissions(node.files().secret(), PosixFilePermissions.fromString("rw-------"));

            reload(node, Map.of("pg_replica.sync_standbys", "3"));
            awaitReported(node, "pg_replica.sync_standbys", true);
            reload(node, Map.of());
            awaitReported(node, "pg_replica.sync_standbys", false);
        });
    }

    @Test
    @Guards(P11)
    void aViewOnMembersHoldsUpTheUpdateFromTheFirstRelease() throws Exception {
        SharedCluster.use(cluster -> {
            var node = cluster.awaitPrimary();
            node.sql("create database reference");
            node.sql("reference", "create extension pg_replica version '1.0.0'");
            node.sql("reference", "create view nodes as select node from pg_replica.members()");
            assertThatThrownBy(() -> node.sql("reference", "alter extension pg_replica update"))
                    .hasMessageContaining("depend");
            node.sql("reference", "drop view nodes; alter extension pg_replica update to '1.1.0'");
            node.sql("reference", "create view nodes as select node from pg_replica.members()");
            node.sql("reference", "alter extension pg_replica update");
            node.sql("drop database reference with (force)");
        });
    }

    private static void awaitReported(Node node, String row, boolean reported) {
        var problems = "select setting from pg_replica.check() where not ok";
        Await.condition("check() reports " + row + ": " + reported, LIMIT,
                () -> node.sql(problems).column(0).contains(row) == reported,
                () -> node.sql(problems).values().toString());
    }

    private static void reload(Node node, Map<String, String> settings) {
        node.reconfigure(settings);
        node.sql("select pg_reload_conf()");
    }

    private static Rows ask(Node node, String role, String sql) {
        var target = new Target(node.files().socket().toString(), node.spec().port(), "postgres", role, "");
        try (var session = Session.open(target, LIMIT)) {
            return session.query(sql, LIMIT);
        } catch (IOException | SqlFailure failure) {
            throw new IllegalStateException(failure.getMessage(), failure);
        }
    }

    private static HttpURLConnection open(String address, String path) throws IOException {
        var connection = (HttpURLConnection) URI.create("http://" + address + path).toURL().openConnection();
        connection.setReadTimeout((int) LIMIT.toMillis());
        return connection;
    }

    private static String body(String address, String path) {
        try (var in = open(address, path).getInputStream()) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8);
        } catch (IOException notListeningYet) {
            return "";
        }
    }

    private static List<String> found(String pattern, String text) {
        return Pattern.compile(pattern).matcher(text).results().map(result -> result.group(1)).toList();
    }

    private static String page(String name) throws IOException {
        return Files.readString(Path.of(System.getProperty("user.dir")).resolveSibling("docs").resolve(name));
    }
}
