package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pgreplica.base.NodeId;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.ServerStart;
import pgreplica.node.server.SlotsOfOthers;

/** A planned change of the primary leaves no logical slot behind, and every standby knows the slots' names. */
class LogicalSlotsTest {
    private static final NodeId N1 = new NodeId("n1");

    private final SmallCluster cluster = SmallCluster.founded(3);

    private void call(String words) {
        for (var node : List.of("n1", "n2", "n3"))
            cluster.give(node, new Event.ServerWaits(new ServerStart(1, List.of(), ""), false));
        cluster.run(100);
        var parts = List.of(words.split(" ", -1));
        cluster.give("n1", request(1, parts.getFirst(), parts.subList(1, parts.size()).toArray(String[]::new)));
    }

    private void assertRefused(String words) {
        cluster.run(3000);
        var reply = cluster.last("n1", Action.Reply.class).orElseThrow();
        assertThat(reply.text()).contains(words, "pause()", "failover()");
        assertThat(reply.ok()).isFalse();
        assertThat(cluster.open()).contains(N1);
        for (var node : List.of("n1", "n2", "n3")) assertThat(cluster.last(node, Action.Restart.class)).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"switchover n2", "can_take_over n2", "restart all", "restart dry_run all"})
    void aSlotThatNothingCopiesIsAReasonToRefuse(String words) {
        cluster.give("n1", new Event.LogicalSlotsSeen("!gone -cdc ?invalid ", "", "cdc"));
        call(words);
        assertRefused("nothing copies cdc.");
    }

    @ParameterizedTest
    @ValueSource(strings = {"switchover n2", "restart all"})
    void soIsAFailoverSlotWithoutAUsableCopy(String words) {
        cluster.give("n1", new Event.LogicalSlotsSeen("+cdc ", "cdc", ""));
        cluster.give("n1", new Event.FailoverSlotsSeen(1));
        call(words);
        assertRefused("lacks 1 of the primary's 1 failover slots (cdc)");
    }

    @Test
    void soIsASlotThatIsMadeDuringTheSwitchover() {
        cluster.give("n1", new Event.HandoverSeen(2000, false, false));
        call("switchover n2");
        cluster.give("n1", new Event.LogicalSlotsSeen("-late ", "", "late"));
        assertRefused("nothing copies late.");
    }

    @ParameterizedTest
    @ValueSource(strings = {"failover", "failover automatic", "switchover n2 allow_loss", "stop"})
    void whatCannotAnswerARefusalGoesOn(String words) {
        cluster.give("n1", new Event.LogicalSlotsSeen("-cdc ", "", "cdc"));
        if (words.equals("stop")) cluster.give("n1", new Event.HandoverSeen(0, false, true));
        else call(words);
        cluster.run(3000);
        assertThat(cluster.open()).isPresent().get().isNotEqualTo(N1);
    }

    @Test
    void copiedInvalidAndLostSlotsDoNotCount() {
        cluster.give("n1", new Event.LogicalSlotsSeen("+cdc !gone ?invalid ", "cdc", ""));
        for (var node : List.of("n1", "n2")) cluster.give(node, new Event.FailoverSlotsSeen(1));
        call("switchover n2");
        cluster.run(3000);
        assertThat(cluster.open()).contains(new NodeId("n2"));
    }

    @Test
    void aStandbyThatWasAwayLearnsTheNames() {
        cluster.kill("n3");
        cluster.give("n1", new Event.LogicalSlotsSeen("-cdc ", "", "cdc"));
        cluster.run(100);
        assertThat(cluster.last("n2", Action.NoteLogicalSlots.class)).contains(new Action.NoteLogicalSlots("-cdc "));
        cluster.start("n3");
        cluster.run(2000);
        cluster.give("n1", new Event.LogicalSlotsSeen("-cdc ", "", "cdc"));
        cluster.run(100);
        assertThat(cluster.last("n3", Action.NoteLogicalSlots.class)).contains(new Action.NoteLogicalSlots("-cdc "));
        cluster.give("n1", new Event.LogicalSlotsSeen("", "", ""));
        cluster.run(100);
        assertThat(cluster.last("n3", Action.NoteLogicalSlots.class)).contains(new Action.NoteLogicalSlots(""));
    }

    @Test
    void onlyThePrimaryThatIsFollowedIsBelieved() {
        cluster.inside("n2", turn -> {
            SlotsOfOthers.heardLogical(turn, new NodeId("n3"), "");
            assertThat(turn.actions()).noneMatch(Action.NoteLogicalSlots.class::isInstance);
        });
    }
}
