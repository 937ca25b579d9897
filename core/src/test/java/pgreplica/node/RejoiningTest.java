package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.node.message.Event.Reached.ASIDE;
import static pgreplica.node.message.Event.Reached.COPIED;
import static pgreplica.node.message.Event.Reached.HALF_REWOUND;
import static pgreplica.node.message.Event.Reached.NOTHING;
import static pgreplica.node.message.Event.Refusal.DENIED;
import static pgreplica.node.message.Event.Refusal.LOST;
import static pgreplica.node.message.Event.Refusal.NONE;
import static pgreplica.node.message.Event.Work.CLONE;
import static pgreplica.node.message.Event.Work.REWIND;

import java.util.List;
import org.junit.jupiter.api.Test;
import pgreplica.node.facts.FollowedCluster;
import pgreplica.node.message.Action.TryAgain;
import pgreplica.node.message.Event;
import pgreplica.node.message.Event.Reached;
import pgreplica.node.message.Event.Refusal;
import pgreplica.node.message.Event.Work;

/** The next attempt of n3 after its rewind or clone has failed, while n1 is the primary (P8, P10, P11). */
class RejoiningTest {
    private static final String OTHER = FollowedCluster.PRIMARY.name();
    private static final TryAgain GIVES_UP = new TryAgain(7, Work.NONE, "", 0, 0, 0);
    private final SmallCluster cluster = SmallCluster.founded(3);

    private TryAgain after(Work work, Reached reached, Refusal refusal, String source, int failures, int refusals) {
        return after(new Event.AttemptFailed(7, work, reached, refusal, source, "", failures, refusals));
    }

    private TryAgain after(Event.AttemptFailed failed) {
        cluster.done.clear();
        cluster.give("n3", failed);
        return cluster.last("n3", TryAgain.class).orElseThrow();
    }

    private void nobodyIsPrimary() {
        cluster.kill("n1");
        cluster.kill("n2");
        cluster.run(3000);
    }

    @Test
    void aRewindBecomesACloneWhenItFailsTwiceOrHalfWay() {
        assertThat(after(REWIND, ASIDE, NONE, "n1", 0, 4)).isEqualTo(new TryAgain(7, REWIND, "n1", 1, 0, 1000));
        assertThat(after(REWIND, ASIDE, NONE, "n1", 1, 0)).isEqualTo(new TryAgain(7, CLONE, "n1", 1, 0, 1000));
        assertThat(after(REWIND, HALF_REWOUND, LOST, "n1", 0, 0)).isEqualTo(new TryAgain(7, CLONE, "n1", 1, 0, 1000));
    }

    @Test
    void dataThatIsCompleteIsOnlyMovedIn() {
        assertThat(after(REWIND, COPIED, NONE, "n2", 2, 0)).isEqualTo(new TryAgain(7, REWIND, "n2", 3, 0, 4000));
    }

    @Test
    void aRefusalIsNoReasonToClone() {
        assertThat(after(REWIND, ASIDE, DENIED, "n1", 1, 50)).isEqualTo(new TryAgain(7, REWIND, "n1", 1, 51, 10_000));
    }

    @Test
    void pausesGrowUpToAMinute() {
        assertThat(List.of(0, 1, 5, 6, Integer.MAX_VALUE))
                .extracting(failures -> after(CLONE, NOTHING, NONE, "n1", failures, 0).afterMillis())
                .containsExactly(1000L, 2000L, 32_000L, 60_000L, 60_000L);
    }

    @Test
    void aStandbyThatGaveNoCopyCountsForNothing() {
        assertThat(after(new Event.AttemptFailed(7, CLONE, NOTHING, LOST, "n1", "n2", 0, 2)))
                .isEqualTo(new TryAgain(7, CLONE, "n1", 0, 2, 0));
    }

    @Test
    void dataThatIsAsItWasStartsWhenItsSourceGoesOnRefusing() {
        assertThat(after(REWIND, NOTHING, LOST, "n1", 0, 1)).isEqualTo(new TryAgain(7, REWIND, "n1", 0, 2, 2000));
        assertThat(after(REWIND, NOTHING, LOST, "n1", 0, 2)).isEqualTo(GIVES_UP);
        assertThat(after(REWIND, NOTHING, DENIED, "n1", 0, 18).work()).isEqualTo(REWIND);
        assertThat(after(REWIND, NOTHING, DENIED, "n1", 0, 19)).isEqualTo(GIVES_UP);
    }

    @Test
    void dataThatIsAsItWasStartsAtOnceWhenAnotherNodeIsPrimary() {
        assertThat(after(CLONE, NOTHING, DENIED, "n2", 0, 0)).isEqualTo(GIVES_UP);
    }

    @Test
    void otherDataGoesToThePrimaryAndAsksItSoon() {
        for (var former : List.of("n2", "removed", OTHER)) {
            assertThat(after(REWIND, ASIDE, LOST, former, 1, 9)).isEqualTo(new TryAgain(7, REWIND, "n1", 1, 0, 1000));
        }
    }

    @Test
    void withoutAPrimaryNoOtherSourceIsGuessed() {
        nobodyIsPrimary();
        for (var source : List.of("n2", OTHER)) {
            assertThat(after(CLONE, ASIDE, LOST, source, 1, 9))
                    .isEqualTo(new TryAgain(7, CLONE, source, 1, 10, 10_000));
        }
    }

    @Test
    void aSourceThatIsNoNodeAnyMoreIsLost() {
        nobodyIsPrimary();
        assertThat(after(REWIND, NOTHING, NONE, "removed", 0, 2)).isEqualTo(GIVES_UP);
    }
}
