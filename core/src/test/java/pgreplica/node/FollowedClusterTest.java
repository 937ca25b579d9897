package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.cluster.Ancestry;
import pgreplica.instance.DataIdentity;
import pgreplica.instance.Observation;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.facts.FollowedCluster;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.OtherCluster;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.Request;
import pgreplica.node.report.Checks;
import pgreplica.node.site.SiteChange;
import pgreplica.node.state.Turn;

/**
 * {@code follow_cluster()} and {@code promote_cluster()}: one of two clusters has the primary, the other one follows.
 */
class FollowedClusterTest {
    private static final int AGES = 20_000;
    private static final String LOST = "other_site_lost";
    /** The other cluster as the host tells it before its first look. */
    private static final OtherCluster NAMED = new OtherCluster(false, "", 0,
            new Ancestry(List.of()), Lsn.ZERO, Lsn.ZERO, false, false, false, false, false, false);
    /** The other cluster as the host tells it when a server there refuses the login. */
    private static final OtherCluster REFUSING = new OtherCluster(false, "has a server at a1:5432 that refuses", 0,
            new Ancestry(List.of()), Lsn.ZERO, Lsn.ZERO, false, false, true, false, false, false);

    private SmallCluster cluster;
    private SmallCluster.Member other;

    @BeforeEach
    void found() {
        cluster = SmallCluster.founded(3);
        other = new SmallCluster.Member();
        other.phase = Phase.PRIMARY;
        other.systemIdentifier = 99;
        other.timeline = new Timeline(4);
        other.parent = new Timeline(3);
        other.fork = new Lsn(0x2000000);
        other.end = new Lsn(0x3000000);
        cluster.abroad = Optional.of(other);
        cluster.run(1000);
    }

    private Action.Reply ask(String node, String verb, String... arguments) {
        cluster.done.clear();
        cluster.give(node, request(7, verb, arguments));
        cluster.run(5000);
        if (cluster.last(node, Action.Reply.class).isEmpty()) cluster.run(2500);
        return cluster.last(node, Action.Reply.class)
                .orElseThrow(() -> new AssertionError(String.join("\n", cluster.log)));
    }

    private void follow() {
        assertThat(ask("n2", "follow_cluster", "allow_loss", "no_tables"))
                .isEqualTo(new Action.Reply(7, true, "this cluster follows the other one"));
        cluster.run(10_000);
        for (var member : cluster.members.values()) assertThat(member.upstream).contains(FollowedCluster.PRIMARY);
    }

    private List<String> column(String name) {
        var table = cluster.last("n2", Action.Publish.class, page -> page.page() == Action.Page.MOVING).orElseThrow()
                .tables().getLast();
        return table.rows().stream().map(row -> row.get(table.columns().indexOf(name))).toList();
    }

    @Test
    void theRefusalAdvisesAnActOnlyOnASiteThatAnswers() {
        follow();
        assertThat(ask("n2", "promote_cluster").text()).contains("call follow_cluster() there first");
        var turn = new Turn(cluster.member("n2").state, cluster.now + 3500);
        assertThat(FollowedCluster.otherPrimary(turn).orElseThrow()).contains("had a primary a moment ago", "wait 5 s")
                .doesNotContain("follow_cluster");
        turn = new Turn(cluster.member("n2").state, cluster.now + AGES);
        assertThat(FollowedCluster.otherPrimary(turn).orElseThrow()).contains("n2 may still receive WAL", "wait 5 s")
                .doesNotContain("follow_cluster");
    }

    @Test
    void aStandbyClusterTriesTheLoginsBetweenItsNodes() {
        follow();
        assertThat(column("attention")).containsOnly("");
        cluster.member("n3").refusesLogins = true;
        for (var name : List.of("n1", "n2", "n3")) cluster.change(name);
        cluster.run(5000);
        assertThat(column("attention")).containsExactly("", "",
                "if it is promoted, n1 could not follow it, because it refuses");
    }

    @Test
    void dataIsNotReplacedWithoutAllowLoss() {
        assertThat(ask("n1", "follow_cluster", "no_tables"))
                .isEqualTo(new Action.Reply(7, false, "all data of this cluster would be replaced: its"
                        + " system identifier is 7000, that of the other one 99;"
                        + " follow_cluster(allow_loss => true) does it all the same"));
        assertThat(cluster.open()).contains(new NodeId("n1"));
    }

    /** P8: the manual's command for the new site, typed on the one that has the data. */
    @Test
    void tablesAreReplacedOnlyInTheClusterThatIsNamed() {
        assertThat(ask("n2", "follow_cluster", "allow_loss").text()).contains("there are tables here");
        assertThat(ask("n2", "follow_cluster", "discard=another").text()).startsWith("that is not the cluster_id");
        assertThat(cluster.open()).contains(new NodeId("n1"));
        String id = cluster.member("n1").identity.clusterId();
        assertThat(ask("n2", "follow_cluster", "discard=" + id).ok()).isTrue();
    }

    @Test
    void aStandbyThatLagsCannotTellThatThereAreNoTables() {
        cluster.member("n2").stalled = true;
        cluster.member("n1").end = new Lsn(cluster.member("n1").end.value() + 500);
        cluster.run(500);
        assertThat(ask("n2", "follow_cluster", "allow_loss", "no_tables").text()).contains("only the primary can tell");
        assertThat(cluster.open()).contains(new NodeId("n1"));
    }

    /** P8: the other one is an old copy that somebody has started. */
    @Test
    void commitsAreGivenUpOnlyForAClusterThatHasTakenOver() {
        var primary = cluster.member("n1");
        other.systemIdentifier = primary.systemIdentifier;
        other.parent = primary.parent;
        other.fork = primary.fork;
        primary.end = new Lsn(primary.end.value() + 500);
        cluster.run(500);
        assertThat(ask("n1", "follow_cluster", "allow_loss").text()).contains("there are tables here");
        other.timeline = new Timeline(14);
        primary.oldest = primary.end;
        assertThat(ask("n1", "follow_cluster", "allow_loss").ok()).isTrue();
        cluster.run(10_000);
        assertThat(primary.upstream).as("however much it gives up").contains(FollowedCluster.PRIMARY);
    }

    @Test
    void aCopyComesBackOnlyIfItWasSetUpAsAStandby() {
        follow();
        var node = cluster.member("n3");
        for (boolean rebuilt : new boolean[] {false, true}) {
            node.flags = new Observation.Flags(rebuilt, false, false, false, false, false, false, false, true);
            node.identity = DataIdentity.NONE;
            cluster.start("n3");
            cluster.run(5000);
            assertThat(node.upstream.isPresent()).isEqualTo(rebuilt);
        }
    }

    /** P8: nobody compares its WAL with that of the other cluster, so it may have the only copy of commits. */
    @Test
    void aStandbyThatJoinsIsClonedOnlyWithDiscard() {
        follow();
        var node = cluster.member("n3");
        node.identity = DataIdentity.NONE;
        node.joinAndKeep();
        cluster.done.clear();
        cluster.start("n3");
        cluster.run(5000);
        assertThat(cluster.last("n3", Action.Restart.class)).isEmpty();
        assertThat(column("reason").get(2)).endsWith("call join() on it with discard => true, and restart it");

        node.flags = Observation.Flags.NONE;
        cluster.start("n3");
        cluster.run(5000);
        assertThat(node.upstream).contains(FollowedCluster.PRIMARY);
    }

    @Test
    void aClusterDoesNotFollowItself() {
        cluster.abroad = Optional.of(cluster.member("n1"));
        cluster.run(500);
        assertThat(ask("n2", "follow_cluster").text()).startsWith("pg_replica.other_cluster names this cluster itself");
        cluster.inside("n3", turn -> assertThat(Checks.rows(turn))
                .anyMatch(row -> row.getFirst().equals("other cluster") && row.contains("false")));
        assertThat(cluster.open()).contains(new NodeId("n1"));
    }

    /** P7: its machines were set back to snapshots, and it has given the number of the timeline once more. */
    @Test
    void anotherTimelineOfTheSameNumberIsNotFollowed() {
        follow();
        cluster.members.values().forEach(member -> member.stalled = true);
        other.fork = new Lsn(other.fork.value() - 100);
        cluster.start("n2");
        cluster.run(5000);
        assertThat(cluster.member("n2").upstream).isEmpty();
        assertThat(column("reason").get(1)).contains("the other cluster has another timeline 4");
    }

    @Test
    void everyNodeIsClonedAndStreamsAndNobodyTakesTheLead() {
        follow();
        for (var member : cluster.members.values()) assertThat(member.end).isEqualTo(other.end);
        other.up = false;
        cluster.run(AGES);
        assertThat(cluster.open()).as("nobody asked for it").isEmpty();
        assertThat(cluster.done).noneMatch(one -> one.action() instanceof Action.Promote);
    }

    @Test
    void membersShowHowFarTheyAreBehindTheOtherCluster() {
        follow();
        assertThat(column("state")).containsOnly("following");
        assertThat(column("lag_bytes")).containsOnly("0");
        cluster.member("n3").stalled = true;
        other.end = new Lsn(other.end.value() + 500);
        cluster.run(4000);
        assertThat(column("lag_bytes")).containsExactly("0", "0", "500");
        assertThat(column("takeover_obstacle")).containsOnly("the cluster follows another one");
    }

    @Test
    void aFailoverOfTheOtherClusterIsFollowed() {
        follow();
        other.parent = other.timeline;
        other.fork = other.end;
        other.timeline = other.timeline.next();
        other.end = new Lsn(other.end.value() + 1000);
        cluster.run(2000);
        for (var member : cluster.members.values()) assertThat(member.timeline).isEqualTo(new Timeline(5));
    }

    @Test
    void aNodePastTheOtherClustersForkIsRewound() {
        follow();
        cluster.member("n2").stalled = true;
        cluster.member("n2").end = new Lsn(other.end.value() + 100);
        other.parent = other.timeline;
        other.fork = other.end;
        other.timeline = other.timeline.next();
        cluster.run(500);
        assertThat(cluster.last("n2", Action.Restart.class).orElseThrow().work()).isEqualTo(Event.Work.REWIND);
        assertThat(cluster.last("n3", Action.Restart.class, restart -> restart.work() == Event.Work.REWIND)).isEmpty();
    }

    /** P8: the other cluster was set back to old snapshots, and this one has the only copy of what came after them. */
    @ParameterizedTest
    @CsvSource({"4, 5", "2, 3"})
    void aNodeIsNotRewoundToBeforeItsOldestWal(int parent, int timeline) {
        follow();
        cluster.members.values().forEach(member -> member.oldest = new Lsn(0x2800000));
        other.parent = new Timeline(parent);
        other.timeline = new Timeline(timeline);
        other.fork = new Lsn(parent == 4 ? 0x2400000 : 0x1000000);
        other.end = new Lsn(other.fork.value() + 100);
        cluster.members.values().forEach(member -> member.stalled = true);
        cluster.done.clear();
        cluster.run(5000);
        assertThat(cluster.done).noneMatch(one -> one.action() instanceof Action.Restart);
        assertThat(column("reason")).allMatch(reason -> reason.contains("the other cluster lacks much of timeline 4"));
        assertThat(ask("n2", "promote_cluster", "allow_loss").ok()).isTrue();
    }

    @Test
    void aNodeThatNeedsWalThatIsGoneIsCloned() {
        follow();
        cluster.member("n2").stalled = true;
        cluster.member("n2").upstream = Optional.empty();
        other.oldest = new Lsn(other.end.value() + 100);
        other.end = new Lsn(other.end.value() + 200);
        cluster.done.clear();
        cluster.run(500);
        assertThat(cluster.last("n2", Action.Restart.class).orElseThrow().why()).contains("is gone there");
        assertThat(cluster.last("n3", Action.Restart.class)).as("it streams").isEmpty();
    }

    @Test
    void aPrimaryThatAnswersIsNotReplacedWithoutAllowLoss() {
        follow();
        assertThat(ask("n3", "promote_cluster").text()).startsWith("the other cluster has a primary, at a1:5432");
        assertThat(ask("n3", "promote_cluster", LOST).text()).startsWith("the other cluster has a primary");
        cluster.run(AGES);
        assertThat(cluster.open()).isEmpty();
        assertThat(ask("n3", "promote_cluster", "allow_loss").ok()).isTrue();
    }

    private void followUntilThePrimaryIsGone() {
        follow();
        cluster.members.values().forEach(member -> member.stalled = true);
        other.end = new Lsn(other.end.value() + 1000);
        cluster.run(500);
        other.up = false;
        cluster.run(500);
        cluster.members.values().forEach(member -> member.upstream = Optional.empty());
        cluster.run(500);
    }

    private String nodeThatLeads(boolean leads) {
        return cluster.members.entrySet().stream().filter(node -> node.getValue().state.raft().isLeader() == leads)
                .findFirst().orElseThrow().getKey().name();
    }

    /** What the host tells when the other cluster has handed over. */
    private static Event handedOver() {
        return new Event.OtherClusterSeen(new OtherCluster(false, "has only standbys", 0, new Ancestry(List.of()),
                Lsn.ZERO, Lsn.ZERO, false, false, false, false, true, false));
    }

    /** P2: only the link may be down. */
    @ParameterizedTest
    @CsvSource({"false", "true"})
    void aSilentSiteIsTakenOverOnlyWhenItIsDeclaredLost(boolean onTheLeader) {
        followUntilThePrimaryIsGone();
        var asked = nodeThatLeads(onTheLeader);
        assertThat(ask(asked, "promote_cluster").text())
                .contains("has not handed over", "call pg_replica.promote_cluster(other_site_lost => true)")
                .doesNotContain("allow_loss");
        assertThat(ask(asked, "promote_cluster", "older_extension").text())
                .contains("call pg_replica.promote_cluster(allow_loss => true)").doesNotContain(LOST);
        cluster.run(AGES);
        assertThat(cluster.open()).isEmpty();
        assertThat(ask(asked, "promote_cluster", LOST).text()).contains("is primary", "are lost", "1000 more bytes");
        assertThat(cluster.open()).isPresent();
    }

    /** The leader does not rely on the node that was asked. */
    @Test
    void theLeaderJudgesACallThatWasPassedOnUnchecked() {
        followUntilThePrimaryIsGone();
        cluster.inside(nodeThatLeads(true), turn -> assertThat(SiteChange.beginToStandAlone(turn,
                new Request.PromoteCluster(false, Request.Site.UNSAID), 0).orElseThrow()).contains("allow_loss"));
    }

    @Test
    void theFirstRefusalAfterALossNamesTheCall() {
        follow();
        var turn = new Turn(cluster.member("n2").state, cluster.now + 3500);
        assertThat(SiteChange.doubt(turn, new Request.PromoteCluster(false, Request.Site.NOT_LOST), 0).orElseThrow())
                .contains("wait 5 s", "promote_cluster(other_site_lost => true)");
    }

    /** The other site's only server restarts first. The leader may be a witness, which need not see it at all. */
    @ParameterizedTest
    @CsvSource({"false", "true"})
    void aHandoverThatTheAskedNodeSeesNeedsNoConsent(boolean onTheLeader) {
        followUntilThePrimaryIsGone();
        cluster.abroad = Optional.empty();
        var asked = nodeThatLeads(onTheLeader);
        cluster.give(asked, request(8, "promote_cluster"));
        cluster.run(6500);
        assertThat(cluster.open()).isEmpty();
        cluster.give(asked, handedOver());
        cluster.run(5000);
        assertThat(cluster.last(asked, Action.Reply.class).orElseThrow().text()).matches("node n. is primary");
    }

    /** P2: the other site may have canceled its switchover since. */
    @Test
    void aHandoverThatWasSeenOnlyBeforeTheCallDoesNotCount() {
        followUntilThePrimaryIsGone();
        cluster.abroad = Optional.empty();
        for (var name : List.of("n1", "n2", "n3")) cluster.give(name, handedOver());
        cluster.run(100);
        assertThat(ask("n2", "promote_cluster").text()).contains("has not handed over");
    }

    /** P2: the primary there may run, and would not learn of the promotion if the logins fail both ways. */
    @Test
    void aRefusedLoginIsNoLostSite() {
        followUntilTheLoginIsRefused();
        assertThat(ask("n2", "promote_cluster", LOST).text()).contains("a1:5432 that refuses", "Mend the login",
                "is a witness, take it out of pg_replica.other_cluster",
                "allow_loss");
        assertThat(cluster.open()).isEmpty();
        assertThat(ask("n2", "promote_cluster", "allow_loss").ok()).isTrue();
    }

    @Test
    void aRefusalOutlastsAChangeOfTheListUntilTheNextLookHasEnded() {
        followUntilTheLoginIsRefused();
        for (var name : List.of("n1", "n2", "n3")) cluster.give(name, new Event.OtherClusterSeen(NAMED));
        assertThat(ask("n2", "promote_cluster").text()).contains("is being looked for", "a primary may run there");
        cluster.abroad = Optional.of(other);
        cluster.run(200);
        assertThat(ask("n2", "promote_cluster", LOST).ok()).isTrue();
    }

    @Test
    void aSiteThatIsLostAfterItHasRefusedIsTakenOver() {
        followUntilTheLoginIsRefused();
        cluster.abroad = Optional.of(other);
        cluster.run(200);
        assertThat(ask("n2", "promote_cluster", LOST).ok()).isTrue();
    }

    @Test
    void withoutAConnectionTheLagIsUnknownAndCheckSaysWhy() {
        followUntilTheLoginIsRefused();
        assertThat(column("lag_bytes")).containsOnly("");
        assertThat(column("lag_seconds")).containsOnly("");
        assertThat(problemWithOtherCluster()).contains("a1:5432 that refuses");
        cluster.inside("n2", turn -> assertThat(FollowedCluster.gap(turn, other.end)).endsWith("written more since"));
        cluster.abroad = Optional.of(other);
        cluster.run(4000);
        assertThat(column("lag_bytes")).containsOnly("");
        assertThat(problemWithOtherCluster()).contains("cannot be reached");
        other.up = true;
        cluster.run(4000);
        assertThat(column("lag_bytes")).containsOnly("0");
        assertThat(problemWithOtherCluster()).isEmpty();
    }

    private String problemWithOtherCluster() {
        var problem = new StringBuilder();
        cluster.inside("n2", turn -> Checks.rows(turn).stream().filter(row -> row.getFirst().equals("other cluster"))
                .forEach(row -> problem.append(row.get(3))));
        return problem.toString();
    }

    private void followUntilTheLoginIsRefused() {
        follow();
        other.up = false;
        cluster.run(500);
        cluster.members.values().forEach(member -> member.upstream = Optional.empty());
        cluster.run(500);
        cluster.abroad = Optional.empty();
        for (var name : List.of("n1", "n2", "n3")) cluster.give(name, new Event.OtherClusterSeen(REFUSING));
        cluster.run(4000);
    }

    /** P4: of those that are there, and it goes on above all numbers that the other cluster can have used. */
    @Test
    void theNodeWithTheMostWalTakesOver() {
        follow();
        for (var name : List.of("n1", "n2")) cluster.member(name).stalled = true;
        other.end = new Lsn(other.end.value() + 1000);
        cluster.run(500);
        other.up = false;
        cluster.run(500);
        cluster.members.values().forEach(member -> member.upstream = Optional.empty());
        cluster.kill("n1");
        cluster.run(3000);
        assertThat(ask("n2", "promote_cluster", LOST).text()).startsWith("node n3 is primary; commits that only");
        cluster.run(2000);
        assertThat(cluster.open()).contains(new NodeId("n3"));
        assertThat(cluster.member("n3").timeline.number()).isGreaterThan(14);
        assertThat(cluster.member("n2").upstream).contains(new NodeId("n3"));
        assertThat(ask("n2", "promote_cluster").text()).as("again").isEqualTo("node n3 is primary");
        cluster.member("n2").stalled = false;
        cluster.run(100);
        cluster.kill("n3");
        cluster.start("n1");
        cluster.run(AGES);
        assertThat(cluster.open()).as("its own failover").isPresent();
    }

    /** A node that still received WAL after the others had reported would have more than the node that was chosen. */
    @Test
    void nobodyIsPromotedWhileANodeStillReceives() {
        follow();
        cluster.member("n3").gateSticks = true;
        cluster.loses = (from, sent) -> from.equals(new NodeId("n3"))
                && sent.envelope().message() instanceof PeerMessage.Status;
        cluster.give("n1", request(7, "promote_cluster", "allow_loss"));
        cluster.run(400);
        assertThat(cluster.open()).isEmpty();
        assertThat(cluster.log).anyMatch(line -> line.contains("rule 24"));
    }

    @Test
    void aPlannedChangeWaitsUntilTheOtherClusterHasEverything() {
        other.phase = Phase.STANDBY;
        cluster.run(500);
        assertThat(ask("n1", "follow_cluster").text())
                .startsWith("no server of the other cluster receives WAL from here");
        var primary = cluster.member("n1");
        var behind = new Observation.Receiver("follower_b1", new Lsn(primary.end.value() - 1));
        var level = new Observation.Receiver("follower_b2", primary.end);
        cluster.more = List.of(behind);
        assertThat(ask("n1", "follow_cluster").text())
                .startsWith("the other cluster has not received everything in time");
        assertThat(cluster.open()).contains(new NodeId("n1"));
        cluster.more = List.of(behind, level);
        assertThat(ask("n1", "follow_cluster").ok()).as("the only server that has it all may fail").isFalse();
        cluster.more = List.of(behind, level, new Observation.Receiver("follower_b3", primary.end));
        cluster.give("n1", new Event.HandoverSeen(500, false, false));
        assertThat(ask("n1", "follow_cluster").ok()).isTrue();
        cluster.run(100);
        assertThat(cluster.last("n1", Action.HoldWrites.class)).isPresent();
        assertThat(cluster.last("n1", Action.ShutDown.class)).contains(new Action.ShutDown("follower_b2", true));
        assertThat(cluster.last("n1", Action.Restart.class)).map(Action.Restart::immediate).contains(false);
        cluster.run(AGES);
        assertThat(cluster.open()).isEmpty();
        assertThat(primary.phase).isEqualTo(Phase.STANDBY);
    }

    private void changeSitesWhileStandbysLag() {
        other.phase = Phase.STANDBY;
        cluster.run(500);
        for (var name : List.of("n2", "n3")) cluster.member(name).stalled = true;
        var primary = cluster.member("n1");
        primary.end = new Lsn(primary.end.value() + 1000);
        cluster.more = List.of(new Observation.Receiver("follower_b1", primary.end));
        assertThat(ask("n1", "follow_cluster").ok()).isTrue();
    }

    /** P16 */
    @ParameterizedTest
    @CsvSource({"false", "true"})
    void aPlannedChangeThatIsCanceledWaitsForTheFormerPrimary(boolean allowsLoss) {
        changeSitesWhileStandbysLag();
        cluster.kill("n1");
        cluster.run(3000);
        cluster.give("n2", request(8, "promote_cluster"));
        cluster.run(AGES);
        assertThat(cluster.open()).isEmpty();
        if (allowsLoss) cluster.give("n2", request(9, "promote_cluster", "allow_loss"));
        else cluster.start("n1");
        cluster.run(5000);
        assertThat(cluster.open().map(new NodeId("n1")::equals)).contains(!allowsLoss);
    }

    @Test
    void theEndOfTheWalIsForgottenWhenAllNodesHaveItFromTheOtherCluster() {
        changeSitesWhileStandbysLag();
        cluster.inside("n2", turn -> assertThat(turn.cluster.required()).isPresent());
        other.phase = Phase.PRIMARY;
        other.end = new Lsn(cluster.member("n1").end.value() + 1000);
        replace();
        cluster.members.values().forEach(member -> member.stalled = false);
        cluster.run(AGES);
        cluster.inside("n2", turn -> assertThat(turn.cluster.required()).isEmpty());
    }

    /** P5: the other cluster has used up more numbers than this one was told when it began to follow. */
    @Test
    void aForcedClusterTakesATimelineAboveTheOtherClusters() {
        follow();
        other.parent = other.timeline;
        other.fork = other.end;
        other.timeline = new Timeline(40);
        cluster.run(2000);
        other.up = false;
        cluster.kill("n2");
        cluster.kill("n3");
        cluster.run(AGES);
        cluster.member("n1").upstream = Optional.empty();
        cluster.run(500);
        assertThat(ask("n1", "force_new_cluster", "carry_out").ok()).isTrue();
        cluster.run(AGES);
        assertThat(cluster.open()).contains(new NodeId("n1"));
        assertThat(cluster.member("n1").timeline.number()).isGreaterThan(50);
    }

    /** Without a majority nobody here could follow the last failover there. */
    @Test
    void aForcedClusterGetsAPrimaryEvenFromAnOlderTimeline() {
        follow();
        cluster.kill("n2");
        cluster.kill("n3");
        cluster.run(AGES);
        cluster.member("n1").upstream = Optional.empty();
        other.parent = other.timeline;
        other.fork = other.end;
        other.timeline = new Timeline(40);
        cluster.run(2000);
        other.up = false;
        cluster.run(AGES);
        assertThat(ask("n1", "force_new_cluster", "carry_out").ok()).isTrue();
        cluster.run(AGES);
        assertThat(cluster.open()).contains(new NodeId("n1"));
    }

    /** An operator promotes the other cluster. */
    private void replace() {
        other.systemIdentifier = cluster.member("n1").systemIdentifier;
        other.parent = cluster.member("n1").timeline;
        other.fork = cluster.member("n1").end;
        other.timeline = new Timeline(14);
        cluster.run(500);
    }

    @Test
    void aStandbyLeavesTheAnswerToPromoteClusterToTheLeader() {
        assertThat(ask("n2", "promote_cluster").text()).isEqualTo("node n1 is primary");
        cluster.loses = (_, sent) -> sent.envelope().message() instanceof PeerMessage.ForwardedRequest;
        cluster.give("n2", request(8, "promote_cluster", "allow_loss"));
        cluster.run(9000);
        assertThat(cluster.last("n2", Action.Reply.class).orElseThrow().text()).contains("may still take effect");
    }

    @Test
    void aPrimaryThatHearsOfItsSuccessorRefusesWrites() {
        replace();
        assertThat(cluster.open()).isEmpty();
        assertThat(cluster.log)
                .anyMatch(line -> line.contains("writes are refused here: the other cluster has taken over"));
        assertThat(ask("n1", "follow_cluster").ok()).as("nothing is lost").isTrue();
        cluster.run(5000);
        assertThat(cluster.member("n1").upstream).contains(FollowedCluster.PRIMARY);
    }

    /** The successor has a failover, or is lost for good: its commits are not here. */
    @Test
    void aReplacedPrimaryRefusesWritesAlsoWhenItsSuccessorIsGone() {
        replace();
        other.up = false;
        cluster.run(AGES);
        assertThat(cluster.open()).isEmpty();
        cluster.abroad = Optional.empty();
        for (var name : List.of("n1", "n2", "n3")) cluster.give(name, new Event.OtherClusterSeen(NAMED));
        cluster.run(500);
        assertThat(cluster.open()).as("pg_replica.other_cluster was changed").isEmpty();
        cluster.kill("n1");
        cluster.run(AGES);
        assertThat(cluster.done).noneMatch(one -> one.action() instanceof Action.Promote);
    }

    /** This cluster's majority is lost, too, which is no reason to take the primary from the other cluster. */
    @Test
    void aForcedClusterTakesNoWritesIfTheOtherHasTakenOver() {
        replace();
        cluster.kill("n1");
        cluster.kill("n2");
        cluster.run(AGES);
        assertThat(ask("n3", "force_new_cluster", "carry_out").ok()).isTrue();
        cluster.run(AGES);
        assertThat(cluster.open()).isEmpty();
    }

    @Test
    void aReplacedClusterGetsThePrimaryBackIfAnOperatorAllowsTheLoss() {
        replace();
        assertThat(ask("n2", "promote_cluster")).isEqualTo(new Action.Reply(7, false, "the other cluster has taken over"
                + " on timeline 14; pg_replica.follow_cluster() makes this one follow it; promote_cluster(allow_loss =>"
                + " true) does without what was written there"));
        other.up = false;
        assertThat(ask("n2", "promote_cluster", "allow_loss"))
                .isEqualTo(new Action.Reply(7, true, "node n1 restarts, and the best node becomes primary; commits"
                        + " that only the other site has, or still accepts, are lost"));
        cluster.run(2000);
        assertThat(cluster.open()).isPresent();
        other.up = true;
        cluster.run(2000);
        var primary = cluster.member(cluster.open().orElseThrow().name());
        assertThat(primary.timeline.number()).as("above all that the other one can have used").isGreaterThan(24);
    }

    /** Some of the other cluster's servers may say nothing, and then it takes a while to find its primary. */
    @Test
    void aClusterThatReturnsFirstLooksForTheOtherOne() {
        cluster.abroad = Optional.empty();
        for (var name : List.of("n1", "n2", "n3")) {
            cluster.start(name);
            cluster.give(name, new Event.OtherClusterSeen(NAMED));
        }
        cluster.run(6000);
        assertThat(cluster.done).noneMatch(one -> one.action() instanceof Action.Promote);
        assertThat(cluster.log).anyMatch(line -> line.contains("rule 23"));
        cluster.run(AGES);
        assertThat(cluster.open()).as("it does not look for ever").isPresent();
    }

    @Test
    void aPrimaryGoesOnWhileAnotherClusterIsNamed() {
        cluster = SmallCluster.founded(3);
        for (var name : List.of("n1", "n2", "n3")) cluster.give(name, new Event.OtherClusterSeen(NAMED));
        cluster.run(100);
        assertThat(cluster.log).noneMatch(line -> line.contains("writes are refused"));
        assertThat(cluster.open()).contains(new NodeId("n1"));
    }

    /** All of its servers were off meanwhile. */
    @Test
    void aClusterThatReturnsHasNoPrimaryIfTheOtherOneHasTakenOver() {
        other.systemIdentifier = cluster.member("n1").systemIdentifier;
        other.timeline = new Timeline(14);
        for (var name : List.of("n1", "n2", "n3")) cluster.start(name);
        cluster.run(AGES);
        assertThat(cluster.done).noneMatch(one -> one.action() instanceof Action.Promote);
        assertThat(cluster.log).anyMatch(line -> line.contains("rule 23"));
    }

    @Test
    void checkDoesNotBlameTheOtherSiteForStreamingFromThisOne() {
        var streaming = new OtherCluster(false, "has a server at b1:5432 that still streams from a primary", 0,
                new Ancestry(List.of()), Lsn.ZERO, Lsn.ZERO, false, false, true, true, false, false);
        cluster.abroad = Optional.empty();
        for (var seen : List.of(streaming, REFUSING)) {
            for (var name : List.of("n1", "n2", "n3")) cluster.give(name, new Event.OtherClusterSeen(seen));
            cluster.run(2000);
            assertThat(problemWithOtherCluster())
                    .isEqualTo(seen == streaming ? "" : "the other cluster " + seen.words());
        }
    }

    /** The first site returns, and does not find the new primary here. */
    @Test
    void checkReportsThatBothSitesAcceptWrites() {
        assertThat(problemWithOtherCluster()).as("another database").isEmpty();
        follow();
        assertThat(ask("n2", "promote_cluster", "allow_loss").ok()).isTrue();
        cluster.run(2000);
        assertThat(problemWithOtherCluster()).isEqualTo("both sites accept writes");
        other.up = false;
        cluster.run(2000);
        assertThat(problemWithOtherCluster()).isEmpty();
    }

    @Test
    void aRestartNeedsNoPromotion() {
        follow();
        assertThat(ask("n1", "restart").text()).endsWith("no primary; restart its servers yourself, one at a time");
    }

    @Test
    void aRequestThatNeedsAPrimaryIsRefused() {
        follow();
        for (var verb : List.of("failover", "pause")) {
            assertThat(ask("n1", verb).text()).startsWith("this cluster follows another one and has no primary");
        }
    }
}
