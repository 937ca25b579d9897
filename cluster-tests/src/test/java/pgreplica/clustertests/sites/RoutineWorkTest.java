package pgreplica.clustertests.sites;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.install.JoinTest;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Habits;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.Trees;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/**
 * A cluster that found() and join() have made has a standby cluster, an external standby and a backup tool attached. It
 * goes through the procedures of operations.md and security.md. A switchover follows each of them, because open
 * connections hide what a procedure has broken.
 */
@Tag("cluster")
@Tag("long")
class RoutineWorkTest {
    private static final String OPERATIONS = "operations.md";
    private static final String HOME = "/var/lib/postgresql";
    private static final String OWN_FILES = HOME + "/15/main.pg_replica";
    private static final String NEW_ADDRESS = "127.0.0.2";

    /** Ordinary servers that have the extension's files. */
    private Cluster servers;
    private Cluster remote;
    private final List<Node> site = new ArrayList<>();
    private final Map<Node, String> movedTo = new HashMap<>();
    private List<Node> second;
    /** One of the nodes of the second site. */
    private Node follower;
    private Node external;
    private Process tool;
    private int switchovers;

    @AfterEach
    void end() throws InterruptedException {
        stopTool();
        if (remote != null) remote.close();
        if (servers != null) servers.close();
    }

    @Test
    @Guards(P11)
    void allThatIsAttachedFollowsAfterEachProcedure() throws IOException, InterruptedException {
        install();
        changeTheSecret();
        switchOverAndSeeAllFollow();
        narrowTheRules();
        switchOverAndSeeAllFollow();

        var added = servers.node("n5");
        site.add(added);
        join(added);
        tellWhatIsAttachedAbout(added);
        switchOverAndSeeAllFollow(added);

        var replaced = standby();
        replaced.kill();
        replaced.wipeData();
        Trees.delete(ownFiles(replaced));
        join(replaced);
        switchOverAndSeeAllFollow(replaced);

        var moved = standby();
        move(moved);
        tellWhatIsAttachedAbout(moved);
        switchOverAndSeeAllFollow(moved);

        applyASettingThatNeedsARestart();
        switchOverAndSeeAllFollow();
        changeThePassword("chosen");
        changeThePassword("chosen-anew");
        switchOverAndSeeAllFollow();
    }

    private void install() throws IOException {
        servers = ordinaryServers(5);
        remote = ordinaryServers(4);
        // The harness gives n1 a role "replicator", which found() would not use. So n1 is no node at either site.
        external = servers.node("n1");
        external.reconfigure(Map.of("shared_preload_libraries", "", "wal_retrieve_retry_interval", "500"));
        site.addAll(servers.nodes().subList(1, 4));
        second = remote.nodes().subList(1, 4);
        follower = second.getFirst();
        found(site);
        awaitWhole();
        primary().sql("create table switchovers ()");

        Recipe.in(Sites.PAGE, "Prepare the second site").getFirst()
                .with("scp a1:" + OWN_FILES, "cp " + ownFiles(site.getFirst()))
                .with(OWN_FILES, ownFiles(follower).toString()).followOn(remote, follower);
        found(second);
        awaitWhole(second);
        nameTheFirstSite();
        var naming = Recipe.in(Sites.PAGE, "Tell each site about the other").get(1).with("host=b1,b2,b3",
                Sites.where(second));
        site.forEach(node -> naming.followOn(servers, node));
        Recipe.in(Sites.PAGE, "Start the standby cluster").getFirst().followOn(remote, primaryOf(second));

        ExternalStandby.attach(servers, primary(), where(), servers, external);
        primary().sql("select pg_create_physical_replication_slot('tool', true)");
        startTool();
        seeAllFollow();
    }

    private static Cluster ordinaryServers(int count) {
        var cluster = Cluster.of(count).plain().set("shared_preload_libraries", "pg_replica").create();
        cluster.nodes().forEach(node -> node.launchedBy(Habits.atHome(node)));
        return cluster;
    }

    private void found(List<Node> nodes) throws IOException {
        for (var node : nodes) startOrdinary(node);
        assertThat(JoinTest.install(nodes.getFirst(), "found('" + list(nodes) + "')"))
                .doesNotContain("is asynchronous");
        for (var node : nodes.subList(1, 3)) JoinTest.install(node, joinCall(nodes));
        nodes.reversed().forEach(Node::restart);
    }

    /** Starts a server that admits nobody over the network, so that only the rules of the manual count. */
    private static void startOrdinary(Node node) throws IOException {
        node.reconfigure(Map.of("shared_preload_libraries", ""));
        Files.writeString(node.files().hba(), "local all all trust\n");
        node.start().awaitAccepting(LIMIT);
    }

    private void join(Node node) throws IOException {
        startOrdinary(node);
        JoinTest.install(node, joinCall(site));
        node.restart();
        awaitWhole();
    }

    private String joinCall(List<Node> nodes) throws IOException {
        var running = nodes.stream().filter(node -> Files.exists(ownFiles(node))).findFirst().orElseThrow();
        return "join('" + list(nodes) + "', '" + Files.readString(ownFiles(running).resolve("secret")).strip() + "')";
    }

    /** The standby cluster is the first to finish, so it has to keep the former password for a while. */
    private void changeTheSecret() throws IOException {
        var steps = Recipe.in(OPERATIONS, "Change the secret");
        var password = Files.readString(ownFiles(follower).resolve("passfile"));
        Function<Node, String> copy = node -> node.files().home().resolve("new-secret").toString();
        steps.getFirst().with("~/new-secret", copy.apply(follower)).followOn(servers, follower);
        for (var node : bothSites().subList(1, 6))
            Exec.run(List.of("cp", "-p", copy.apply(follower), copy.apply(node)));
        for (var step : steps.subList(1, 3)) {
            for (var node : bothSites())
                step.with(OWN_FILES, ownFiles(node).toString()).with("~/new-secret", copy.apply(node)).followOn(servers,
                        node);
        }
        var primary = primary();
        Await.condition("the role has a new password", LIMIT,
                () -> !Exec.run(List.of("cat", ownFiles(primary).resolve("passfile").toString())).strip()
                        .equals(password.strip()),
                primary::describe);
    }

    private void narrowTheRules() throws IOException {
        for (var node : bothSites()) editRules(node, "replicator all scram", "replicator 127.0.0.0/8 scram");
        primary().sql("call pg_replica.set('pg_hba.conf', 'host replication reports 127.0.0.0/8 scram-sha-256')");
    }

    private static void editRules(Node node, String before, String after) throws IOException {
        var rules = Files.readString(node.files().hba());
        assertThat(rules).contains(before);
        Files.writeString(node.files().hba(), rules.replace(before, after));
        node.sql("select pg_reload_conf()");
    }

    /** The former address stays on this machine, so the node must stop listening for Raft traffic there. */
    private void move(Node node) throws IOException {
        movedTo.put(node, NEW_ADDRESS);
        node.sql("alter system set pg_replica.nodes = '" + list(site) + "'");
        node.sql("alter system set listen_addresses = '" + NEW_ADDRESS + "'");
        Recipe.in(OPERATIONS, "Change the address of a node").getFirst().with("10.0.1.3", NEW_ADDRESS).followOn(servers,
                node);
        node.restart();
        for (var other : site) if (other != node) other.awaitLog("node " + node + " is at " + NEW_ADDRESS, 0, LIMIT);
        awaitWhole();
    }

    /** operations.md, "Update the lists of nodes elsewhere". Until then check() at the second site misses it. */
    private void tellWhatIsAttachedAbout(Node node) throws IOException, InterruptedException {
        Await.condition("the second site misses " + node, LIMIT,
                () -> problems(follower).contains("its node " + node + " runs"), () -> problems(follower));
        nameTheFirstSite();
        var conninfo = external.sql("show primary_conninfo").single().replace("'", "''");
        external.sql("alter system set primary_conninfo = '" + conninfo + " " + where() + "'");
        external.sql("select pg_reload_conf()");
        stopTool();
        startTool();
    }

    private void nameTheFirstSite() throws IOException {
        var naming = Recipe.in(Sites.PAGE, "Tell each site about the other").getFirst().with("host=a1,a2,a3", where());
        second.forEach(node -> naming.followOn(remote, node));
    }

    private void applyASettingThatNeedsARestart() throws IOException {
        var primary = primary();
        primary.sql("call pg_replica.set('shared_buffers', '20MB')");
        var pending = "select count(*) from pg_replica.members() where pending_restart::text like '%shared_buffers%'";
        Await.condition("all nodes wait for a restart", LIMIT, () -> answer(primary, pending).equals("" + site.size()),
                primary::describe);
        var call = Recipe.blocksIn(OPERATIONS, "Apply settings that need a restart").getFirst().getFirst();
        restartFirstSite(new Recipe(List.of(new Recipe.Step("psql -c '" + call + "'", Optional.empty()))));
        for (var node : site) assertThat(node.sql("show shared_buffers").single()).isEqualTo("20MB");
    }

    private void restartFirstSite(Recipe call) {
        var former = primary();
        call.followOn(servers, former);
        former.awaitStreaming(LIMIT);
        awaitWhole();
    }

    private void changeThePassword(String password) throws IOException {
        for (var node : bothSites())
            Files.writeString(ownFiles(node).resolve("passfile"), "*:*:*:replicator:" + password + "\n");
        primary().sql("alter role replicator password '" + password + "'");
        var failed = "select coalesce(string_agg(problem, '; '), '') from pg_replica.check()"
                + " where (setting like 'connection to %' or setting = 'other cluster') and not ok";
        for (var node : bothSites()) {
            Await.condition(node + " logs in with the new password", LIMIT, () -> answer(node, failed).isEmpty(),
                    () -> answer(node, failed) + node.describe());
        }
    }

    private void switchOverAndSeeAllFollow() {
        awaitWhole();
        switchOverAndSeeAllFollow(standby());
    }

    private void switchOverAndSeeAllFollow(Node target) {
        Checks.switchOver(primary(), target);
        awaitWhole();
        target.sql("insert into switchovers default values");
        switchovers++;
        seeAllFollow();
    }

    private void seeAllFollow() {
        var primary = primary();
        for (var reader : Stream.concat(second.stream(), Stream.of(external)).toList()) {
            Await.condition(reader + " follows after switchover " + switchovers, LIMIT,
                    () -> answer(reader, "select count(*) from switchovers").equals("" + switchovers),
                    reader::describe);
        }
        var confirmed = "select count(*) from pg_replication_slots where slot_name = 'tool' and active"
                + " and restart_lsn >= '" + primary.sql("select pg_current_wal_flush_lsn()").single() + "'";
        Await.condition("the backup tool follows after switchover " + switchovers, LIMIT,
                () -> answer(primary, confirmed).equals("1"), primary::describe);
        for (var node : List.of(follower, primary)) {
            Await.condition(node + " finds no problem with the other site", LIMIT, () -> problems(node).isEmpty(),
                    () -> problems(node));
        }
    }

    /** pg_receivewal tries again only once its first connection has succeeded, so this waits for that. */
    private void startTool() throws IOException {
        var primary = primary();
        var senders = "select count(*) from pg_stat_replication where application_name = 'pg_receivewal'";
        Await.condition("no tool runs", LIMIT, () -> answer(primary, senders).equals("0"), primary::describe);
        var received = external.files().home().resolve("received");
        Account.forServers().own(Files.createDirectories(received));
        tool = Exec.builder(external.command("pg_receivewal", "--synchronous", "--slot=tool", "--directory=" + received,
                "--dbname=" + where() + " user=reports password=reports-password target_session_attrs=read-write"),
                Map.of("HOME", external.files().home().toString())).redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.DISCARD).start();
        Await.condition("the tool streams", LIMIT,
                () -> answer(primary, senders + " and state = 'streaming'").equals("1"), primary::describe);
    }

    private void stopTool() throws InterruptedException {
        if (tool == null) return;
        tool.descendants().forEach(ProcessHandle::destroyForcibly);
        tool.destroyForcibly().waitFor();
    }

    private static String problems(Node node) {
        return answer(node, "select coalesce(string_agg(problem, '; '), '') from pg_replica.check()"
                + " where setting = 'other cluster' and not ok");
    }

    /** The failure's text stands for the answer of a server that restarts. */
    private static String answer(Node node, String query) {
        try {
            return node.sql(query).single();
        } catch (HarnessException notNow) {
            return notNow.toString();
        }
    }

    private void awaitWhole() {
        awaitWhole(site);
    }

    private static void awaitWhole(List<Node> nodes) {
        var ready = "select count(*) from pg_replica.members() where voter and (state = 'primary' or can_take_over)";
        Await.condition("all nodes can take over", LIMIT,
                () -> answer(primaryOf(nodes), ready).equals("" + nodes.size()),
                () -> describe(nodes));
    }

    private Node primary() {
        return primaryOf(site);
    }

    private static Node primaryOf(List<Node> nodes) {
        return Await.value("the site has a primary", LIMIT, () -> nodes.stream().filter(Node::isWritable).findFirst(),
                () -> describe(nodes));
    }

    private static String describe(List<Node> nodes) {
        return nodes.stream().map(Node::describe).collect(Collectors.joining());
    }

    private Node standby() {
        return site.get((site.indexOf(primary()) + 1) % site.size());
    }

    private List<Node> bothSites() {
        return Stream.concat(second.stream(), site.stream()).toList();
    }

    private static Path ownFiles(Node node) {
        return Path.of(node.files().data() + ".pg_replica");
    }

    private String host(Node node) {
        return movedTo.getOrDefault(node, node.spec().host());
    }

    private String each(Function<Node, String> what) {
        return site.stream().map(what).collect(Collectors.joining(","));
    }

    private String list(List<Node> nodes) {
        return nodes.stream().map(node -> node.spec().listed().replace(node.spec().host(), host(node)))
                .collect(Collectors.joining(","));
    }

    private String where() {
        return "host=" + each(this::host) + " port=" + each(node -> "" + node.spec().port());
    }
}
