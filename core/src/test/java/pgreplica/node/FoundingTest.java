package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import pgreplica.base.Lsn;
import pgreplica.base.NodeId;
import pgreplica.base.Timeline;
import pgreplica.instance.DataIdentity;
import pgreplica.instance.Observation.Flags;
import pgreplica.instance.Observation.Phase;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.SyncWish;

/** Which node's data a cluster begins with, and the messages while it cannot begin (B13). Guards P8. */
class FoundingTest {
    private SmallCluster cluster = new SmallCluster(3);

    /** The first look comes when the test has said what there is to be seen. */
    private void look() {
        for (var member : cluster.members.values()) {
            var events = List.copyOf(member.inbox);
            member.inbox.clear();
            for (var event : events) {
                member.inbox.add(switch (event) {
                    case Event.Observed _ -> member.look();
                    case Event.Sealed(var term, var closed, _) -> new Event.Sealed(term, closed, member.observation());
                    default -> event;
                });
            }
        }
    }

    private void used(String name, long systemIdentifier, int timeline, long end) {
        var member = cluster.member(name);
        member.pristine = false;
        member.systemIdentifier = systemIdentifier;
        member.timeline = new Timeline(timeline);
        member.end = new Lsn(end);
        member.writer = name;
    }

    /** Standbys by pg_basebackup, Patroni or repmgr: what they have, one server wrote. */
    private void writtenBy(String writer, String... names) {
        for (var name : names) cluster.member(name).writer = writer;
    }

    private void waits(String reason) {
        look();
        cluster.run(3000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).isEmpty();
        assertThat(cluster.member("n1").state.server().hold()).contains(reason);
        assertThat(cluster.log)
                .filteredOn(line -> line.contains("is not founded yet: " + cluster.member("n1").state.server().hold()))
                .as("said once").hasSize(1);
    }

    private void foundedWith(String name) {
        look();
        cluster.run(8000);
        assertThat(cluster.open()).as(() -> String.join("\n", cluster.log)).contains(new NodeId(name));
        assertThat(cluster.member("n1").state.cluster().founding().orElseThrow().primary()).isEqualTo(new NodeId(name));
    }

    private void sameData(boolean upgraded) {
        for (var name : List.of("n1", "n2", "n3")) {
            used(name, 9000, 4, 0x1000000);
            writtenBy("n1", name);
            cluster.member(name).flags = new Flags(false, false, false, false, false, false, false, false, false,
                    upgraded, false, false, false, false);
        }
        cluster.member("n1").wasPrimary = true;
    }

    private Optional<NodeId> primaryWithout(String... lost) {
        look();
        for (var name : lost) cluster.kill(name);
        cluster.run(9000);
        assertThat(cluster.open()).as("the others are waited for").isEmpty();
        cluster.run(15_000);
        return cluster.open();
    }

    @Test
    void afterAnUpgradeAMajorityFoundsTheClusterAndTheFirstNodeJoinsLater() {
        sameData(true);
        assertThat(primaryWithout("n1")).contains(new NodeId("n2"));
        cluster.start("n1");
        cluster.run(8000);
        assertThat(cluster.member("n1").upstream).contains(new NodeId("n2"));
        assertThat(cluster.member("n2").state.raft().configuration().voters()).hasSize(3);
    }

    @Test
    void afterAnUpgradeANodeMayBeLostBeforeItVotes() {
        sameData(true);
        look();
        while (cluster.now < 9000 && cluster.member("n1").state.cluster().founding().isEmpty()) cluster.run(5);
        assertThat(primaryWithout("n3")).contains(new NodeId("n1"));
    }

    /** Runs until all three vote and n1 has got as far as it can. */
    private void foundWithoutStandbys(boolean promoted) {
        cluster.member("n1").ignores = action -> !promoted && action instanceof Action.Promote;
        cluster.loses = (from, sent) -> from.name().equals("n1")
                && sent.envelope().message() instanceof PeerMessage.StandbyInstruction;
        look();
        cluster.run(8000);
        assertThat(cluster.member("n2").state.cluster().latest().orElseThrow().fork().isPresent()).isEqualTo(promoted);
    }

    private void goesOnWithoutThePrimary(boolean promoted) {
        sameData(true);
        foundWithoutStandbys(promoted);
        var primary = primaryWithout("n1");
        assertThat(primary).as(() -> String.join("\n", cluster.log)).isPresent();
        assertThat(cluster.members.get(primary.get()).timeline).isEqualTo(new Timeline(6));
        cluster.start("n1");
        cluster.run(8000);
        assertThat(cluster.member("n1").upstream).isEqualTo(primary);
    }

    @Test
    void afterAnUpgradeThePrimaryMayBeLostInItsPromotion() {
        goesOnWithoutThePrimary(false);
    }

    @Test
    void afterAnUpgradeThePrimaryMayBeLostWhileItWaitsForAQuorum() {
        cluster = new SmallCluster(3, _ -> 3, new SyncWish(SyncWish.Mode.QUORUM, 1));
        goesOnWithoutThePrimary(true);
    }

    @Test
    void afterAnUpgradeNodesThatNeverFollowedDoNotReplaceAPrimaryThatTookWrites() {
        sameData(true);
        foundWithoutStandbys(true);
        assertThat(primaryWithout("n1")).isEmpty();
    }

    @Test
    void afterAnUpgradeNodesWithLessWalDoNotReplaceThePrimary() {
        sameData(true);
        cluster.member("n1").end = new Lsn(0x1000100);
        foundWithoutStandbys(false);
        assertThat(primaryWithout("n1")).isEmpty();
    }

    @Test
    void withoutAnUpgradeTheFirstPrimaryIsWaitedFor() {
        sameData(false);
        foundWithoutStandbys(false);
        assertThat(primaryWithout("n1")).isEmpty();
    }

    @Test
    void afterAnUpgradeAMinorityFoundsNothing() {
        sameData(true);
        assertThat(primaryWithout("n2", "n3")).isEmpty();
    }

    @Test
    void afterAnUpgradeAFreshNodeMakesNoMajority() {
        sameData(true);
        cluster.member("n2").pristine = true;
        assertThat(primaryWithout("n3")).isEmpty();
    }

    @Test
    void withoutAnUpgradeAMajorityFoundsNothing() {
        sameData(false);
        assertThat(primaryWithout("n3")).isEmpty();
    }

    @Test
    void theNodeWithDataGivesItToTheOthers() {
        cluster.member("n1").pristine = true;
        used("n2", 9000, 1, 0x1000000);
        foundedWith("n2");
        cluster.members.forEach((id, member) -> assertThat(member.systemIdentifier).as(id.name()).isEqualTo(9000));
    }

    /** P8: nobody's data is thrown away without a word. */
    @Test
    void twoThatHaveDifferentDataWaitForAnOperator() {
        used("n1", 9000, 1, 0x1000000);
        used("n3", 9001, 1, 0x3000000);
        waits("more than one node holds data that was in use, and none is known to have all of it: "
                + "n1 with system identifier 9000, timeline 1, WAL up to 0/1000000, last checkpoint "
                + "2026-01-31T12:00:00Z; "
                + "n3 with system identifier 9001, timeline 1, WAL up to 0/3000000, last checkpoint "
                + "2026-01-31T12:00:00Z "
                + "(n1 is of another system than n3); decide whose data the cluster shall have, and for each other "
                + "node stop its"
                + " server, put its data directory aside, run initdb, copy the *.conf files"
                + " of the old data directory to the new one, and start it");
    }

    /**
     * P8: a copy that was restored last week was promoted then, so it is on a later timeline than what people work
     * with, and it may have more WAL.
     */
    @Test
    void neitherALaterTimelineNorMoreWalTellsWhichCopyIsWanted() {
        used("n1", 9000, 1, 0x1000000);
        used("n2", 9000, 2, 0x3000000);
        waits("more than one node holds data that was in use");
        assertThat(cluster.done).noneMatch(one -> one.action() instanceof Action.Restart);
    }

    /** Two copies have all WAL; the third, which was stopped before the others, has less. */
    @Test
    void standbysFromBeforeKeepTheirDataAndCanTakeOver() {
        used("n1", 9000, 3, 0x3000000);
        used("n2", 9000, 3, 0x3000000);
        used("n3", 9000, 3, 0x2000000);
        writtenBy("n1", "n2", "n3");
        foundedWith("n1");
        assertThat(cluster.done).noneMatch(one -> one.action() instanceof Action.Restart);
        for (var name : List.of("n2", "n3")) {
            assertThat(cluster.member(name).upstream).as(() -> String.join("\n", cluster.log))
                    .contains(new NodeId("n1"));
        }
        cluster.kill("n1");
        cluster.run(4000);
        assertThat(cluster.open()).isNotEmpty().isNotEqualTo(Optional.of(new NodeId("n1")));
    }

    /** P8: found() was called on an older copy, and join() on two standbys of the server that people work with. */
    @Test
    void aStandbyWithMoreThanTheFounderIsClonedOnlyWithDiscard() {
        used("n1", 9000, 1, 0x2000000);
        for (var name : List.of("n2", "n3")) {
            used(name, 9000, 1, 0x3000000);
            cluster.member(name).pristine = true;
        }
        cluster.member("n2").keepsData = true;
        foundedWith("n1");
        assertThat(cluster.last("n2", Action.Restart.class)).isEmpty();
        assertThat(cluster.member("n2").state.server().hold()).contains("n1 is not known to have all of it")
                .endsWith("call join() on it with discard => true, and restart it");
        assertThat(cluster.last("n3", Action.Restart.class)).isPresent();

        cluster.member("n2").keepsData = false;
        cluster.kill("n2");
        cluster.start("n2");
        cluster.run(3000);
        assertThat(cluster.member("n2").upstream).contains(new NodeId("n1"));
    }

    /** P8: only the summary of a standby's WAL says whether join() was called with discard. */
    @Test
    void aStandbyThatDoesNotSayWhatWalItHasIsNotCloned() {
        used("n1", 9000, 1, 0x3000000);
        for (var name : List.of("n2", "n3")) {
            used(name, 9000, 1, 0x3000000);
            cluster.member(name).pristine = true;
            cluster.member(name).keepsData = true;
        }
        writtenBy("n1", "n2", "n3");
        cluster.member("n2").comparesNothing = true;
        cluster.member("n3").cannotReadWal = true;
        foundedWith("n1");
        cluster.run(15_000);
        assertThat(cluster.done).noneMatch(one -> one.action() instanceof Action.Restart);
        assertThat(cluster.member("n2").state.server().hold()).contains("n2 does not answer", "run initdb");
        assertThat(cluster.member("n3").state.server().hold()).contains("n3 cannot read its own WAL", "run initdb");

        cluster.member("n2").comparesNothing = false;
        // The question is repeated twice, and so is the instruction to follow.
        cluster.run(5000);
        assertThat(cluster.member("n2").upstream).contains(new NodeId("n1"));
    }

    /** P8: the server that has called found() has other data by now, so its standbys may have the only copies. */
    @Test
    void aStandbyIsClonedFromAnotherSystemOnlyWithDiscard() {
        used("n1", 9001, 1, 0x2000000);
        for (var name : List.of("n2", "n3")) {
            used(name, 9000, 1, 0x3000000);
            cluster.member(name).pristine = true;
        }
        cluster.member("n2").joinAndKeep();
        foundedWith("n1");
        assertThat(cluster.last("n2", Action.Restart.class)).isEmpty();
        assertThat(cluster.member("n2").state.server().hold()).contains("it holds data of system identifier 9000");
        assertThat(cluster.last("n3", Action.Restart.class)).isPresent();
    }

    /** P8: the summary of its WAL is from before the second join(), so it still says that the data may go. */
    @Test
    void aStandbyWhoseDiscardWasTakenBackIsNotCloned() {
        used("n1", 9000, 1, 0x2000000);
        for (var name : List.of("n2", "n3")) {
            used(name, 9000, 1, 0x3000000);
            cluster.member(name).joinAndKeep();
        }
        cluster.member("n2").keepsData = false;
        foundedWith("n1");
        assertThat(cluster.done).noneMatch(one -> one.action() instanceof Action.Restart);
        assertThat(cluster.member("n2").state.server().hold()).contains("n1 is not known to have all of it");
        assertThat(cluster.member("n3").state.server().hold()).contains("call join() on it with discard => true");
    }

    /** A standby gives its data up with join(), and yet need not be cloned; a server with other data is. */
    @Test
    void aStandbyThatWasToldToJoinIsKept() {
        used("n1", 9000, 1, 0x3000000);
        used("n2", 9000, 1, 0x3000000);
        used("n3", 9000, 1, 0x2000000);
        writtenBy("n1", "n2");
        cluster.member("n2").pristine = true;
        cluster.member("n3").pristine = true;
        foundedWith("n1");
        assertThat(cluster.last("n2", Action.Restart.class)).isEmpty();
        assertThat(cluster.last("n3", Action.Restart.class)).isPresent();
        assertThat(cluster.member("n2").upstream).contains(new NodeId("n1"));
    }

    @Test
    void theOneThatHasAllOfItIsThePrimary() {
        used("n1", 9000, 1, 0x1000000);
        used("n2", 9000, 1, 0x3000000);
        used("n3", 9000, 1, 0x2000000);
        writtenBy("n2", "n1", "n3");
        foundedWith("n2");
        assertThat(cluster.done).noneMatch(one -> one.action() instanceof Action.Restart);
    }

    /**
     * P8: a copy of an idle server was started for a trial, and what was tried there, perhaps the removal of
     * everything, comes after all that the server has.
     */
    @Test
    void aFormerPrimaryDoesNotGoOnWithWhatItsCopyDid() {
        used("n1", 9000, 1, 0x1000000);
        used("n2", 9000, 1, 0x3000000);
        writtenBy("n1", "n2");
        cluster.member("n1").wasPrimary = true;
        cluster.member("n2").wasPrimary = true;
        waits("n2 went on after 0/1000000 on timeline 1, where n1 ends, which was a primary itself");
    }

    @Test
    void theFormerPrimaryIsChosenAmongEqualCopies() {
        for (var name : List.of("n1", "n2", "n3")) used(name, 9000, 1, 0x3000000);
        writtenBy("n3", "n1", "n2");
        cluster.member("n3").wasPrimary = true;
        foundedWith("n3");
        assertThat(cluster.done).noneMatch(one -> one.action() instanceof Action.Restart);
    }

    /** Copied while all were stopped: none has anything that another lacks. */
    @Test
    void equalCopiesOfAStoppedPrimaryAreKept() {
        for (var name : List.of("n1", "n2", "n3")) {
            used(name, 9000, 1, 0x3000000);
            cluster.member(name).wasPrimary = true;
        }
        writtenBy("n1", "n2", "n3");
        foundedWith("n1");
        assertThat(cluster.done).noneMatch(one -> one.action() instanceof Action.Restart);
    }

    /**
     * A server with data of the same system, which no node has had: it has no state directory, and its data names no
     * cluster.
     */
    private SmallCluster.Member joinsLater(String writer) {
        cluster.run(8000);
        assertThat(cluster.open()).contains(new NodeId("n1"));
        cluster.kill("n3");
        var late = cluster.member("n3");
        late.identity = DataIdentity.NONE;
        late.writer = writer;
        late.upstream = Optional.empty();
        cluster.done.clear();
        cluster.forget("n3");
        cluster.run(5000);
        assertThat(cluster.done).noneMatch(one -> one.action() instanceof Action.Restart);
        return late;
    }

    @Test
    void aStandbyFromBeforeMayJoinLater() {
        assertThat(joinsLater("").upstream).as(() -> String.join("\n", cluster.log)).contains(new NodeId("n1"));
    }

    /** P8. */
    @Test
    void aCopyThatJoinsLaterIsLeftAlone() {
        var late = joinsLater("a trial");
        assertThat(late.upstream).isEmpty();
        assertThat(late.state.server().hold())
                .isEqualTo("it holds data that was in use, and n1 is not known to have all of it (n1 has other"
                        + " WAL there); to have it cloned, stop its server, put its data directory aside, run initdb, "
                        + "copy the *.conf files"
                        + " of the old data directory to the new one, and start it");
    }

    /** P8: a node that does not answer has not shown what it has. */
    @Test
    void aNodeThatCannotCompareItsWalKeepsItsData() {
        used("n1", 9000, 1, 0x3000000);
        used("n2", 9000, 1, 0x1000000);
        writtenBy("n1", "n2");
        cluster.member("n2").comparesNothing = true;
        look();
        cluster.run(15_000);
        assertThat(cluster.open()).isEmpty();
        assertThat(cluster.member("n1").state.server().hold()).contains("more than one node holds data that was in use")
                .contains("n2 does not answer what WAL it has; see its server log");
    }

    @Test
    void theOperatorChoosesByAFreshInitdb() {
        used("n1", 9000, 1, 0x1000000);
        used("n2", 9000, 2, 0x3000000);
        waits("more than one node holds data that was in use");
        var unwanted = cluster.member("n2");
        unwanted.pristine = true;
        unwanted.systemIdentifier = 9002;
        unwanted.timeline = new Timeline(1);
        cluster.start("n2");
        foundedWith("n1");
        assertThat(unwanted.systemIdentifier).isEqualTo(9000);
    }

    /** Nobody reads the log of another machine first. */
    @Test
    void everyNodeSaysWhatFoundingWaitsFor() {
        used("n1", 9000, 1, 0x1000000);
        used("n2", 9000, 2, 0x3000000);
        waits("more than one node holds data that was in use");
        for (var name : List.of("n1", "n2", "n3")) {
            assertThat(rowOf(name, "checks", "cluster")).contains("false")
                    .anyMatch(text -> text.contains("more than one node holds data"));
            assertThat(rowOf(name, "members", "n1")).anyMatch(text -> text.contains("more than one node holds data"));
        }
    }

    private List<String> rowOf(String name, String table, String first) {
        return cluster
                .last(name, Action.Publish.class,
                        page -> page.tables().stream().anyMatch(one -> one.name().equals(table)))
                .orElseThrow().tables().stream().filter(one -> one.name().equals(table))
                .flatMap(one -> one.rows().stream())
                .filter(row -> row.getFirst().equals(first)).findFirst().orElseThrow();
    }

    @Test
    void dataOfAnotherClusterIsNotTaken() {
        used("n2", 9000, 1, 0x1000000);
        cluster.member("n2").identity = new DataIdentity("another", 3);
        waits("the data directory of n2 belongs to a cluster already (system identifier 9000)");
        used("n3", 9000, 3, 0x2000000);
        cluster.member("n3").identity = new DataIdentity("another", 4);
        waits("such data is on n2 with system identifier 9000, timeline 1, WAL up to 0/1000000, last checkpoint ");
    }

    @Test
    void aServerThatIsStartingIsWaitedFor() {
        cluster.member("n3").phase = Phase.STARTING;
        cluster.member("n3").endProven = false;
        waits("founding waits for node n3: Postgres is starting");
        cluster.member("n3").phase = Phase.STANDBY;
        cluster.member("n3").endProven = true;
        foundedWith("n1");
    }

    @Test
    void aNodeThatIsNotThereIsWaitedFor() {
        cluster.member("n2").up = false;
        cluster.member("n1").inbox.add(new Event.PeerLost(new NodeId("n2"), 0));
        waits("founding waits for node n2 (127.0.0.1:5432): not reachable");
    }
}
