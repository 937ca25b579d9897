package pgreplica.simulator;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import pgreplica.node.message.SyncWish;
import pgreplica.simulator.Incident.Hindrance;

/**
 * Rare losses and waits that the exceptions in guarantees.md allow. Seeds found them. Each is played step by step, and
 * the test asserts that it took place, and which exception the checks named.
 */
class ExcusedCasesTest {
    /** Seed 500352. */
    @Test
    void quorumAvailableWaitsForASlowStandbyWithoutFsync() {
        var it = withWitness(SyncWish.Mode.QUORUM_AVAILABLE);
        var incident = new Incident(it.world, 1);
        var standby = incident.standbys.getFirst();
        incident.turnFsyncOff(standby);
        incident.hinder(standby, Hindrance.THROTTLED);
        it.primary.load.writeInBulk();
        it.pass(30_000);
        assertThat(it.world.writes.excuse()).contains(Excuse.TOO_FEW_STANDBYS);
        incident.repair();
        Site.recover(it.world, "after the repair");
    }

    /** Seeds 20270102318 and 20270102970: two standbys must confirm, and only an unhealthy one keeps up. */
    @Test
    void quorumAvailableWaitsForSlowStandbysBesideOneWithAFailingDisk() {
        var it = new Played(5, world -> world.sync = new SyncWish(SyncWish.Mode.QUORUM_AVAILABLE, 0));
        var incident = new Incident(it.world, 1);
        it.standbys.getFirst().postgres.failDisk(true);
        it.standbys.subList(1, 4).forEach(host -> incident.hinder(host, Hindrance.THROTTLED));
        it.primary.load.writeInBulk();
        it.pass(30_000);
        assertThat(it.world.writes.excuse()).contains(Excuse.TOO_FEW_STANDBYS);
        it.standbys.getFirst().postgres.failDisk(false);
        incident.repair();
        Site.recover(it.world, "after the repair");
    }

    /** Seed 501507: the standby that was cut off takes the silence for the end of the primary. */
    @Test
    void aRestartedStandbyThatHasHeardThePrimaryDoesNotWaitForIt() {
        var it = new Played(3, world -> limit(world, new Limits(5000, 16_384, 300_000)));
        var incident = new Incident(it.world, 1);
        var isolated = it.standbys.getFirst();
        incident.idle();
        it.pass(500);
        it.standbys.forEach(host -> incident.hinder(host, Hindrance.DISCONNECTED));
        it.primary.load.isIdle = false;
        it.pass(50);
        incident.idle();
        incident.reboot(List.of(isolated));
        assertThat(it.world.runUntil(2000, () -> it.trace.indexOf("following " + it.primary.id) >= 0)).isTrue();
        incident.hinder(isolated, Hindrance.ISOLATED);
        it.primary.load.isIdle = false;
        it.pass(2500);
        it.primary.losePower();
        incident.reboot(List.of(it.standbys.getLast()));
        incident.relieve();
        assertThat(losesTheLastCommit(it)).isTrue();
        assertThat(it.world.history.excused).containsKey(Excuse.RESTARTED_STANDBYS);
    }

    /** Seed 20270105545: it has heard the primary to its end, and has been without WAL for less than 5 s. */
    @Test
    void aStandbyThatRestartsBesideARunningPrimaryIsPromotedWithItsLag() {
        var it = new Played(3, world -> {
            limit(world, Limits.SHIPPED);
            world.hosts.getLast().witness = true;
        });
        var incident = new Incident(it.world, 1);
        var standby = incident.standbys.getFirst();
        incident.hinder(standby, Hindrance.DISCONNECTED);
        incident.reboot(List.of(standby));
        it.pass(3000);
        it.primary.losePower();
        assertThat(losesTheLastCommit(it)).isTrue();
        assertThat(it.world.history.excused).containsKey(Excuse.REPLICATION_LAG);
    }

    /** Seeds 601846 and 802083: the last primary is not waited for, as the standby with priority 0 has its commits. */
    @Test
    void aStalledFetchIsGivenUpBesideAPrimaryWithoutItsStateDirectory() {
        var it = new Played(3, world -> {
            limit(world, Limits.SHIPPED);
            world.hosts.getLast().priority = 0;
        });
        var incident = new Incident(it.world, 1);
        incident.hinder(it.standbys.getFirst(), Hindrance.STALLED);
        it.pass(300);
        incident.idle();
        it.pass(1500);
        it.world.hosts.forEach(Host::losePower);
        it.pass(500);
        it.primary.loseStateDirectory();
        it.world.hosts.forEach(Host::boot);
        assertThat(losesTheLastCommit(it)).isTrue();
        assertThat(it.trace).contains("rule 87");
        assertThat(it.world.history.excused).containsKey(Excuse.INELIGIBLE_NODE);
    }

    /**
     * Seed 602224: one of five nodes has stored that the standbys are outdated. The three that have not elect a leader,
     * whose log replaces that entry.
     */
    @Test
    void aMajorityWithSlowDisksForgetsThatTheStandbysAreOutdated() {
        var it = new Played(5, world -> limit(world, Limits.SHIPPED));
        var incident = new Incident(it.world, 1);
        var stores = it.standbys.getLast();
        var forget = it.standbys.subList(1, 3);
        incident.slowDisks();
        forget.forEach(host -> host.storage.isSaturated = true);
        stores.storage.latencyMillis = 0;
        incident.hinder(it.standbys.getFirst(), Hindrance.POWERED_OFF);
        it.standbys.forEach(host -> incident.hinder(host, Hindrance.DISCONNECTED));
        it.pass(6500);
        it.primary.losePower();
        forget.forEach(host -> host.postgres.crash(50));
        stores.postgres.crash(4000);
        for (var host : it.standbys) {
            host.storage.isSaturated = false;
            host.storage.latencyMillis = 0;
        }
        incident.relieve();
        assertThat(losesTheLastCommit(it)).isTrue();
        assertThat(it.world.history.excused).containsKey(Excuse.SLOW_DISKS);
    }

    /** Seeds 700371 and 802301: the disk is repaired just after an attempt, when the pause has grown to a minute. */
    @ParameterizedTest
    @EnumSource(names = {"THROTTLED", "STALLED"})
    void quorumWaitsForTheNextAttemptOfAClone(Hindrance hindrance) {
        var it = withWitness(SyncWish.Mode.QUORUM);
        var incident = new Incident(it.world, 1);
        incident.hinder(incident.standbys.getFirst(), hindrance);
        it.pass(3000);
        it.primary.postgres.failDisk(true);
        it.pass(100_000);
        it.trace.setLength(0);
        assertThat(it.world.runUntil(70_000, () -> it.trace.indexOf("WORK FAILED") >= 0)).isTrue();
        assertThat(it.world.writes.excuse()).contains(Excuse.RECONFIGURATION);
        long repaired = it.world.nowMillis;
        it.primary.postgres.failDisk(false);
        incident.repair();
        Site.recover(it.world, "after the repair");
        assertThat(it.world.nowMillis - repaired).isBetween(60_000L, 70_000L);
    }

    /** Seed 700635: without a primary, the nodes repeat a failed trial login at once. */
    @Test
    void aNodeLosesItsPriorityOnlyWhileItRefusesLogins() {
        assertThat(successorAfterRefusedLogins(true)).isEqualTo("n3");
        assertThat(successorAfterRefusedLogins(false)).isEqualTo("n2");
    }

    private static String successorAfterRefusedLogins(boolean stillRefuses) {
        var it = new Played(3, world -> {
            world.sync = new SyncWish(SyncWish.Mode.QUORUM, 0);
            world.tellsStarts = true;
            world.hosts.getLast().priority = 50;
        });
        var incident = new Incident(it.world, 1);
        incident.refuseLogins(it.standbys.getFirst());
        incident.idle();
        it.pass(1500);
        it.standbys.getFirst().load.refusesLogins = stillRefuses;
        it.world.runUntil(1000, () -> it.standbys.stream()
                .allMatch(host -> host.postgres.wal().end() == it.primary.postgres.wal().end()));
        it.primary.losePower();
        assertThat(losesTheLastCommit(it)).isFalse();
        return it.world.failovers.lastPromoted().id.name();
    }

    /** Seeds 20270102956, 20270103497 and 20270104051: each node stops giving way to the others in its own time. */
    @Test
    void aPriorityCanBeIgnoredWhileSessionsFailOnAllNodes() {
        var it = new Played(3, world -> world.hosts.getLast().priority = 50);
        var incident = new Incident(it.world, 1);
        var preferred = it.standbys.getFirst();
        incident.idle();
        it.pass(1000);
        incident.failProbes(true);
        it.pass(2200);
        it.primary.losePower();
        it.pass(500);
        incident.reboot(List.of(preferred));
        assertThat(losesTheLastCommit(it)).isFalse();
        assertThat(it.world.failovers.lastPromoted()).isNotSameAs(preferred);
        assertThat(it.world.history.excused).containsKey(Excuse.INELIGIBLE_NODE);
    }

    /** Seed 20270103306: the standby with all commits is still writing its Raft log when it is to take the lead. */
    @Test
    void aSlowStandbyIsPassedOverBesideAPrimaryWithoutItsStateDirectory() {
        var it = new Played(3, world -> limit(world, Limits.SHIPPED));
        var incident = new Incident(it.world, 1);
        it.standbys.forEach(host -> host.storage.latencyMillis = 600);
        incident.hinder(it.standbys.getLast(), Hindrance.DISCONNECTED);
        it.pass(1000);
        incident.idle();
        it.pass(1000);
        it.world.hosts.forEach(Host::losePower);
        it.pass(500);
        it.primary.loseStateDirectory();
        it.world.hosts.forEach(Host::boot);
        assertThat(losesTheLastCommit(it)).isTrue();
        assertThat(it.world.history.excused).containsKey(Excuse.SLOW_DISKS);
    }

    /** Seed 20270106968: the primary does not offer its role again at once to standbys that could not take it. */
    @Test
    void aRollingRestartIsRefusedJustAfterAHandoverHasFailedOnAllStandbys() {
        var it = new Played(3, world -> world.tellsStarts = true);
        var incident = new Incident(it.world, 1);
        it.primary.planned.loginMillis = 60; // The handover is still being prepared when the workers die.
        incident.ask(it.primary, "failover");
        it.standbys.forEach(host -> host.postgres.killWorker());
        it.pass(500);
        assertThat(it.world.runUntil(4000, () -> it.standbys.stream().allMatch(host -> host.postgres.isStreaming())))
                .isTrue();
        it.pass(500);
        incident.restartAll();
        assertThat(it.trace.toString().lines().filter(line -> line.contains("Reply[requestId")))
                .anyMatch(line -> line.contains("no standby can take over"));
    }

    @Test
    void aRefusedRestartIsExcusedOnlyJustAfterAHandoverDuringWhichAllStandbysWereAway() {
        var it = new Played(3, world -> world.tellsStarts = true);
        var history = it.world.history;
        it.pass(6000);
        history.asked("switchover", List.of());
        it.standbys.getFirst().postgres.killWorker();
        it.pass(200);
        assertThat(history.hasJustFailedToHandOver(it.standbys)).as("one standby has stayed").isFalse();
        it.standbys.getLast().postgres.killWorker();
        it.pass(200);
        assertThat(history.hasJustFailedToHandOver(it.standbys)).isTrue();
        it.pass(5000);
        assertThat(history.hasJustFailedToHandOver(it.standbys)).as("five seconds later").isFalse();
    }

    private static Played withWitness(SyncWish.Mode mode) {
        return new Played(3, world -> {
            world.sync = new SyncWish(mode, 0);
            world.hosts.getLast().witness = true;
        });
    }

    private static void limit(World world, Limits limits) {
        world.hosts.forEach(host -> host.ownLimits = Optional.of(limits));
    }

    /** Waits until a standby has taken over. */
    private static boolean losesTheLastCommit(Played it) {
        var last = it.world.history.commits.getLast();
        it.world.history.excused.clear();
        assertThat(it.world.runUntil(20_000, () -> it.standbys.stream().anyMatch(host -> host.postgres.isOpen())))
                .as("a standby takes over").isTrue();
        return !last.isOn(it.world.history.primary.orElseThrow());
    }
}
