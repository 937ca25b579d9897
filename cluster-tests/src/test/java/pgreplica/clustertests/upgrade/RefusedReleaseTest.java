package pgreplica.clustertests.upgrade;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.ServerCopy;

/** An operator tries a rolling upgrade from the last release that is too old for one. */
@Tag("cluster")
@Tag("long")
class RefusedReleaseTest {
    private static final String OLD = "1.8.0";

    /** Without pg_replica.raft_tls that release talks in clear, and the handshake already refuses it. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    @Guards({P3, P11})
    void theOlderMajorityServesUntilItsNodesAreStoppedAndUpgraded(boolean encrypts) {
        var tooOld = FormerReleaseTest.buildNamedBy("PGREPLICA_1_8_0");
        try (var cluster = Cluster.of(3).syncMode("quorum").set("pg_replica.raft_tls", encrypts ? "on" : "off")
                .untraced().create()) {
            cluster.install(tooOld);
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var primary = cluster.awaitPrimary();
            var upgraded = cluster.others(primary).getFirst();
            var standby = cluster.others(primary).getLast();
            var writer = cluster.startWriter().awaitRows(20);

            cluster.install(ServerCopy.builtFor(primary.version()).orElseThrow());
            long mark = upgraded.logMark();
            upgraded.restart();
            if (encrypts) {
                awaitRefusal(upgraded, primary);
                awaitRefusal(upgraded, standby);
                awaitAnswer(primary, "select state = 'unreachable' and version <> '" + OLD
                        + "' from pg_replica.members() where node = '" + upgraded + "'");
            } else {
                awaitRefusalOfClearText(upgraded, mark);
                primary.awaitLog("install a newer release of pg_replica here", 0, LIMIT);
            }
            writer.awaitRows(50);
            assertThat(cluster.awaitPrimary()).isEqualTo(primary);
            if (encrypts) {
                assertThat(upgraded.logSince(mark)).containsOnlyOnce(refusal(upgraded, primary))
                        .containsOnlyOnce(refusal(upgraded, standby));
            }

            // Now the older node is the minority, and the newer ones have all that it has acknowledged.
            mark = standby.logMark();
            standby.restart();
            if (encrypts) awaitRefusal(standby, primary);
            else awaitRefusalOfClearText(standby, mark);
            cluster.awaitPrimaryOtherThan(primary);
            writer.awaitRows(20);

            primary.restart();
            var last = cluster.awaitWhole().awaitPrimary();
            writer.awaitRows(20).stop();
            assertThat(writer.acknowledgedButMissingFrom(last)).isEmpty();
            for (var node : cluster.nodes()) {
                awaitAnswer(node,
                        "select count(*) = 0 from pg_replica.check() where setting in ('releases', 'protocol')");
            }
            Checks.allNodesIdentical(cluster);
        }
    }

    private static String refusal(Node observer, Node old) {
        return old + " runs pg_replica " + OLD + ", and " + observer + " refuses releases before 2.0.0";
    }

    private static void awaitRefusal(Node observer, Node old) {
        String like = " like '%" + refusal(observer, old) + "%'";
        awaitAnswer(observer, "select count(*) = 1 from pg_replica.members() where node = '" + old
                + "' and version = '" + OLD + "' and reason" + like);
        awaitAnswer(observer, "select count(*) = 1 from pg_replica.check() where setting = 'releases' and not ok"
                + " and fix like 'Stop all such nodes%' and problem" + like);
    }

    private static void awaitRefusalOfClearText(Node observer, long mark) {
        var advice = "install a newer release of pg_replica there";
        observer.awaitLog(advice, mark, LIMIT);
        awaitAnswer(observer, "select count(*) = 1 from pg_replica.check() where setting = 'protocol' and not ok"
                + " and fix like 'Stop all nodes that run the older release%' and problem like '%" + advice + "%'");
    }

    private static void awaitAnswer(Node node, String question) {
        Await.condition(question, LIMIT, () -> node.sql(question).single().equals("t"), node::describe);
    }
}
