package pgreplica.simulator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatNoException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.Arrays;
import org.junit.jupiter.api.Test;
import pgreplica.base.Term;
import pgreplica.codec.Session;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.message.Action;

class SimulationTest {
    private static final int SEEDS = Integer.getInteger("seeds", 30);

    /** P1, P2, P4 to P7 and P10 after every event, P11 after the last fault. */
    @Test
    void promisesHold() {
        for (long seed = 1; seed <= SEEDS; seed++) {
            for (var kind : Story.Kind.values())
                assertThatNoException().as("replay with: " + kind.command(seed)).isThrownBy(kind.of(seed)::go);
        }
    }

    /** As in PostgreSQL, where the checkpoint of a fast shutdown flushes all WAL before it. */
    @Test
    void onlyAnImmediateShutdownLosesWalThatWasNotFlushed() {
        for (boolean immediate : new boolean[] {false, true}) {
            var world = running();
            var postgres = primaryOf(world).postgres;
            var branch = postgres.wal().branch();
            while (!postgres.hasWritten(branch, postgres.wal().end() + 1)) world.runUntil(world.nowMillis + 1);
            long unflushed = postgres.wal().end() + 1;
            postgres.restart(Action.Restart.of(immediate, "a test"));
            while (postgres.phase() == Phase.STOPPING) world.runUntil(world.nowMillis + 1);
            assertThat(postgres.wal().contains(branch, unflushed)).isEqualTo(!immediate);
        }
    }

    @Test
    void theOperatorAcceptsOnlyTheLossOfWalThatIsGone() {
        var world = running();
        var primary = primaryOf(world);
        primary.postgres.wal().write(100);
        var lost = new LostWal(world);
        world.hosts.stream().filter(host -> host != primary).forEach(lost::note);
        assertThat(lost.isMissed()).isFalse();
        lost.note(primary);
        assertThat(lost.isMissed()).isTrue();
    }

    @Test
    void noStallCausesANeedlessWait() {
        for (int kind = 0; kind < Stalls.KINDS; kind++) {
            var world = running();
            new Stalls(world, new Dice(kind, "stalls"), primaryOf(world)).strike(kind);
            assertThat(world.downtime.millisByRule).doesNotContainKeys(95, 97);
        }
    }

    /** With four nodes, no entry is committed without one of the followers that keep the lease alive. */
    @Test
    void noStallFencesThePrimaryOfFourNodes() {
        for (int kind = 0; kind < Stalls.KINDS; kind++) {
            var world = running(4);
            var stalls = new Stalls(world, new Dice(kind, "stalls"), primaryOf(world));
            int each = kind;
            assertThatNoException().isThrownBy(() -> stalls.strike(each));
            assertThat(stalls.fenced).isFalse();
        }
    }

    /** The standbys have every commit, and cannot know it after a power failure. */
    @Test
    void aNeedlessWaitIsMeasured() {
        var world = running();
        var primary = primaryOf(world);
        primary.load.isIdle = true;
        world.runUntil(13_000);
        world.hosts.forEach(Host::losePower);
        world.hosts.stream().filter(host -> host != primary).forEach(Host::boot);
        world.runUntil(45_000);
        assertThat(world.downtime.millisByRule.get(97)).isBetween(19_000L, 21_000L);
        assertThat(world.downtime.soundFailovers).isZero();
    }

    /** Only the messages of the primary are held back, which the measure does not take for a fault. */
    @Test
    void aNeedlessFailoverIsCounted() {
        var world = running();
        for (var host : world.hosts) world.network.hold(primaryOf(world), host);
        world.runUntil(20_000);
        assertThat(world.downtime.soundFailovers).isOne();
    }

    private static World running() {
        return running(3);
    }

    private static World running(int nodes) {
        var world = new World(1, nodes, false, line -> {});
        world.tellsWrites = true;
        for (var host : world.hosts) host.boot();
        world.start();
        world.runUntil(10_000);
        return world;
    }

    private static Host primaryOf(World world) {
        return world.hosts.stream().filter(host -> host.postgres.isOpen()).findFirst().orElseThrow();
    }

    /** Twice the same seed is twice the same: otherwise no failure could be replayed. */
    @Test
    void aSeedIsTheWholeStory() {
        var first = new RecordedEvents(7);
        var second = new RecordedEvents(7);
        for (int i = 0; i < 20_000; i++) {
            assertThat(Arrays.equals(first.next(), second.next())).as("event %d", i).isTrue();
        }
    }

    /** One Session takes the lives of many nodes, one after the other. */
    @Test
    void recordedEventsSuitASession() {
        var events = new RecordedEvents(3, 2);
        var session = new Session();
        for (int i = 0; i < 20_000; i++) session.step(events.next());
        assertThat(session.state()).isNotEmpty();
    }

    /** ./dev twin --promises relies on this. The clusters here break a promise because only one node is ever there. */
    @Test
    void aClusterThatBreaksAPromiseIsNamed() {
        var events = new RecordedEvents(7, 1, (_, seed) -> {
            var run = new Run(seed, false, line -> {});
            run.world().hosts.stream().skip(1).forEach(host -> host.lost = true);
            return run;
        });
        events.next();
        assertThat(events.broken()).startsWith("replay with: ./dev sim 7 --kind storm\n").contains("P11");
    }

    /** The net has no hole where it matters most: two open fences are seen. */
    @Test
    void twoOpenFencesAreSeen() {
        var world = new World(1, 3, false, line -> {});
        for (var host : world.hosts) host.boot();
        world.start();
        world.runUntil(10_000);
        assertThat(world.promises.unwell()).isEmpty();
        var standby = world.hosts.stream().filter(host -> !host.postgres.isPrimary()).findFirst().orElseThrow();
        for (int i = 0; i < 1500 && !standby.postgres.isPrimary(); i++) {
            // A promotion fails now and then, so it is asked for more than once.
            if (i % 300 == 0) standby.postgres.promote(99);
            world.runUntil(world.nowMillis + 1);
        }
        assertThat(standby.postgres.isPrimary()).isTrue();
        var lease = new Action.SetLease(Long.MAX_VALUE, new Term(1), "", false);
        assertThatThrownBy(() -> standby.postgres.setLease(lease, false)).isInstanceOf(Promises.Broken.class)
                .hasMessageStartingWith("P2");
    }

    /** A lease rests on clocks whose rates differ by 1 % at most: with others two nodes are open, and that is seen. */
    @Test
    void clocksOutsideTheirBoundAreSeen() {
        cutOffThePrimary(4_900);
        assertThatThrownBy(() -> cutOffThePrimary(300_000)).isInstanceOf(Promises.Broken.class)
                .hasMessageStartingWith("P2");
    }

    /** The primary's clock is slow by {@code millionths}, the others' are fast by as much. */
    private static void cutOffThePrimary(long millionths) {
        var world = new World(1, 3, false, line -> {});
        for (var host : world.hosts) host.boot();
        world.start();
        world.runUntil(10_000);
        assertThat(world.promises.unwell()).isEmpty();
        var primary = world.hosts.stream().filter(host -> host.postgres.isPrimary()).findFirst().orElseThrow();
        for (var host : world.hosts) {
            host.clock.drift(host == primary ? -millionths : millionths);
            world.network.cut(primary.index, host.index, true);
            world.network.cut(host.index, primary.index, true);
        }
        world.runUntil(15_000);
        assertThat(world.hosts).anyMatch(host -> host != primary && host.postgres.isPrimary());
    }
}
