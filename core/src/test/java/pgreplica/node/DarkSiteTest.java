package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.cluster.Ancestry;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.OtherCluster;

/** P2: a site whose nodes have all just started has no primary until it hears of the other site, or of an operator. */
class DarkSiteTest {
    private static final int AGES = 30_000;
    private static final List<String> ALL = List.of("n1", "n2", "n3");
    private static final String CALL = "call pg_replica.promote_cluster(other_site_lost => true)";
    private static final String FIRST_LOOK = "";
    private static final String SILENT = "cannot be reached";

    private final SmallCluster cluster = SmallCluster.founded(3);

    private static Event seen(String words, boolean awaited) {
        return new Event.OtherClusterSeen(new OtherCluster(false, words, 0, new Ancestry(List.of()), Lsn.ZERO, Lsn.ZERO,
                false, false, false, false, false, awaited));
    }

    private void boot(String name, String words) {
        cluster.start(name);
        cluster.give(name, seen(words, true));
    }

    private void bootAll(String words) {
        ALL.forEach(cluster::kill);
        ALL.forEach(name -> boot(name, words));
        cluster.done.clear();
    }

    private Action.Reply ask(String node, String... arguments) {
        cluster.give(node, request(7, "promote_cluster", arguments));
        cluster.run(5000);
        return cluster.last(node, Action.Reply.class).orElseThrow();
    }

    private String leader() {
        return ALL.stream().filter(name -> cluster.member(name).up && cluster.member(name).state.raft().isLeader())
                .findFirst().orElseThrow();
    }

    private void assertWaits() {
        cluster.run(AGES);
        assertThat(cluster.done).noneMatch(one -> one.action() instanceof Action.Promote);
        assertThat(cluster.member(leader()).state.leadership().ruleText()).contains(CALL);
    }

    @ParameterizedTest
    @ValueSource(strings = {FIRST_LOOK, SILENT})
    void itWaitsAndPrintsTheCall(String words) {
        bootAll(words);
        assertWaits();
        assertThat(ask("n2").text()).as("a call without a consent").contains(CALL);
        assertWaits();
    }

    /** The host says the same of a site that has never answered, or that is no longer listed. */
    @Test
    void anAnswerEndsTheWait() {
        bootAll(SILENT);
        assertWaits();
        for (var name : ALL) cluster.give(name, seen("has only standbys", false));
        cluster.run(2000);
        assertThat(cluster.open()).isPresent();
    }

    @ParameterizedTest
    @CsvSource({"n1, other_site_lost, ''", "n2, other_site_lost, silent", "n3, other_site_lost, ''",
            "n2, allow_loss, silent"})
    void theConsentWorksAtOnceAndSkipsNoTimeline(String asked, String consent, String words) {
        var before = cluster.member("n1").timeline;
        bootAll(words);
        cluster.run(3000);
        assertThat(ask(asked, consent).ok()).isTrue();
        var primary = cluster.member(cluster.open().orElseThrow().name());
        assertThat(primary.timeline).isEqualTo(before.next());

        var other = new SmallCluster.Member();
        other.phase = Phase.PRIMARY;
        other.systemIdentifier = primary.systemIdentifier;
        other.timeline = new Timeline(before.number() + OtherCluster.UNSEEN_TIMELINES + 1);
        cluster.abroad = Optional.of(other);
        cluster.run(500);
        assertThat(cluster.open()).as("the other site had taken over").isEmpty();
    }

    @Test
    void theConsentHoldsForTheNodeWithMoreWal() {
        bootAll(SILENT);
        assertWaits();
        String ahead = leader().equals("n2") ? "n3" : "n2";
        cluster.member(ahead).end = new Lsn(cluster.member(ahead).end.value() + 500);
        cluster.run(1000);
        assertThat(ask(leader(), "other_site_lost").ok()).isTrue();
        assertThat(cluster.open()).contains(new NodeId(ahead));
    }

    @Test
    void theConsentDoesNotOutlastTheNextPowerCut() {
        bootAll(SILENT);
        assertWaits();
        assertThat(ask("n2", "other_site_lost").ok()).isTrue();
        bootAll(SILENT);
        assertWaits();
    }

    @Test
    void failoversAndRestartsGoOnWithoutTheLink() {
        for (var name : ALL) cluster.give(name, seen(SILENT, true));
        for (int round = 0; round < 4; round++) {
            String primary = cluster.open().orElseThrow().name();
            cluster.kill(primary);
            cluster.run(3000);
            assertThat(cluster.open()).isPresent();
            boot(primary, SILENT);
            cluster.run(5000);
        }
    }

    /** The primary and a standby are off for a while, so only the third node knows that the site has run on. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aDataNodeThatHasRunOnSparesTheWait(boolean witness) {
        if (witness) {
            cluster.inside("n3", turn -> turn.settings = SmallCluster.asWitness(turn.settings));
            cluster.run(5000);
        }
        cluster.give("n3", seen(SILENT, true));
        for (var name : List.of("n1", "n2")) cluster.kill(name);
        cluster.run(5000);
        cluster.done.clear();
        for (var name : List.of("n1", "n2")) boot(name, SILENT);
        if (witness) {
            assertWaits();
            assertThat(ask("n2", "other_site_lost").ok()).isTrue();
        }
        cluster.run(5000);
        assertThat(cluster.open()).isPresent();
    }
}
