package pgreplica.simulator;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Stories of an archive that refuses what it has, in which the seeds' check would also accept a reported gap. */
class ArchivingTest {
    private final Played it = new Played(3, world -> world.archive = Optional.of(new WalArchive(world, true)));
    private final WalArchive archive = it.world.archive.orElseThrow();

    ArchivingTest() {
        archive.takeBackup();
    }

    @ParameterizedTest
    @ValueSource(longs = {100, 700, 3000})
    void switchoversReportNoGapAndArchiveNoFileTwice(long millisPerFile) {
        archive.millisPerFile = millisPerFile;
        archive.shutdownMillis = 4000;
        for (int i = 0; i < 6; i++) {
            var former = primary();
            former.ask(1000 + i, "failover", List.of());
            assertThat(it.world.runUntil(60_000, () -> primary() != null && primary() != former)).isTrue();
            Site.recover(it.world, "after a switchover");
        }
        archive.millisPerFile = 100;
        assertThat(archive.checkIsWhole()).isTrue();
        assertThat(archive.collisions).isZero();
        assertThat(it.trace).doesNotContain("a new base backup is needed", "giving up");
        it.pass(5000);
        for (var host : it.world.hosts) {
            assertThat(host.archiver.waitingFiles()).isLessThan(3);
            assertThat(host.archiver.keptSegments()).isLessThan(5);
        }
    }

    @Test
    void aBacklogOutlastsItsPrimaryAndALongOutage() {
        beginOutage();
        it.primary.losePower();
        it.pass(200_000);
        archive.isDown = false;
        assertThat(archive.checkIsWhole()).isTrue();
    }

    @Test
    void aBacklogOutlastsALongElectionTimeout() {
        for (var host : it.world.hosts) {
            host.electionTimeoutMillis = 15_000;
            host.restartForSettings();
        }
        it.pass(120_000);
        beginOutage();
        var former = primary();
        former.freeze(60_000);
        it.pass(59_000);
        former.losePower();
        it.pass(120_000);
        archive.isDown = false;
        assertThat(archive.checkIsWhole()).isTrue();
    }

    @Test
    void standbysKeepTheBacklogThroughARestartWithoutALeader() {
        beginOutage();
        it.world.hosts.forEach(Host::losePower);
        it.standbys.getFirst().boot();
        it.pass(20_000);
        it.standbys.getLast().boot();
        archive.isDown = false;
        assertThat(archive.checkIsWhole()).isTrue();
    }

    @Test
    void aPartialFileStopsNoArchiverAndIsReportedUntilThereIsABackup() {
        archive.millisPerFile = 20_000;
        it.pass(5000);
        it.primary.losePower();
        archive.millisPerFile = 100;
        assertThat(archive.checkIsWhole()).isFalse();
        it.primary.boot();
        Site.recover(it.world, "after its return");
        it.pass(5000);
        assertThat(archive.checkIsWhole()).isFalse();
        archive.takeBackup();
        assertThat(archive.checkIsWhole()).isTrue();
    }

    @Test
    void aFormerPrimaryClosesTheGapOfAStandbyThatHadNoRoom() {
        beginOutage();
        it.standbys.forEach(standby -> standby.archiver.dropSpareCopies());
        var former = primary();
        former.ask(1000, "failover", List.of());
        it.pass(30_000);
        assertThat(primary()).isNotSameAs(former);
        assertThat(primary().archiver.reportsGap()).isTrue();
        archive.isDown = false;
        it.pass(90_000);
        assertThat(archive.checkIsWhole()).isTrue();
    }

    @Test
    void aFormerPrimaryArchivesWithoutAPrimaryAndEndsItsCommandBeforeAPromotion() {
        beginOutage();
        it.world.hosts.forEach(Host::losePower);
        it.primary.boot();
        archive.isDown = false;
        archive.millisPerFile = 2000;
        int backlog = it.primary.archiver.waitingFiles();
        assertThat(it.world.runUntil(60_000, () -> it.primary.archiver.waitingFiles() < backlog)).isTrue();
        for (var standby : it.standbys) {
            standby.priority = 0;
            standby.boot();
        }
        assertThat(it.world.runUntil(60_000, () -> primary() == it.primary)).isTrue();
        assertThat(archive.killed).isZero();
        archive.millisPerFile = 100;
        assertThat(archive.checkIsWhole()).isTrue();
    }

    private void beginOutage() {
        archive.isDown = true;
        it.pass(10_000);
    }

    private Host primary() {
        return it.world.hosts.stream().filter(host -> host.postgres.isOpen()).findFirst().orElse(null);
    }
}
