package pgreplica.simulator;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage.Verdict.Words;
import pgreplica.node.message.SyncWish;
import pgreplica.node.report.Publisher;
import pgreplica.node.state.Turn;

/** What each node says will happen if the primary fails is what happens when it does. */
class VerdictTest {
    /** A primary whose commits have waited for ten seconds hands over by itself (rule 28). */
    private static final long LASTS_MILLIS = 8500;
    private static final long FAILOVER_MILLIS = 25_000;

    enum Layout {
        TWO, THREE, FIVE, WITNESS, PRIORITY_0;

        Played play(SyncWish.Mode mode, long maxLagBytes) {
            return new Played(this == TWO ? 2 : this == FIVE ? 5 : 3, world -> {
                world.network.carriesVerdicts = true;
                world.tellsStarts = true;
                world.sync = new SyncWish(mode, 0);
                world.maxFailoverLagBytes = maxLagBytes;
                world.hosts.getLast().witness = this == WITNESS;
                if (this == PRIORITY_0) world.hosts.getLast().priority = 0;
            });
        }
    }

    enum Trouble {
        NONE, MAINTENANCE, FIRST_IS_DOWN, LAST_IS_DOWN, ONE_STALLS, ALL_STALL, STREAMS_ARE_CUT, STANDBYS_ARE_APART,
        STANDBYS_REFUSE_EACH_OTHER, ALL_LAG, ALL_LAG_TOO_FAR;

        void begin(Played it) {
            var first = it.standbys.getFirst();
            var last = it.standbys.getLast();
            switch (this) {
                case NONE -> {}
                case MAINTENANCE -> it.primary.ask(1, "pause", List.of());
                case FIRST_IS_DOWN -> first.losePower();
                case LAST_IS_DOWN -> last.losePower();
                case ONE_STALLS -> first.postgres.receiver.stall(true);
                case ALL_STALL -> it.standbys.forEach(host -> host.postgres.receiver.stall(true));
                case STREAMS_ARE_CUT -> it.standbys.forEach(
                        host -> it.world.network.cutData(it.primary.index, host.index, true));
                case STANDBYS_ARE_APART -> {
                    it.world.network.cut(first.index, last.index, true);
                    it.world.network.cut(last.index, first.index, true);
                }
                case STANDBYS_REFUSE_EACH_OTHER -> {
                    it.standbys.forEach(host -> host.load.refusesStandbys = true);
                    it.pass(60_000); // A trial login that has passed is repeated after a minute.
                }
                case ALL_LAG, ALL_LAG_TOO_FAR -> {
                    it.standbys.forEach(host -> host.postgres.receiver.linkBytesPerTick = 4000);
                    it.primary.postgres.wal().write(12 << 20);
                }
            }
        }
    }

    static List<Arguments> states() {
        var states = new ArrayList<Arguments>();
        for (var layout : Layout.values()) {
            for (var mode : SyncWish.Mode.values()) {
                // The default stands for the mode that it is in this layout.
                boolean hasTwoCopies = layout == Layout.TWO || layout == Layout.WITNESS;
                if (mode == (hasTwoCopies ? SyncWish.Mode.QUORUM_AVAILABLE : SyncWish.Mode.QUORUM)) continue;
                for (var trouble : Trouble.values()) {
                    if (layout != Layout.TWO || trouble == Trouble.NONE)
                        states.add(Arguments.of(layout, mode, trouble));
                }
            }
        }
        return states;
    }

    @ParameterizedTest
    @MethodSource("states")
    void comesTrue(Layout layout, SyncWish.Mode mode, Trouble trouble) {
        var it = layout.play(mode, trouble == Trouble.ALL_LAG_TOO_FAR ? 1 << 20 : -1);
        trouble.begin(it);
        it.pass(LASTS_MILLIS);
        var said = saidBy(it.primary);
        for (var host : it.standbys) {
            if (host.powered) assertThat(saidBy(host)).as("the verdict on " + host.id).isEqualTo(said);
        }
        assertThat(said.headline()).startsWith(it.primary.id + " is the primary");
        assertThat(said.advice().isEmpty()).as("%s", said).isEqualTo(!said.headline().contains(", but "));

        var commits = List.copyOf(it.world.history.commits);
        it.primary.losePower();
        long acknowledged = it.world.promises.acknowledgements;
        it.standbys.forEach(host -> host.postgres.receiver.linkBytesPerTick = Long.MAX_VALUE);
        it.world.runUntil(FAILOVER_MILLIS, () -> it.standbys.stream().anyMatch(host -> host.postgres.isPrimary()));
        var heir = it.standbys.stream().filter(host -> host.postgres.isPrimary()).findFirst();
        // Whether a standby with a stalled stream gets WAL from another node cannot be known before it has tried.
        if (said.outlook().contains("only if it can fetch")) {
            assertThat(layout).isEqualTo(Layout.PRIORITY_0);
            return;
        }
        assertThat(heir.isPresent()).as("a promotion after %s", said)
                .isEqualTo(!said.outlook().startsWith("Writes stop"));
        boolean waitsForItsOnlyStandby = layout == Layout.WITNESS && mode == SyncWish.Mode.QUORUM;
        if (waitsForItsOnlyStandby && trouble == Trouble.NONE) assertThat(said.advice()).isEmpty();
        if (said.advice().isEmpty() && !waitsForItsOnlyStandby) assertThat(said.outlook()).endsWith(" can take over.");
        if (heir.isEmpty()) return;
        assertThat(said.outlook()).contains(heir.get().id + " ");
        if (said.loss().contains("loses none")) {
            assertThat(commits).isNotEmpty()
                    .allMatch(commit -> heir.get().postgres.wal().contains(commit.branch(), commit.lsn()));
        } else {
            assertThat(mode == SyncWish.Mode.OFF || !said.advice().isEmpty()).as("%s", said).isTrue();
        }
        if (said.outlook().endsWith(" can take over.")) {
            assertThat(it.world.runUntil(FAILOVER_MILLIS, () -> it.world.promises.acknowledgements > acknowledged))
                    .as("a commit after %s", said).isTrue();
        }
    }

    @Test
    void theModeOfThePrimaryCounts() {
        var it = Layout.THREE.play(SyncWish.Mode.QUORUM, -1);
        assertThat(saidBy(it.standbys.getFirst()).loss()).contains("loses none");
        it.world.sync = SyncWish.OFF;
        it.primary.configure();
        it.pass(LASTS_MILLIS);
        for (var host : it.world.hosts) assertThat(saidBy(host).loss()).contains("can lose");
    }

    @Test
    void aNodeThatIsCutOffDoesNotSayThatThereIsNoPrimary() {
        var it = Layout.THREE.play(SyncWish.Mode.AUTO, -1);
        for (var host : it.standbys) {
            it.world.network.cut(it.primary.index, host.index, true);
            it.world.network.cut(host.index, it.primary.index, true);
        }
        it.pass(LASTS_MILLIS);
        var said = saidBy(it.primary);
        assertThat(said.headline()).isEqualTo(it.primary.id + " reaches no primary");
        assertThat(said.outlook()).isEmpty();
        assertThat(said.advice()).contains("cannot tell");
    }

    @Test
    void maintenanceModeIsNamedAlsoWhenANodeIsDown() {
        var it = Layout.THREE.play(SyncWish.Mode.AUTO, -1);
        Trouble.MAINTENANCE.begin(it);
        it.pass(1000);
        Trouble.LAST_IS_DOWN.begin(it);
        it.pass(LASTS_MILLIS);
        var said = saidBy(it.standbys.getFirst());
        assertThat(said.headline()).contains("no majority", "maintenance mode");
        assertThat(said.outlook()).contains("no majority", "resume()");
    }

    @Test
    void whatCheckFindsOnAWitnessReachesEachNodeAndLeavesIt() {
        var it = Layout.WITNESS.play(SyncWish.Mode.AUTO, -1);
        var witness = it.world.hosts.getLast();
        witness.give(new Event.ProblemsFound("disk | \"/cut short | Make room. || replay"));
        it.pass(LASTS_MILLIS);
        for (var host : it.world.hosts) {
            assertThat(problemsOfOthersOn(host)).as("on " + host.id).isEqualTo(host == witness ? List.of()
                    : List.of("[n3, disk, \"...\", Make room.]",
                            "[n3, replay, check() finds a problem, Run SELECT * FROM pg_replica.check() on n3.]"));
        }
        witness.give(new Event.ProblemsFound(""));
        it.pass(LASTS_MILLIS);
        for (var host : it.world.hosts) assertThat(problemsOfOthersOn(host)).isEmpty();
    }

    @Test
    void aProblemInTheSameRowOfAnotherNodeIsShownToo() {
        var it = Layout.THREE.play(SyncWish.Mode.AUTO, -1);
        it.primary.give(new Event.ProblemsFound("next start | one mistake | Fix it."));
        it.standbys.getFirst().give(new Event.ProblemsFound("next start | another mistake | Fix it."));
        it.pass(LASTS_MILLIS);
        assertThat(problemsOfOthersOn(it.primary)).singleElement().asString().contains("another mistake");
        assertThat(problemsOfOthersOn(it.standbys.getLast())).hasSize(2);
    }

    @Test
    void withoutItsOnlyStandbyThePrimaryHasTheOnlyCopy() {
        var it = Layout.WITNESS.play(SyncWish.Mode.AUTO, -1);
        Trouble.FIRST_IS_DOWN.begin(it);
        it.pass(LASTS_MILLIS);
        assertThat(saidBy(it.primary).loss()).startsWith("New commits are on " + it.primary.id + " only");
    }

    @Test
    void aFailoverThatWaitsSaysWhatToDoOnWhichNode() {
        var it = Layout.THREE.play(SyncWish.Mode.AUTO, -1);
        var full = it.standbys.getLast();
        full.postgres.failDisk(true);
        it.pass(1000);
        it.primary.losePower();
        it.pass(LASTS_MILLIS);
        for (var host : it.standbys) {
            assertThat(saidBy(host).headline()).isEqualTo("No node accepts writes");
            assertThat(saidBy(host).advice()).startsWith("The leader ").doesNotContain("no node accepts writes")
                    .contains("start " + it.primary.id, "make room on the disk of " + full.id);
        }
    }

    private static List<String> problemsOfOthersOn(Host host) {
        return Publisher.problemsOfOthers(new Turn(host.state().orElseThrow(), host.clock.now())).rows().stream()
                .map(List::toString).toList();
    }

    private static Words saidBy(Host host) {
        var row = Publisher.verdict(new Turn(host.state().orElseThrow(), host.clock.now())).rows().getFirst();
        return new Words(row.get(0), row.get(1), row.get(2), row.get(3));
    }
}
