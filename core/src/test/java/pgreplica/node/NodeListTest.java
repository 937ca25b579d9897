package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import pgreplica.base.NodeId;
import pgreplica.base.VoterId;
import pgreplica.node.facts.OwnStatus;
import pgreplica.node.membership.NodeList;
import pgreplica.node.message.Action;
import pgreplica.node.message.Envelope;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.PeerMessage.NodeStatus;
import pgreplica.node.message.Settings.ListedNode;
import pgreplica.node.message.SyncWish;
import pgreplica.node.state.Turn;

/** A server is added by its own list alone, and is found where it says that it is. Guards P11. */
class NodeListTest {
    private static final NodeId N4 = new NodeId("n4");
    /** n4 has all in its list, the others know three nodes. */
    private final SmallCluster cluster = new SmallCluster(4, node -> node.equals(N4) ? 4 : 3, SyncWish.OFF);

    private void found() {
        cluster.member("n4").up = false;
        cluster.run(8000);
        assertThat(cluster.open()).contains(new NodeId("n1"));
    }

    private List<String> listOf(String node) {
        return cluster.member(node).state.settings().listed().stream().map(listed -> listed.node().name()).toList();
    }

    private static List<ListedNode> listed(String text) {
        return Pattern.compile("(\\w+)=([^,]+):(\\d+)/(\\d+)").matcher(text).results()
                .map(entry -> new ListedNode(new NodeId(entry.group(1)), entry.group(2),
                        Integer.parseInt(entry.group(3)), Integer.parseInt(entry.group(4))))
                .toList();
    }

    private void says(String from, String clusterId, String listText) {
        var said = OwnStatus.status(new Turn(cluster.member(from).state, cluster.now));
        var status = new NodeStatus(said.term(), listed(listText), said.phase(), said.systemIdentifier(), said.data(),
                said.timeline(),
                said.replayed(), said.flushed(), said.endProven(), said.streaming(), said.checkpointOnTimeline(),
                said.following(),
                said.incarnation(), said.sealedTerm(), said.report(), said.priority(), said.collation(), said.version(),
                said.address(),
                said.state(), said.reason(), said.followed(), said.failoverSlots(), "", said.departure(),
                said.quorumMode(), said.logins(), said.health());
        cluster.give("n1", new Event.MessageReceived(new NodeId(from), new Envelope(clusterId,
                cluster.member(from).state.raft().self(), cluster.member("n1").state.raft().self(),
                new PeerMessage.Status(status))));
    }

    private String clusterId() {
        return cluster.member("n1").state.cluster().founding().orElseThrow().clusterId();
    }

    private Optional<ListedNode> known(String node) {
        return cluster.member("n1").state.settings().listedNode(new NodeId(node));
    }

    @Test
    void aServerThatListsTheOthersJoinsAndVotes() {
        found();
        cluster.member("n4").up = true;
        cluster.run(8000);
        for (var node : List.of("n1", "n2", "n3")) assertThat(listOf(node)).containsExactly("n1", "n2", "n3", "n4");
        assertThat(cluster.member("n1").state.raft().configuration().voters()).extracting(VoterId::node).contains(N4);
        assertThat(cluster.last("n2", Action.ListNodes.class).orElseThrow().nodes()).hasSize(4);
    }

    /** Two lists would make two majorities (B13). */
    @Test
    void nobodyIsTakenInBeforeThereIsACluster() {
        says("n4", "", "n1=a:1/2,n4=b:1/2");
        assertThat(listOf("n1")).containsExactly("n1", "n2", "n3");
    }

    @Test
    void aNodeOfAnotherClusterIsNotListed() {
        found();
        says("n4", "another", "n4=b:1/2");
        assertThat(listOf("n1")).doesNotContain("n4");
    }

    @Test
    void aMemberTellsOfOthersAndAStrangerOfItselfOnly() {
        found();
        says("n4", "", "n4=b:1/2,n8=c:1/2");
        says("n2", clusterId(), "n2=127.0.0.1:5432/5532,n9=fd00::9:1/2");
        assertThat(listOf("n1")).containsExactly("n1", "n2", "n3", "n4", "n9");
        assertThat(known("n9").orElseThrow().host()).isEqualTo("fd00::9");
        assertThat(cluster.member("n1").state.settings().listedNode(new NodeId("n8"))).isEmpty();
        assertThat(OwnStatus.status(new Turn(cluster.member("n1").state, cluster.now)).listed())
                .as("nobody hears here of who is no member").isNotEmpty().doesNotContain(known("n9").orElseThrow());
    }

    /** An address that works stays: a server need not know by which address others reach it. */
    @Test
    void anUnreachableNodeIsLookedForAtTheAddressItSends() {
        found();
        var before = known("n2");
        says("n2", clusterId(), "n2=moved:1/2");
        cluster.run(5000);
        says("n2", clusterId(), "n2=moved:1/2");
        assertThat(known("n2")).as("reached").isEqualTo(before);

        cluster.give("n1", new Event.PeerLost(new NodeId("n2"), 0));
        says("n2", clusterId(), "n2=moved:1/2");
        says("n2", clusterId(), "n2=moved:1/2");
        assertThat(known("n2")).as("it may be reached again in a moment").isEqualTo(before);
        cluster.run(3000);
        says("n2", clusterId(), "n2=moved:1/2");
        assertThat(known("n2")).contains(new ListedNode(new NodeId("n2"), "moved", 1, 2));
    }

    @Test
    void aRemovedNodeThatIsGoneIsForgotten() {
        found();
        cluster.member("n4").up = true;
        cluster.run(8000);
        cluster.give("n1", request(1, "remove_node", "n4"));
        cluster.run(3000);
        assertThat(listOf("n1")).as("it is there").contains("n4");
        cluster.kill("n4");
        cluster.run(8000);
        for (var node : List.of("n1", "n2", "n3")) assertThat(listOf(node)).containsExactly("n1", "n2", "n3");
        says("n4", "", "n4=b:1/2");
        assertThat(listOf("n1")).as("it is shown").contains("n4");
        cluster.forget("n4");
        cluster.run(3000);
        assertThat(cluster.member("n1").state.raft().configuration().members()).extracting(VoterId::node)
                .as("it stays out (B14)").doesNotContain(N4);
        cluster.give("n1", request(2, "add_node", "n4"));
        cluster.run(3000);
        assertThat(cluster.member("n1").state.raft().configuration().voters()).extracting(VoterId::node).contains(N4);
    }

    @Test
    void thereIsRoomForSixteen() {
        found();
        for (int i = 10; i < 40; i++) says("n2", clusterId(), "n" + i + "=a:1/2");
        assertThat(listOf("n1")).hasSize(NodeList.MOST);
    }

    /** The node is still reached for votes, so nobody would ever miss it. */
    @Test
    void aNewPortOfPostgresCountsAtOnce() {
        found();
        var before = known("n2").orElseThrow();
        says("n2", clusterId(), "n2=" + before.host() + ":6000/" + before.raftPort());
        assertThat(known("n2")).contains(new ListedNode(before.node(), before.host(), 6000, before.raftPort()));
        assertThat(cluster.last("n1", Action.ListNodes.class).orElseThrow().nodes()).contains(known("n2").get());
    }
}
