package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Speed;
import pgreplica.harness.Cluster;
import pgreplica.harness.run.Account;

/** Benchmarks of the library in clients/java. ./dev clients runs them, and they print the figures of its README. */
@Tag("cluster")
@Tag("long")
@Tag("speed")
class FollowPrimarySpeedTest {
    @Test
    @Guards(P11)
    void aClientThatIsSendingCommitsAgainWithinThreeSeconds() throws SQLException {
        assumeTrue(Account.isRoot(), "network namespaces need root");
        try (var cluster = Cluster.of(3).namespaces().start()) {
            Jdbc.offerTls(cluster);
            for (boolean freeze : List.of(true, false)) {
                var seconds = new ArrayList<Double>();
                for (int round = 0; round < 3; round++) seconds.add(secondsUntilCommit(cluster, freeze));
                print("Seconds until a sender's next commit, " + (freeze ? "freeze" : "host gone"), seconds);
                assertThat(quantile(seconds, 0.5))
                        .isLessThanOrEqualTo((double) Speed.limit(Duration.ofSeconds(3)).toSeconds());
            }
        }
    }

    private static double secondsUntilCommit(Cluster cluster, boolean freeze) throws SQLException {
        var first = cluster.nodes().getFirst();
        var primary = cluster.awaitWhole().awaitPrimary();
        if (!primary.equals(first)) Checks.switchOver(primary, first);
        long begun;
        try (var connection = Jdbc.connect(cluster.awaitWhole(), Jdbc.WITH_TLS)) {
            begun = freeze ? first.freeze() : cluster.isolateCompletely(first);
            assertThatThrownBy(() -> Jdbc.sendLargeStatement(connection)).hasStackTraceContaining("is the primary");
        }
        try (var connection = Jdbc.connect(cluster, Jdbc.WITH_TLS)) {
            Jdbc.query(connection, "select lo_create(0)");
            return (System.nanoTime() - begun) / 1e9;
        } finally {
            if (freeze) first.thaw();
            else cluster.heal();
        }
    }

    /**
     * Two connections take turns. Each round has a new pair, because backends differ by more than the library costs.
     */
    @Test
    @Guards(P11)
    void selectOneIsAtMostTwoPercentSlower() throws SQLException {
        try (var cluster = Cluster.of(3).start()) {
            var percents = new ArrayList<Double>();
            for (int round = 0; round < 101; round++) {
                // Which of the two connects first alternates.
                int following = round % 2;
                try (var first = Jdbc.connect(cluster, following == 0 ? Jdbc.FOLLOWING : Jdbc.PLAIN);
                        var second = Jdbc.connect(cluster, following == 1 ? Jdbc.FOLLOWING : Jdbc.PLAIN)) {
                    var times = List.of(new ArrayList<Double>(), new ArrayList<Double>());
                    for (int i = 0; i < 2000; i++) times.get(i % 2).add(nanosOfSelectOne(i % 2 == 0 ? first : second));
                    percents.add(
                            100 * (quantile(times.get(following), 0.5) / quantile(times.get(1 - following), 0.5) - 1));
                }
            }
            print("Percent that SELECT 1 takes longer", percents);
            assertThat(quantile(percents, 0.5)).isLessThanOrEqualTo(2);
        }
    }

    private static double nanosOfSelectOne(Connection connection) throws SQLException {
        long begun = System.nanoTime();
        Jdbc.query(connection, "SELECT 1");
        return (double) (System.nanoTime() - begun);
    }

    private static double quantile(List<Double> values, double share) {
        return values.stream().sorted().toList().get((int) (values.size() * share));
    }

    private static void print(String what, List<Double> values) {
        System.out.printf("%s: median %.1f of %d rounds, quartiles %.1f and %.1f%n", what, quantile(values, 0.5),
                values.size(), quantile(values, 0.25), quantile(values, 0.75));
    }
}
