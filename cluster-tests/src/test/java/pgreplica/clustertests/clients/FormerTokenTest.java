package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P17;

import java.io.IOException;
import java.util.HashMap;
import java.util.Map;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SharedCluster;
import pgreplica.clustertests.upgrade.FormerReleaseTest;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;
import pgreplica.harness.run.ServerCopy;

/** A commit token is a released format. extension/test/golden_token_test.c holds a literal one. */
@Tag("cluster")
class FormerTokenTest {
    /** The golden takes the time from a stand-in for the core, so this pins what the core really publishes. */
    @Test
    @Guards(P17)
    void aTokenAddsTheMillisecondsOfThePromotionToTheStartOfItsTimeline() throws Exception {
        SharedCluster.use(cluster -> {
            var primary = cluster.awaitPrimary();
            var mark = "select to_hex((fork_lsn - '0/0' + extract(epoch from at) * 1000)::bigint) "
                    + "from pg_replica.history() order by at desc limit 1";
            assertThat(Tokens.committedOn(primary).split("\\.", -1)[3]).isEqualTo(primary.sql(mark).single());
        });
    }

    @Test
    @Guards(P17)
    @Tag("long")
    void eachReleaseAnswersForTheTokensOfTheOtherDuringAnUpgrade() throws IOException {
        var former = FormerReleaseTest.buildNamedBy("PGREPLICA_FORMER");
        try (var cluster = Cluster.of(3).syncMode("quorum").untraced().create()) {
            cluster.install(former);
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            var first = cluster.awaitPrimary();
            var expected = new HashMap<String, String>();
            addTokensAndAsk(first, expected);

            var upgraded = cluster.others(first).getFirst();
            var old = cluster.others(first).getLast();
            cluster.install(ServerCopy.builtFor(first.version()).orElseThrow());
            upgraded.restart();
            cluster.awaitWhole();
            Checks.switchOver(first, upgraded);
            addTokensAndAsk(cluster.awaitWhole().awaitPrimary(), expected);

            Checks.switchOver(upgraded, old);
            assertThat(release(cluster.awaitWhole().awaitPrimary())).isNotEqualTo(release(upgraded));
            addTokensAndAsk(old, expected);
        }
    }

    private static String release(Node node) {
        return node.sql("select version from pg_replica.members() where node = '" + node + "'").single();
    }

    private static void addTokensAndAsk(Node primary, Map<String, String> expected) {
        expected.put(Tokens.committedOn(primary), "t");
        expected.put(Tokens.endedBy("rollback", primary), "f");
        expected.forEach((token, answer) -> assertThat(Tokens.ask(primary, token)).as(token).isEqualTo(answer));
    }
}
