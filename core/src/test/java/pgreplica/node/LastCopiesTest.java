package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.Calls.request;

import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import pgreplica.base.Lsn;
import pgreplica.node.message.Action;
import pgreplica.node.message.SyncWish;
import pgreplica.node.message.SyncWish.Mode;

/** Calls that each give up a copy of the data do not add up to too many (P3, P8). No clone ends in these tests. */
class LastCopiesTest {
    private static final long MB = 1024 * 1024;
    private static final String IN_PLACE = "reinit %s in_place";
    private static final String REMOVE = "remove_node %s";
    private static final List<String> CALLS = List.of(IN_PLACE, "reinit %s", REMOVE);

    private SmallCluster cluster;
    private long requests;

    private void found(int size, Mode mode) {
        cluster = new SmallCluster(size, node -> size, new SyncWish(mode, size / 2));
        cluster.run(10_000);
        for (var member : cluster.members.values()) member.ignores = Action.Restart.class::isInstance;
        cluster.done.clear();
    }

    private void call(String call, String node) {
        var words = call.formatted(node).split(" ");
        cluster.give("n1", request(++requests, words[0], Arrays.copyOfRange(words, 1, words.length)));
    }

    private Action.Reply lastAnswer() {
        cluster.run(2000);
        return cluster.last("n1", Action.Reply.class, reply -> reply.requestId() == requests).orElseThrow();
    }

    @ParameterizedTest
    @EnumSource(names = {"QUORUM", "QUORUM_AVAILABLE"})
    void ofTwoCallsOneIsRefusedWhereCommitsWait(Mode mode) {
        for (var first : CALLS) {
            for (var second : CALLS) {
                for (int between : new int[] {0, 5, 10, 1500}) {
                    found(3, mode);
                    call(first, "n2");
                    cluster.run(between);
                    call(second, "n3");
                    assertThat(lastAnswer().text()).as("%s, %d ms, %s", first, between, second)
                            .contains("commits wait for it");
                }
            }
        }
    }

    @Test
    void ofFourStandbysTwoStay() {
        found(5, Mode.QUORUM);
        for (var node : List.of("n2", "n3", "n4", "n5")) call(IN_PLACE, node);
        assertThat(lastAnswer().ok()).isFalse();
        assertThat(cluster.done).filteredOn(done -> done.action() instanceof Action.Restart).hasSize(2);
    }

    @Test
    void twoCopiesStayWithAsynchronousReplication() {
        for (var second : List.of(IN_PLACE, REMOVE)) {
            for (int between : new int[] {0, 5, 10, 10_000}) {
                found(3, Mode.OFF);
                call(IN_PLACE, "n2");
                cluster.run(between);
                call(second, "n3");
                assertThat(lastAnswer().text()).contains("fewer than two copies", "wait until n2 streams");
            }
        }
        call("reinit %s", "n3");
        assertThat(lastAnswer().ok()).as("a clone that keeps the old data").isTrue();
    }

    @Test
    void theOnlyStandbyCanBeClonedInPlace() {
        found(3, Mode.OFF);
        cluster.kill("n2");
        cluster.run(10);
        call(IN_PLACE, "n3");
        assertThat(lastAnswer().text()).contains("take that node out with remove_node()");
        call(REMOVE, "n2");
        assertThat(lastAnswer().ok()).isTrue();
        call(IN_PLACE, "n3");
        assertThat(lastAnswer().ok()).isTrue();
    }

    /** The node goes on confirming, 200 MB behind. */
    private void letLag(String node) {
        cluster.member("n1").end = new Lsn(300 * MB);
        cluster.member(node).confirms = flushed -> new Lsn(100 * MB + cluster.now);
        cluster.run(500);
    }

    @Test
    void aStandbyThatIsFarBehindDoesNotReplaceOneThatHasTheCommits() {
        found(3, Mode.QUORUM);
        letLag("n2");
        call(IN_PLACE, "n3");
        assertThat(lastAnswer().text()).contains("commits wait for it");
        call(IN_PLACE, "n2");
        assertThat(lastAnswer().ok()).isTrue();
    }

    /** The disk is short, but not down to its last reserve. */
    private boolean losesItsSlot(String node) {
        return !ShortOfRoomTest.answer(cluster, "n1", ShortOfRoomTest.disk(340, false), 0,
                ShortOfRoomTest.slow("pg_replica_" + node, 200)).slots().isEmpty();
    }

    @Test
    void aSlotStaysWhileTheOtherStandbyIsGivenUp() {
        for (var call : CALLS) {
            found(3, Mode.QUORUM);
            call(call, "n2");
            assertThat(losesItsSlot("n3")).as(call).isFalse();
        }
    }

    @Test
    void aSlotStaysWhileTheOtherStandbyNeedsTheSameWal() {
        found(3, Mode.QUORUM);
        letLag("n2");
        letLag("n3");
        assertThat(losesItsSlot("n3")).isFalse();
    }
}
