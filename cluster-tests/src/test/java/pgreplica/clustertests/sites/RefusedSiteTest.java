package pgreplica.clustertests.sites;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static pgreplica.clustertests.sites.Sites.awaitFollowing;
import static pgreplica.clustertests.sites.Sites.awaitRows;
import static pgreplica.clustertests.sites.Sites.follow;
import static pgreplica.clustertests.sites.Sites.found;
import static pgreplica.clustertests.sites.Sites.insert;
import static pgreplica.clustertests.sites.Sites.name;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P2;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Blueprint;
import pgreplica.harness.Cluster;
import pgreplica.harness.Layout;
import pgreplica.harness.Node;
import pgreplica.harness.run.Ports;

/** The first site runs, and does not let the standby cluster in. */
@Tag("cluster")
class RefusedSiteTest {
    private static final String ROLE = "alter role " + Blueprint.REPLICATION;

    @Test
    @Guards({P2, P11})
    void onlyASiteThatIsLostIsTakenOver() throws IOException {
        try (var first = Cluster.of(3).layout(Layout.WITNESS).start(); var second = found(1)) {
            var primary = first.awaitPrimary();
            var standby = first.others(primary).getFirst();
            var witness = first.voters().getLast();
            var follower = second.nodes().getFirst();
            name(second, "host=a1,a2,a3", first);
            follow("Start the standby cluster", 0, second);
            awaitFollowing(second, first);

            assertThat(problems(follower)).isEmpty();
            theFirstSiteMustReach(follower, primary, standby);

            // The open connections go on, and only a new login fails.
            primary.sql(ROLE + " password 'another'");
            assertThat(problems(follower)).contains(address(primary) + " refuses");
            cutOff(primary);
            awaitRefusal(follower, address(primary), "28P01");
            assertThat(follower.sql("select count(lag_bytes) from pg_replica.members()").single()).isEqualTo("0");
            primary.sql(ROLE + " password '" + first.blueprint().passwords().replication() + "' connection limit 0");
            awaitRefusal(follower, address(primary), "53300");
            primary.sql(ROLE + " connection limit -1");

            list(follower, primary, witness);
            Await.condition("check() misses " + standby, LIMIT,
                    () -> problems(follower).contains("its node " + standby + " runs"), () -> problems(follower));

            // Only the standby is listed, and it streams from the primary.
            list(follower, standby);
            cutOff(primary);
            awaitRefusal(follower, address(standby), "wait a minute, or see that pg_replica.other_cluster lists all");

            // A standby that refuses does not hide the primary behind it.
            var rules = Files.readString(standby.files().hba());
            Files.writeString(standby.files().hba(), "host all " + Blueprint.REPLICATION + " all reject\n" + rules);
            standby.sql("select pg_reload_conf()");
            awaitRefusal(follower, address(standby), "28000");
            list(follower, standby, primary, witness);
            insert(first, 1);
            awaitRows(second, 1);

            // The witness is at a third place, and has no replication role.
            standby.kill();
            primary.kill();
            awaitReason(follower, "is a witness");
            follow("When the first site is lost", 0, second);
            insert(second, 2);
        }
    }

    /** Until a node has heard of its own primary, it cannot tell which primary the other site streams from. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void aRestartedNodeDoesNotBlameTheSiteThatFollowsIt() throws IOException {
        try (var first = Cluster.of(3).start(); var second = found(1)) {
            var standby = first.others(first.awaitPrimary()).getFirst();
            name(second, "host=a1,a2,a3", first);
            follow("Start the standby cluster", 0, second);
            awaitFollowing(second, first);
            list(standby, second.nodes().getFirst());
            for (int round = 0; round < 3; round++) {
                standby.restart();
                standby.awaitStreaming(LIMIT);
                Await.staysTrue("check() has no problem", Duration.ofSeconds(2), () -> problems(standby).isEmpty(),
                        () -> problems(standby));
            }
        }
    }

    /** The check behind the metrics asks other servers a minute after a reload, and then less and less often. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void theMetricsForgetAFailedLoginToTheOtherSiteAtTheNextCheck() throws IOException {
        try (var first = Cluster.of(1).start(); var second = found(1)) {
            var primary = first.awaitPrimary();
            var follower = second.nodes().getFirst();
            name(second, "host=a1,a2,a3", first);
            follow("Start the standby cluster", 0, second);
            awaitFollowing(second, first);
            int port = Ports.reserve(1, first.blueprint().home()).getFirst();
            follower.reconfigure(Map.of("pg_replica.http_listen", "127.0.0.1:" + port));
            primary.sql(ROLE + " password 'another'");
            follower.sql("select pg_reload_conf()");
            var problem = "pg_replica_check_problem{check=\"other cluster\"} 1";
            Await.condition("the metrics have the problem", LIMIT, () -> SecondSiteTest.metrics(port).contains(problem),
                    follower::describe);

            // A break in the stream changes what the node knows, which brings the next check forward.
            primary.sql(ROLE + " password '" + first.blueprint().passwords().replication() + "'");
            cutOff(primary);
            Await.condition("the metrics have no problem", Duration.ofSeconds(40),
                    () -> !SecondSiteTest.metrics(port).contains(problem), follower::describe);
        }
    }

    /** Each node of the first site has its own list, and would miss the promotion of a node that it lacks. */
    private static void theFirstSiteMustReach(Node follower, Node primary, Node standby) {
        for (var node : List.of(primary, standby)) {
            awaitProblem(node, "its node " + follower + " streams from this cluster");
            set(node, "host=127.0.0.1, 127.0.0.1");
            awaitProblem(node, "no space in a list");
            set(node, "postgresql://" + address(follower));
            awaitProblem(node, "not as a URI");
            list(node, follower);
            Await.condition(node + " has no problem", LIMIT, () -> problems(node).isEmpty(), () -> problems(node));
        }
    }

    private static void awaitProblem(Node node, String words) {
        Await.condition("check() says " + words, LIMIT, () -> problems(node).contains(words), () -> problems(node));
    }

    private static String problems(Node follower) {
        return String.join("\n", follower
                .sql("select problem from pg_replica.check() where setting = 'other cluster' and not ok").column(0));
    }

    private static String address(Node node) {
        return node.spec().host() + ":" + node.spec().port();
    }

    private static void list(Node follower, Node... servers) {
        set(follower, Sites.where(List.of(servers)));
    }

    private static void set(Node node, String otherCluster) {
        node.sql("alter system set pg_replica.other_cluster = '" + otherCluster + "'");
        node.sql("select pg_reload_conf()");
    }

    /** Open connections outlast a change of the rules. */
    private static void cutOff(Node primary) {
        primary.sql("select pg_terminate_backend(pid) from pg_stat_activity"
                + " where application_name ~ '^(follower_|pg_replica_other_cluster)'");
    }

    private static void awaitReason(Node follower, String words) {
        Await.condition(follower + " says " + words, LIMIT,
                () -> follower.sql("select coalesce(reason, '') from pg_replica.status()").single().contains(words),
                follower::describe);
    }

    private static void awaitRefusal(Node follower, String server, String answer) {
        awaitReason(follower, answer);
        assertThatThrownBy(() -> follower.sql("select pg_replica.promote_cluster(other_site_lost => true)"))
                .hasMessageContainingAll("a primary may run there", server, answer, "allow_loss");
        assertThat(problems(follower)).contains(server, answer);
        assertThat(follower.isWritable()).isFalse();
    }
}
