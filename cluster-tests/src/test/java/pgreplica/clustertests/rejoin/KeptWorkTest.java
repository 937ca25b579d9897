package pgreplica.clustertests.rejoin;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.clustertests.support.Checks;
import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.SlowWork;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;

/** Neither a rewind nor what a clone has found is thrown away. */
@Tag("long")
class KeptWorkTest {
    @ParameterizedTest
    @ValueSource(strings = {"pg_hba.conf.bak", "conf.d/old.conf"})
    @Guards(P11)
    void aRewindWaitsForAFileThatItsSourceCannotRead(String name) throws IOException {
        try (var cluster = Cluster.of(3).start()) {
            var former = cluster.awaitPrimary();
            var files = Checks.dataFileIdentity(former);
            former.freezeTitled("walsender");
            former.sql("postgres", "checkpoint", LIMIT);
            former.kill();
            var next = cluster.awaitPrimaryOtherThan(former);
            var copy = next.files().data().resolve(name);
            Files.createDirectories(copy.getParent());
            Files.setPosixFilePermissions(Files.writeString(copy, "a copy"), Set.of());
            former.start();
            SlowWork.awaitReason(next, former, name, cluster);
            Files.delete(copy);

            former.awaitStreaming(LIMIT);
            assertThat(Checks.dataFileIdentity(former)).as("rewound, not cloned").isEqualTo(files);
        }
    }

    @Test
    @Guards(P11)
    void checkNamesABadChecksumThatACloneHasMet() throws IOException {
        String problems = "select value from pg_replica.check() where setting = 'damaged pages' and not ok";
        try (var cluster = Cluster.of(3).start()) {
            var primary = cluster.awaitPrimary();
            var damaged = cluster.others(primary).getFirst();
            var file = primary.sql("select pg_relation_filepath('information_schema.sql_features')").single();
            try (var table = new RandomAccessFile(damaged.files().data().resolve(file).toFile(), "rw")) {
                table.seek(20_000);
                table.writeBytes("damaged");
            }
            primary.sql("select pg_replica.reinit('" + cluster.others(primary).getLast() + "')");

            Await.condition("check() names the database", LIMIT,
                    () -> damaged.sql(problems).values().toString().contains("postgres"), cluster::describe);
            assertThat(primary.sql(problems).values()).isEmpty();
        }
    }

    /** On a small database the checkpoint is made at once, as the other tests of a rewind show. */
    @Test
    @Guards(P11)
    void aLongCheckpointAfterAPromotionIsHurriedOnlyForARewind() {
        try (var cluster = Cluster.of(3).set("shared_buffers", "256MB").set("max_wal_size", "2GB")
                .set("checkpoint_timeout", "1h").start()) {
            var former = cluster.awaitPrimary();
            former.sql("postgres", "create table big as select repeat('x', 1800) from generate_series(1, 80000)",
                    LIMIT);
            Await.condition("the standbys have it", LIMIT, () -> former.sql("select count(*) from pg_stat_replication "
                    + "where replay_lsn >= pg_current_wal_flush_lsn()").single().equals("2"), cluster::describe);
            former.freezeTitled("walsender");
            former.sql("create table lost ()");
            former.kill();
            var next = cluster.awaitPrimaryOtherThan(former);
            cluster.startWriter().awaitRows(1000).stop();
            assertThat(next.log().substring(next.log().lastIndexOf("checkpoint starting")))
                    .doesNotContain("checkpoint complete");

            former.start().awaitStreaming(LIMIT);
            assertThat(former.log()).contains("rewinding to").doesNotContain("clones this node");
        }
    }
}
