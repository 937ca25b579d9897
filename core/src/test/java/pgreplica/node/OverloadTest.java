package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import pgreplica.base.NodeId;
import pgreplica.instance.Observation.Flags;
import pgreplica.node.consensus.Overloads;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.raft.Role;

/** Load that follows the primary moves it once at most, and a primary that is lost is still replaced (P11). */
class OverloadTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final Flags NO_SESSIONS = new Flags(false, false, false, false, false, true);

    private final SmallCluster cluster = SmallCluster.founded(3);

    private void starved(int millis) {
        cluster.give("n1", new Event.Overloaded(millis));
        cluster.run(100);
    }

    /** Whether n1 has lost its term after it has stood still for so long. */
    private boolean isDeposedBy(long millis) {
        var term = cluster.member("n1").state.raft().term();
        cluster.member("n1").up = false;
        cluster.run(millis);
        cluster.member("n1").up = true;
        cluster.run(500);
        var raft = cluster.member("n1").state.raft();
        return !raft.isLeader() || !raft.term().equals(term);
    }

    /** The primary lets no session in for 5 s. Returns the primary afterwards. */
    private NodeId ail(Flags flags, boolean byLoad) {
        var primary = cluster.open().orElseThrow().name();
        cluster.member(primary).flags = flags;
        for (int second = 0; second < 5 && cluster.open().equals(Optional.of(new NodeId(primary))); second++) {
            if (byLoad) cluster.give(primary, new Event.Overloaded(0));
            cluster.run(1000);
        }
        cluster.member(primary).flags = Flags.NONE;
        cluster.run(3000);
        return cluster.open().orElseThrow();
    }

    @Test
    void afterAStallForLackOfCpuLongerOnesAreBorne() {
        starved(600);
        assertThat(isDeposedBy(4500)).isFalse();
        assertThat(cluster.open()).contains(N1);
        assertThat(isDeposedBy(7000)).isTrue();
    }

    @Test
    void aPrimaryThatStaysSilentAfterAStallIsReplaced() {
        starved(600);
        cluster.member("n1").up = false;
        cluster.run(8000);
        assertThat(cluster.open().orElseThrow()).isNotEqualTo(N1);
    }

    @Test
    void theSilenceThatIsBorneGrowsWithTheStallsUpToALimit() {
        starved(3000);
        assertThat(isDeposedBy(11_000)).isFalse();
        starved(Integer.MAX_VALUE);
        assertThat(isDeposedBy(32_000)).isTrue();
    }

    @Test
    void aNodeThatRestartsIsToldAgainAndAllForgetItInTheEnd() {
        starved(600);
        cluster.restartWorker("n2");
        cluster.restartWorker("n3");
        cluster.run(2000);
        assertThat(isDeposedBy(4500)).isFalse();
        cluster.run(Overloads.REMEMBERED_MILLIS);
        assertThat(isDeposedBy(2000)).isTrue();
    }

    @Test
    void aPrimaryWhoseProcessesHaveEndedIsReplacedAtOnce() {
        starved(600);
        cluster.kill("n1");
        cluster.run(1000);
        assertThat(cluster.open().orElseThrow()).isNotEqualTo(N1);
    }

    /** For so many seconds these standbys lack CPU time, and need three election timeouts for a vote. */
    private void exhaust(int seconds, String... standbys) {
        for (var name : standbys) cluster.member(name).sealMillis = 3000;
        for (int i = 0; i < seconds; i++) {
            for (var name : standbys) cluster.give(name, new Event.Overloaded(300));
            cluster.run(1000);
        }
        for (var name : standbys) cluster.member(name).sealMillis = 0;
    }

    /** From then on it is the only candidate. */
    private void fenceThePrimary() {
        cluster.loses = (from, sent) -> true;
        cluster.run(2000);
        assertThat(cluster.open()).isEmpty();
        cluster.loses = (from, sent) -> !from.equals(N1) && SmallCluster.isCandidacy(sent);
    }

    @Test
    void exhaustedStandbysElectAFencedPrimaryAgain() {
        fenceThePrimary();
        exhaust(10, "n2", "n3");
        assertThat(cluster.open()).contains(N1);
    }

    @Test
    void exhaustedStandbysReplaceALostPrimary() {
        cluster.kill("n1");
        exhaust(15, "n2", "n3");
        assertThat(cluster.open().orElseThrow()).isNotEqualTo(N1);
    }

    /** After each write to its state directory a node stands still for 2 s. */
    @Test
    void saturatedDisksElectOnePrimaryThatStays() {
        var before = cluster.member("n2").state.raft().term();
        var busyUntil = new HashMap<String, Long>();
        cluster.kill("n1");
        for (long end = cluster.now + 40_000; cluster.now < end;) {
            cluster.done.clear();
            cluster.run(5);
            for (var name : List.of("n2", "n3")) {
                var member = cluster.member(name);
                if (cluster.last(name, Action.PersistBallot.class).isPresent()
                        || cluster.last(name, Action.PersistEntries.class).isPresent()) {
                    member.up = false;
                    busyUntil.put(name, cluster.now + 2000);
                } else if (busyUntil.remove(name, cluster.now)) {
                    member.up = true;
                    member.inbox.addFirst(new Event.StoredSlowly(2000));
                }
            }
        }
        assertThat(cluster.open()).isPresent();
        assertThat(cluster.member("n2").state.raft().term()).isEqualTo(before.next());
    }

    @Test
    void aSlowElectionDoesNotDelayTheNextFailover() {
        fenceThePrimary();
        exhaust(10, "n2", "n3");
        assertThat(cluster.open()).contains(N1);
        cluster.loses = (from, sent) -> false;
        assertThat(isDeposedBy(2000)).isTrue();
    }

    @Test
    void nobodyWaitsLongForACandidateThatHasCrashed() {
        fenceThePrimary();
        for (var name : List.of("n2", "n3")) cluster.give(name, new Event.Overloaded(6000));
        exhaust(2, "n2", "n3");
        assertThat(cluster.member("n1").state.raft().role()).isInstanceOf(Role.Candidate.class);
        cluster.loses = (from, sent) -> false;
        cluster.kill("n1");
        cluster.run(5000);
        assertThat(cluster.open().orElseThrow()).isNotEqualTo(N1);
    }

    @Test
    void aLimitOfProcessesMovesThePrimaryOnce() {
        var second = ail(NO_SESSIONS, true);
        assertThat(second).isNotEqualTo(N1);
        assertThat(ail(NO_SESSIONS, true)).isEqualTo(second);
        assertThat(cluster.member("n1").state.raft().settings().silenceMillis()).isEqualTo(1000);
    }

    @Test
    void aStuckPostmasterOrAFailedDiskIsNoOverload() {
        var second = ail(NO_SESSIONS, true);
        var third = ail(NO_SESSIONS, false);
        assertThat(third).isNotEqualTo(second);
        assertThat(ail(new Flags(false, false, false, false, true, true), true)).isNotEqualTo(third);
    }
}
