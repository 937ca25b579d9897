package pgreplica.clustertests.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Habits;
import pgreplica.harness.Cluster;
import pgreplica.harness.Launch;
import pgreplica.harness.run.Account;

/** A postmaster with PID 1 inherits all orphans, and takes one that a signal has ended for a crashed backend. */
@Tag("cluster")
class FirstProcessTest {
    @BeforeEach
    void needsRoot() {
        assumeTrue(Account.isRoot(), "a PID namespace needs root");
    }

    @Test
    @Guards(P11)
    @Tag("turn")
    void aFastStopIsClean() {
        try (var cluster = Cluster.of(1).create()) {
            var node = cluster.node("n1").launchedBy(Habits.container());
            for (int i = 0; i < 5; i++) {
                node.start();
                cluster.awaitPrimary().stop();
            }
            assertThat(node.log()).doesNotContain("terminated by signal", "abnormal database system shutdown");
        }
    }

    /** A restart in place is an exec(), which keeps the children that the former server has not collected. */
    @Test
    @Guards(P11)
    @Tag("turn")
    void aChildThatWasKilledBeforeTheStartIsNoCrash() {
        var script = List.of("perl", "-e", "kill 9, fork || sleep; exec @ARGV");
        try (var cluster = Cluster.of(1).create()) {
            cluster.node("n1").launchedBy(new Launch(server -> Stream.concat(script.stream(), server.stream()).toList(),
                    Habits.container().outside())).start();
            assertThat(cluster.awaitPrimary().log()).doesNotContain("terminated by signal");
        }
    }
}
