package pgreplica.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/** B15: a cluster's id says which clusters were given up for it. */
class LineageTest {
    private static final String LOST = "8e4fffeabb110e59";

    @Test
    void aClusterIsGivenUpForThoseThatComeAfterIt() {
        var next = Lineage.successor(LOST, "1f");
        var afterThat = Lineage.successor(next, "2a");
        assertThat(Lineage.isGivenUpFor(LOST, next)).isTrue();
        assertThat(Lineage.isGivenUpFor(LOST, afterThat)).isTrue();
        assertThat(Lineage.isGivenUpFor(next, afterThat)).isTrue();
    }

    @Test
    void aClusterIsNotGivenUpForAnyOther() {
        var next = Lineage.successor(LOST, "1f");
        assertThat(Lineage.isGivenUpFor(next, LOST)).isFalse();
        assertThat(Lineage.isGivenUpFor(LOST, LOST)).isFalse();
        assertThat(Lineage.isGivenUpFor(next, Lineage.successor(LOST, "1f2"))).as("another survivor's").isFalse();
        assertThat(Lineage.isGivenUpFor(LOST, "")).isFalse();
    }

    @Test
    void aShortenedIdKnowsTheFirstClusterAndTheLatestOnes() {
        var ids = new ArrayList<>(List.of(LOST));
        for (int i = 0; i < 200; i++) {
            var last = ids.getLast();
            var next = Lineage.adopter(last, Integer.toHexString(0x10000000 + i));
            var sibling = Lineage.successor(last, "1f");
            assertThat(next).hasSizeLessThanOrEqualTo(Lineage.LONGEST);
            assertThat(next.startsWith(last)).isEqualTo(i < 46);
            assertThat(Lineage.isAdoptedBy(last, next)).isTrue();
            assertThat(Lineage.isAdoptedBy(last, sibling)).isFalse();
            assertThat(Lineage.isGivenUpFor(LOST, next)).isTrue();
            assertThat(ids.subList(Math.max(0, ids.size() - 45), ids.size()))
                    .allMatch(former -> Lineage.isGivenUpFor(former, next));
            assertThat(List.of(sibling, last.replace(LOST, "another"))).noneMatch(id -> Lineage.isGivenUpFor(id, next));
            ids.add(next);
            assertThat(ids).noneMatch(former -> Lineage.isGivenUpFor(next, former));
        }
    }

    @Test
    void anEmptyClusterIdIsNeverGivenUp() {
        assertThat(Lineage.isGivenUpFor("", Lineage.successor("", "1f"))).isFalse();
    }
}
