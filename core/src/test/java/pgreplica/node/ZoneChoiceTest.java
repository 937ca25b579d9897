package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.instance.Observation;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;

/** Among otherwise equal standbys, one in the zone of the last primary takes over. n1 is that primary. */
class ZoneChoiceTest {
    private SmallCluster cluster = SmallCluster.founded(3);

    private void zones(String... zones) {
        for (int i = 0; i < zones.length; i++) cluster.give("n" + (i + 1), new Event.ZoneConfigured(zones[i]));
        cluster.run(1000);
    }

    private void letWinElections(String node) {
        cluster.loses = (from, sent) -> !from.name().equals(node) && SmallCluster.isCandidacy(sent)
                && cluster.log.stream().noneMatch(line -> line.contains("handing leadership to " + from));
    }

    private String primaryAfter(String how) {
        switch (how) {
            case "crash" -> {
                letWinElections("n2");
                cluster.kill("n1");
            }
            case "failover" -> cluster.give("n1", request(1, how));
            case "stop" -> cluster.give("n1", new Event.HandoverSeen(0, false, true));
            default -> cluster.member("n1").flags = new Observation.Flags(false, false, false, false, false, true);
        }
        cluster.run(4000);
        return cluster.open().map(NodeId::name).orElseGet(() -> String.join("\n", cluster.log));
    }

    private long handovers() {
        return cluster.log.stream().filter(line -> line.contains("handing leadership")).count();
    }

    @ParameterizedTest
    @ValueSource(strings = {"crash", "failover", "stop", "ill health"})
    void theStandbyInThatZoneTakesOver(String how) {
        zones("a", "b", "a");
        assertThat(primaryAfter(how)).isEqualTo("n3");
    }

    @ParameterizedTest
    @CsvSource({"crash, '', b, ''", "failover, '', b, ''", "crash, a, a, a", "crash, a, b, c"})
    void anEmptyZoneEqualsNoOtherAndATieMovesNothing(String how, String first, String second, String third) {
        zones(first, second, third);
        assertThat(primaryAfter(how)).isEqualTo("n2");
        assertThat(handovers()).isZero();
    }

    @ParameterizedTest
    @ValueSource(strings = {"crash", "failover"})
    void aHigherPriorityWins(String how) {
        cluster.give("n2", new Event.FailoverConfigured(101, 5000, -1, 0));
        zones("a", "b", "a");
        assertThat(primaryAfter(how)).isEqualTo("n2");
    }

    @Test
    void moreWalWins() {
        cluster.member("n3").stalled = true;
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + 8);
        zones("a", "b", "a");
        assertThat(primaryAfter("crash")).isEqualTo("n2");
    }

    @ParameterizedTest
    @ValueSource(strings = {"crash", "failover"})
    void aStandbyWithMuchToReplayDoesNotWinForItsZone(String how) {
        var late = cluster.member("n3");
        late.stalled = true;
        late.endProven = false;
        late.halfRecordBytes = 100 << 20;
        late.confirms = _ -> cluster.member("n1").end;
        cluster.member("n1").end = new Lsn(late.end.value() + late.halfRecordBytes);
        zones("a", "b", "a");
        assertThat(primaryAfter(how)).isEqualTo("n2");
        assertThat(handovers()).isZero();
    }

    /** An open import often leaves half a record at the end of the WAL, which no standby can replay. */
    @ParameterizedTest
    @ValueSource(strings = {"crash", "failover"})
    void halfARecordDoesNotCostAStandbyItsZone(String how) {
        var primary = cluster.member("n1");
        for (var name : List.of("n2", "n3")) {
            var standby = cluster.member(name);
            standby.stalled = true;
            standby.halfRecordBytes = 500;
            standby.confirms = _ -> primary.end;
        }
        primary.end = new Lsn(primary.end.value() + 500);
        zones("a", "b", "a");
        cluster.run(2000);
        assertThat(primaryAfter(how)).isEqualTo("n3");
    }

    @Test
    void aStandbyThatIsDownIsNotWaitedFor() {
        cluster = SmallCluster.founded(5);
        zones("a", "b", "b", "c", "a");
        cluster.kill("n5");
        letWinElections("n2");
        cluster.kill("n1");
        cluster.run(900);
        assertThat(cluster.open()).contains(new NodeId("n2"));
    }

    @Test
    void aLeaderThatHasRestartedSinceSeesATie() {
        zones("a", "b", "a");
        letWinElections("n2");
        cluster.kill("n1");
        cluster.restartWorker("n2");
        cluster.give("n2", new Event.ZoneConfigured("b"));
        cluster.run(6000);
        assertThat(cluster.open()).contains(new NodeId("n2"));
        assertThat(handovers()).isZero();
    }

    /** Only n3 has heard that n1 is now in the zone of n2. */
    @Test
    void nodesThatDisagreeDoNotHandLeadershipBack() {
        zones("a", "b", "a");
        cluster.loses = (from, sent) -> from.name().equals("n1") && sent.to().name().equals("n2");
        cluster.give("n1", new Event.ZoneConfigured("b"));
        cluster.run(50);
        assertThat(primaryAfter("crash")).isEqualTo("n3");
        assertThat(handovers()).isOne();
    }

    /** n2 is in another zone, is appointed for its priority, and is lost before its promotion ends. */
    @Test
    void anAppointmentThatFailedDoesNotCount() {
        cluster = SmallCluster.founded(5);
        cluster.give("n2", new Event.FailoverConfigured(200, 5000, -1, 0));
        cluster.member("n2").ignores = Action.Promote.class::isInstance;
        zones("a", "b", "b", "c", "a");
        letWinElections("n2");
        cluster.kill("n1");
        cluster.run(2000);
        assertThat(cluster.last("n2", Action.Promote.class)).isPresent();
        letWinElections("n3");
        cluster.kill("n2");
        cluster.run(4000);
        assertThat(List.of("n3", "n4", "n5")).filteredOn(node -> cluster.last(node, Action.Promote.class).isPresent())
                .containsExactly("n5");
    }
}
