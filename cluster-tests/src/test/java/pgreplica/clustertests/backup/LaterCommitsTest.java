package pgreplica.clustertests.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.backup.OldDataTest.awaitRule;
import static pgreplica.clustertests.backup.OldDataTest.lockOutTheStandbys;
import static pgreplica.clustertests.support.Guarantee.P16;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.harness.Cluster;
import pgreplica.harness.Node;

/** A last primary that cannot be promoted searches its WAL for commits that the standbys lack. */
@Tag("cluster")
class LaterCommitsTest {
    /** The node cannot see the commit in the second case, and must not conclude that there is none. */
    @ParameterizedTest
    @ValueSource(strings = {"prepared", "in a removed segment"})
    @Guards(P16)
    void aLastPrimaryIsWaitedForAsLongAsItsFurtherWalMayHaveACommit(String commit) throws IOException {
        try (var cluster = Cluster.of(3).syncMode("off").set("max_prepared_transactions", "2").set("autovacuum", "off")
                .set("pg_replica.last_primary_wait", "15s").start()) {
            var primary = cluster.awaitWhole().awaitPrimary();
            var standbys = cluster.others(primary);
            primary.sql("create table orders (id int)");
            standbys.forEach(standby -> Checks.awaitReceived(standby, primary));
            var rules = lockOutTheStandbys(primary);
            primary.sql("select pg_switch_wal()");
            boolean prepared = commit.equals("prepared");
            primary.sql("begin; insert into orders values (1); " + (prepared ? "prepare transaction 'p'" : "commit"));
            var segment = primary.sql("select pg_walfile_name(pg_switch_wal())").single();
            standbys.forEach(Node::kill);
            primary.stop();
            primary.wipeState();
            if (!prepared) Files.delete(primary.files().data().resolve("pg_wal").resolve(segment));
            Files.writeString(primary.files().hba(), rules);
            long started = System.nanoTime();
            cluster.startAll();

            awaitRule(primary, 97);
            cluster.awaitPrimary();
            assertThat(Duration.ofNanos(System.nanoTime() - started)).isGreaterThan(Duration.ofSeconds(15));
        }
    }
}
